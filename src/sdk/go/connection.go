package licraft

import (
	"encoding/json"
	"errors"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
)

// ConnectionVariable is the environment variable with the default of Config.Connection.
const ConnectionVariable = "LICRAFT_CONNECTION"

const connectionAdvice = "ask your license administrator for one, and enter it in the product or set " + ConnectionVariable

var errUnconnected = fail(CodeInvalid, "%w is set: %s", ErrNoConnection, connectionAdvice)

var hostAndPort = regexp.MustCompile(`^[-\w.:\[\]]+$`)

// connection is a parsed licraft://TOKEN@HOST:PORT/sha256:HEX. Hosts and fingerprints can be lists with commas.
// The state keeps its exported fields.
type connection struct {
	URLs []string
	CA   string
	// The URLs of a string that has a known CA, but may be for another cluster. They stay here until one of them has
	// responded, or another string arrives.
	Offered []string `json:",omitempty"`

	token     string
	isForJobs bool
}

// parseConnection never quotes the text in an error, because it has the token.
func parseConnection(text string) (*connection, error) {
	scheme, rest, _ := strings.Cut(pasted(text), "://")
	isForJobs := strings.EqualFold(scheme, "licraft+job")
	if !isForJobs && !strings.EqualFold(scheme, "licraft") {
		return nil, errors.New("it does not start with licraft:// or licraft+job://")
	}
	token, rest, found := strings.Cut(rest, "@")
	if !found || token == "" {
		return nil, errors.New("it has no token")
	}
	hosts, ca, _ := strings.Cut(rest, "/")
	parsed := &connection{CA: ca, token: token, isForJobs: isForJobs}
	for _, host := range strings.Split(hosts, ",") {
		if !hostAndPort.MatchString(host) {
			return nil, errors.New("its host is missing or malformed")
		}
		parsed.URLs = append(parsed.URLs, urlOf(host))
	}
	if fingerprints, err := parseAnchors(ca); err != nil || len(fingerprints) == 0 {
		return nil, errors.New("the fingerprint of its CA is missing or incomplete")
	}
	return parsed, nil
}

func (c *Config) namesServer() bool { return c.Connection != "" || len(c.URLs) > 0 }

// givenConnection is that of the setting or of the environment.
func (c *Config) givenConnection() (lookup, error) {
	if c.namesServer() {
		return readConnection("Config.Connection", c.Connection)
	}
	marks, err := c.vendorMarks()
	if err != nil {
		return lookup{}, err
	}
	return searchEnvironment(marks)
}

func readConnection(source, text string) (lookup, error) {
	if text == "" {
		return lookup{}, nil
	}
	parsed, err := parseConnection(text)
	if err != nil {
		const advice = "copy all of licraft://TOKEN@HOST/sha256:HEX from `licraft token create` or the web UI"
		return lookup{}, fail(CodeInvalid, "cannot read %s: %w; %s", source, err, advice)
	}
	return lookup{own: parsed}, nil
}

// anyVendor is the Config.Root of a product that trusts the vendor of the first server that it contacts.
const anyVendor = "any"

// roots are empty for any vendor.
func (c *Config) roots() (anchors, error) {
	if c.Root == anyVendor {
		return anchors{}, nil
	}
	if c.Root == "" {
		const advice = `build the text of your vendor-root.pem into the product as Config.Root, or set it to "any" to accept the licenses of every vendor`
		return nil, fail(CodeInvalid, "the vendor root is missing: %s", advice)
	}
	roots, err := parseAnchors(c.Root)
	if err != nil {
		return nil, fail(CodeInvalid, "cannot read Config.Root: %w; use the root certificate of the vendor", err)
	}
	return roots, nil
}

// storedState is empty without a directory and for a new product. load reports a state that cannot be read.
func (c *Config) storedState() (stored state) {
	if c.Folder == "" {
		return state{}
	}
	if data, err := readFile(filepath.Join(c.Folder, stateFile)); err != nil || json.Unmarshal(data, &stored) != nil {
		return state{}
	}
	return stored
}

// chooseConnection returns the connection to use, or nil. The variable may be meant for another product, so it does not
// move a registered one to another CA, or take one online that uses only files. For a checkout, it is the only setting,
// and always counts.
// A string with a known CA adds its addresses to the stored ones, or offers them if none of them is known.
func (a *Agent) chooseConnection(needsServer bool) (*connection, error) {
	var stored state
	if a.parent != nil {
		stored = *a.parent
	} else if !a.config.Ephemeral {
		stored = a.config.storedState()
	}
	isRegistered := !a.config.namesServer() && (stored.Instance != "" || stored.Usage.NextReport != 0)
	if isRegistered && stored.Connection == nil && !needsServer {
		return nil, nil
	}
	found, err := a.config.givenConnection()
	given := found.own
	a.allSkipped = found.allSkipped
	switch {
	case given != nil && stored.knowsCA(given) && !containsAny(stored.knownURLs(), given.URLs):
		given.Offered = given.URLs
		given.URLs = stored.Connection.URLs
	case given != nil && stored.knowsCA(given):
		given.URLs = union(given.URLs, stored.Connection.URLs)
	case err != nil || !isRegistered || stored.Connection == nil:
		return given, err
	case given == nil:
		return stored.Connection, nil
	case !needsServer && !reflect.DeepEqual(given.URLs, stored.Connection.URLs):
		a.config.Log.Printf("licraft: the connection string in the environment is ignored unless it leads to the same server, "+
			"because the product is registered at %v; set Config.Connection to move it", stored.Connection.URLs)
		a.spareURLs = given.URLs
		return stored.Connection, nil
	}
	return given, nil
}

// knownURLs needs a stored connection.
func (s *state) knownURLs() []string {
	if s.Addresses == nil {
		return s.Connection.URLs
	}
	return union(s.Connection.URLs, s.Addresses.URLs)
}

// knowsCA says whether the connection has a CA that the product has been given, or has learned.
func (s *state) knowsCA(given *connection) bool {
	offered, err := parseAnchors(given.CA)
	if err != nil || s.Connection == nil {
		return false
	}
	if s.LearnedCA != nil && offered.hasAny(s.LearnedCA.Trusted) {
		return true
	}
	known, err := parseAnchors(s.Connection.CA)
	return err == nil && offered.hasAny(known.fingerprints())
}

// connect fills in the URLs and the CA, unless the Config has them.
func (a *Agent) connect(needsServer bool) (err error) {
	if a.connection, err = a.chooseConnection(needsServer); a.connection == nil {
		return err
	}
	if len(a.config.URLs) == 0 {
		a.config.URLs = a.connection.URLs
		a.offeredURLs = a.connection.Offered
	}
	// Only a parsed string has a token. An offer that is merely stored has had its turn.
	if len(a.offeredURLs) > 0 && a.connection.token != "" {
		a.search = search{current: a.offeredURLs[0], hints: a.offeredURLs}
	}
	if a.config.CA == "" {
		a.config.CA = a.connection.CA
	}
	return nil
}

func (a *Agent) tokenOrDefault(token string) string {
	if token = pasted(token); token == "" && a.connection != nil {
		return a.connection.token
	}
	return token
}
