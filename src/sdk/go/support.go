package licraft

// The support file, in which a product records what it has tried. It never contains a token, a password or a key.

import (
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"reflect"
	"regexp"
	"runtime"
	"runtime/debug"
	"sort"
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

// asPairs is "name=value, ...", sorted by name.
func asPairs[Values ~map[string]T, T any](values Values) string {
	var pairs []string
	for name, value := range values {
		pairs = append(pairs, fmt.Sprintf("%s=%v", name, value))
	}
	if len(pairs) == 0 {
		return "none"
	}
	sort.Strings(pairs)
	return strings.Join(pairs, ", ")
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
		// A run or job ends its registration with its work, which must not look like a fault.
		if status.State == Unregistered && locked(a, func() bool { return a.isCheckout || a.config.Ephemeral }) {
			status.State = NoLicensesInUse
		}
		return status.describe()
	})
}

var stateWords = map[State]string{
	Unregistered: "Unregistered", NoLicensesInUse: "No Licenses in Use", Authorized: "Authorized",
	OutOfCompliance: "Out of Compliance", Expired: "Authorization Expired",
}

// describe leaves out the times that change with each renewal.
func (s Status) describe() string {
	parts := []string{stateWords[s.State]}
	if s.Instance != "" {
		parts = append(parts, fmt.Sprintf("registered as %s in %s/%s", s.Instance, s.Account, s.VirtualAccount))
	}
	var licenses []string
	for tag, license := range s.Licenses {
		licenses = append(licenses, fmt.Sprintf("%s=%d (%s)", tag, license.Count, license.describe()))
	}
	sort.Strings(licenses)
	parts = append(parts, licenses...)
	for _, denial := range s.Refused {
		parts = append(parts, fmt.Sprintf("%s=%d is denied (%s): %s", denial.Tag, denial.Count, denial.Code, denial.Detail))
	}
	if s.Pending {
		parts = append(parts, "a request has no response yet")
	}
	return strings.Join(appendText(parts, s.StorageFailure), "; ")
}

func (l License) describe() string {
	until := func(what string, end time.Time) string {
		if end.IsZero() {
			return ""
		}
		return ", " + what + " until " + dateText(end.UnixMilli())
	}
	return l.words() + until("borrowed", l.BorrowedUntil) + until("paid", l.PaidUntil) + until("valid", l.ValidUntil)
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
	var tags []string
	for _, l := range b.Licenses {
		tags = append(tags, l.Tag)
	}
	const format = "%s for %s on the machine %s, issued %s by the vendor %s (block %s)"
	return fmt.Sprintf(format, strings.Join(tags, ", "), b.Customer, b.Machine, dateText(b.Issued), rootMark(b.root), b.id)
}

// noteSettings records the settings of the product and of its environment.
func noteSettings(c *Config) {
	noteSupport(c.Log, "settings", func() string {
		values := object{
			"sdk": sdkVersion(), "system": runtime.GOOS, "root": rootMarks(c), "pid": c.PID,
			"timeout_ms": c.Timeout.Milliseconds(), "require_proof": c.RequireProof,
		}
		values.optional("url", strings.Join(c.URLs, " "))
		values.optional("sn", c.SN)
		values.optional("product_type", c.ProductType)
		values.optional("software_version", c.SoftwareVersion)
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
		return asPairs(values)
	})
	noteSupport(c.Log, "variables", func() string { return asPairs(shownVariables()) })
}

// sdkVersion has the version of the module if the product was built with a published one.
func sdkVersion() string {
	if build, ok := debug.ReadBuildInfo(); ok {
		for _, module := range build.Deps {
			if module.Path == reflect.TypeOf(Config{}).PkgPath() {
				return fmt.Sprintf("Go SDK %s (%s)", module.Version, runtime.Version())
			}
		}
	}
	return "Go SDK (" + runtime.Version() + ")"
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
	if vendor := parsed.mark(); vendor != "" {
		kind += " of the vendor " + vendor
	}
	return fmt.Sprintf("%s with the CA %s and %s", strings.Join(parsed.URLs, " "), parsed.CA, kind)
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
