package licraft

// Chooses the user, the host and the label that a product sends: the configured names, or those of its environment.

import (
	"os"
	"strings"
	"unicode"
	"unicode/utf8"
)

// privateVariable lists the names that are not sent by default: user, host, or both.
const privateVariable = "LICRAFT_PRIVATE"

// labelVariable is the label of a product that sets none.
const labelVariable = "LICRAFT_LABEL"

// names is the part of an Agent that knows the default names.
type names struct {
	login       string // Empty if it is not sent.
	choosesUser bool   // Otherwise the process goes on with the login name of its directory.
	sendsHost   bool   // In each request for licenses, because a directory can move.
	label       string // The configured one, or the default.
	machine     string // See describeMachine. Only its hash is sent.
}

func (a *Agent) findNames() error {
	c := &a.config
	for _, word := range strings.Split(os.Getenv(privateVariable), ",") {
		switch strings.ToLower(strings.TrimSpace(word)) {
		case "user":
			c.NoLoginName = true
		case "host":
			c.NoHostName = true
		case "":
		default:
			return fail(CodeInvalid, "%s: %q is unknown; set it to user, host or user,host", privateVariable, word)
		}
	}
	if (a.isCheckout || c.Ephemeral) && c.User == "" && !c.NoLoginName {
		a.login = loginName()
	}
	a.choosesUser = a.login != "" || c.User != "" || c.NoLoginName
	a.sendsHost = a.isCheckout && !c.Ephemeral
	if a.isCheckout && c.HostName == "" && !c.NoHostName {
		if host, err := os.Hostname(); err != nil {
			c.Log.Printf("licraft: cannot find the name of this machine: %v", err)
		} else if isName(host) {
			c.HostName = host
		}
	}
	a.machine = describeMachine(c.NoHostName)
	return a.findLabel()
}

func (a *Agent) findLabel() error {
	if a.config.Label != "" {
		a.label = a.config.Label
		return nil
	}
	a.label = strings.TrimSpace(os.Getenv(labelVariable))
	if a.label != "" && !(isName(a.label) && utf8.ValidString(a.label)) {
		return fail(CodeInvalid, "%s: a label is one line of text with at most %d bytes; correct it, or unset it", labelVariable, maxTag)
	}
	if a.config.Ephemeral {
		return nil
	}
	// Another label would end the borrowed licenses, and a traveller could not get them again.
	if stored := a.config.storedState(); stored.hasBorrowed() {
		a.label = stored.wish().Label
	}
	return nil
}

// withdrawsHost tells whether the server must forget a host name that it got before the opt-out.
func (a *Agent) withdrawsHost() bool {
	c := &a.config
	return c.NoHostName && c.HostName == "" && !c.Ephemeral && !a.state.NeverHadHost
}

// isName tells whether the server takes it.
func isName(name string) bool {
	return name != "" && len(name) <= maxTag && strings.IndexFunc(name, unicode.IsControl) < 0
}

// user is the one that this process sends.
func (a *Agent) user() string {
	switch {
	case a.config.User != "":
		return a.config.User
	case a.config.Ephemeral, a.login != "" && a.state.Login != "" && !a.state.hasBorrowed():
		return a.login
	}
	return a.state.Login
}

// adoptLoginName starts or stops sending the login name. No other process may be using the state.
func (a *Agent) adoptLoginName() {
	// The server would release what the previous user has borrowed.
	if !a.choosesUser || a.state.hasBorrowed() || a.state.Login == a.login {
		return
	}
	a.state.Login = a.login
	a.slot.described = nil
	a.describe()
}
