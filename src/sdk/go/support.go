package licraft

// The support file, in which a product records what it has tried. It never contains a token, a password or a key.

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"reflect"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"time"
)

// SupportVariable is the environment variable that names the support file.
const SupportVariable = "LICRAFT_SUPPORT_FILE"

const (
	// A variable that somebody has forgotten must not fill the disk.
	maxSupportFile = 10 << 20
	// Another process locks the file only for one line, unless it is stopped.
	supportLockPatience = time.Second
)

var (
	// The values of these variables are no secret.
	plainVariables = []string{borrowVariable, labelVariable, LicenseVariable, noProxyVariable, privateVariable, "NO_PROXY", "no_proxy"}
	proxyVariables = []string{proxyVariable, "HTTPS_PROXY", "https_proxy"}
	// A connection string can end up in the wrong setting, and then in an error.
	loginInURL = regexp.MustCompile(`://[^/\s]*@`)
)

// support has the last text of each topic. Renewals and retries would repeat it.
var support = struct {
	sync.Mutex
	written   map[string]string
	hasFailed bool
}{written: map[string]string{}}

// noteSupport appends a line if the variable is set, and if the topic has changed.
func noteSupport(logger *log.Logger, topic string, describe func() string) {
	path := os.Getenv(SupportVariable)
	if path == "" {
		return
	}
	text := describe()
	support.Lock()
	defer support.Unlock()
	if last, isKnown := support.written[topic]; isKnown && last == text {
		return
	}
	support.written[topic] = text
	line := fmt.Sprintf("%s [%d] %s: %s\n", dateText(time.Now().UnixMilli()), os.Getpid(), topic, text)
	if err := appendLine(path, loginInURL.ReplaceAllString(line, "://...@")); err != nil && !support.hasFailed {
		support.hasFailed = true
		logger.Printf("licraft: %s: %s cannot be written (%v); name another file", SupportVariable, path, err)
	}
}

func appendLine(path, line string) error {
	// Several processes can have the variable.
	file, err := lockFile(path, exclusiveLock)
	for begun := time.Now(); errors.Is(err, errLocked) && time.Since(begun) < supportLockPatience; {
		time.Sleep(time.Millisecond)
		file, err = lockFile(path, exclusiveLock)
	}
	if err != nil {
		return err
	}
	size, err := file.Seek(0, io.SeekEnd)
	if err == nil && size >= maxSupportFile {
		err = errors.New("it has 10 MiB")
	} else if err == nil {
		_, err = file.WriteString(line)
	}
	if unlocked := unlockFile(file); err == nil {
		err = unlocked
	}
	return closeAfter(file, err)
}

func asJSON(value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		return fmt.Sprintf("%+v", value)
	}
	return string(text)
}

// noteResult records only a failure.
func (a *Agent) noteResult(err error) {
	if err != nil {
		noteSupport(a.config.Log, "failure", err.Error)
	}
}

// noteState must be called without Agent.mu.
func (a *Agent) noteState() {
	noteSupport(a.config.Log, "state", func() string {
		status := a.Status()
		status.Now = status.Now.Truncate(time.Minute) // Otherwise no two lines would be equal.
		summary := map[string]string{}
		for tag, license := range status.Licenses {
			summary[tag] = license.words()
		}
		return asJSON(struct {
			Summary map[string]string
			Status
		}{summary, status})
	})
}

// words are those that the other SDKs have in their status.
func (l License) words() string {
	switch {
	case l.Stopped != "":
		return string(l.Stopped)
	case l.InCompliance:
		return "In Compliance"
	}
	return "Out of Compliance"
}

// noteAttempt records the result of each address.
func noteAttempt(logger *log.Logger, outcomes []outcome) {
	for _, o := range outcomes {
		noteSupport(logger, o.server.url, o.describe)
	}
}

func (o outcome) describe() string {
	switch {
	case o.reply.problem != nil:
		return fmt.Sprintf("HTTP status %d (%s)", o.reply.status, o.reply.problem.Code)
	case o.reply.status != 0:
		return fmt.Sprintf("HTTP status %d", o.reply.status)
	}
	return fmt.Sprint(o.err)
}

func (b readBlock) describe() string {
	if b.damage != nil {
		return "damaged: " + b.damage.Error()
	}
	licenses := []object{}
	for _, l := range b.Licenses {
		licenses = append(licenses, object{"tag": l.Tag, "policy": l.Policy, "terms": l.Terms})
	}
	return asJSON(object{
		"id": b.id, "root": rootMark(b.root), "customer": b.Customer, "machine": b.Machine, "issued": dateText(b.Issued),
		"licenses": licenses,
	})
}

// noteSettings records the settings of the product and of its environment.
func noteSettings(c *Config) {
	noteSupport(c.Log, "settings", func() string {
		values := object{
			"sdk": sdkVersion(), "system": runtime.GOOS, "url": c.URLs, "root": rootMarks(c),
			"product":    object{"pid": c.PID, "sn": c.SN, "product_type": c.ProductType, "software_version": c.SoftwareVersion},
			"timeout_ms": c.Timeout.Milliseconds(), "require_proof": c.RequireProof,
		}
		values.optional("machine_code", ownMachineCode())
		values.optional("release_date", c.ReleaseDate)
		values.optional("user", c.User)
		values.optional("label", c.Label)
		if c.ServerWait < duration(never) {
			values["server_wait_ms"] = c.ServerWait.Milliseconds()
		}
		if c.Connection != "" {
			values["connection"] = withoutToken(c.Connection)
		}
		if c.Proxy != "" {
			values["proxy"] = withoutLogin(c.Proxy)
		}
		return asJSON(values)
	})
	noteSupport(c.Log, "variables", func() string { return asJSON(shownVariables()) })
}

// sdkVersion has the version of the module if the product was built with a published one.
func sdkVersion() string {
	if build, ok := debug.ReadBuildInfo(); ok {
		for _, module := range build.Deps {
			if module.Path == reflect.TypeOf(Config{}).PkgPath() {
				return fmt.Sprintf("Go SDK %s, %s", module.Version, runtime.Version())
			}
		}
	}
	return "Go SDK, " + runtime.Version()
}

func rootMarks(c *Config) string {
	roots, err := c.roots()
	if err != nil {
		return "missing or malformed"
	}
	if len(roots) == 0 {
		return anyVendor
	}
	var marks []string
	for _, root := range roots.fingerprints() {
		marks = append(marks, rootMark(root))
	}
	return strings.Join(marks, ", ")
}

func shownVariables() object {
	shown := object{}
	for _, name := range connectionVariables() {
		shown[name] = withoutToken(os.Getenv(name))
	}
	for _, name := range proxyVariables {
		if value := os.Getenv(name); value != "" {
			shown[name] = withoutLogin(value)
		}
	}
	for _, name := range plainVariables {
		shown.optional(name, os.Getenv(name))
	}
	return shown
}

func withoutToken(text string) string {
	parsed, err := parseConnection(text)
	if err != nil {
		return "malformed"
	}
	kind := "a token"
	if parsed.isForJobs {
		kind = "a token for jobs"
	}
	vendor := parsed.mark()
	if vendor == "" {
		vendor = "unknown"
	}
	return fmt.Sprintf("%s with the CA %s and %s of the vendor %s", strings.Join(parsed.URLs, ", "), parsed.CA, kind, vendor)
}

func withoutLogin(text string) string {
	proxy, err := parseProxyVariable("", withScheme(strings.TrimSpace(text)))
	if err != nil {
		return "malformed"
	}
	if proxy.User != nil {
		return proxyAddress(proxy) + " with a login"
	}
	return proxyAddress(proxy)
}
