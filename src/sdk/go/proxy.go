package licraft

import (
	"net/netip"
	"net/url"
	"os"
	"regexp"
	"strings"
)

const (
	proxyVariable   = "LICRAFT_PROXY"
	noProxyVariable = "LICRAFT_NO_PROXY"
)

var (
	hostOrDomain   = regexp.MustCompile(`^([-\w.]+|\*)$`)
	proxyWithLogin = regexp.MustCompile(`^(\w+://)([^/?#]*)@(.*)$`)
	percentEscape  = regexp.MustCompile(`%[[:xdigit:]]{2}`)
)

// proxyChoice is an optional HTTP proxy, and the hosts, domains and subnets that are reached without it.
type proxyChoice struct {
	address    *url.URL
	exceptions []string
}

// chooseProxy reads the proxy that is meant for licraft. For HTTPS_PROXY, see companyProxy.
func chooseProxy(setting string) (proxyChoice, error) {
	if setting != "" {
		address, err := parseProxy("Config.Proxy", setting)
		return proxyChoice{address: address}, err
	}
	text := strings.TrimSpace(os.Getenv(proxyVariable))
	if text == "" {
		return proxyChoice{}, nil
	}
	address, err := parseProxyVariable(proxyVariable, text)
	if err != nil {
		return proxyChoice{}, err
	}
	exceptions, err := proxyExceptions()
	return proxyChoice{address, exceptions}, err
}

func parseProxyVariable(name, text string) (*url.URL, error) {
	// After an unescaped "/" in a password, the start of the login would be taken for the host.
	if _, rest, _ := strings.Cut(strings.TrimRight(text, "/"), "://"); strings.ContainsAny(rest, "/?#") {
		return nil, wrongProxy(name)
	}
	return parseProxy(name, text)
}

func parseProxy(source, text string) (*url.URL, error) {
	// As in curl, a login can have characters that a URL must not, such as the backslash of CORP\ann.
	var login *url.Userinfo
	if parts := proxyWithLogin.FindStringSubmatch(text); parts != nil {
		name, password, _ := strings.Cut(parts[2], ":")
		login = url.UserPassword(percentDecoded(name), percentDecoded(password))
		text = parts[1] + parts[3]
	}
	address, err := url.Parse(text)
	if err != nil || address.Scheme != "http" || address.Host == "" {
		// The error of Parse could show a part of the password.
		return nil, wrongProxy(source)
	}
	address.User = login
	return address, nil
}

// percentDecoded keeps a "%" that starts no escape.
func percentDecoded(text string) string {
	return percentEscape.ReplaceAllStringFunc(text, func(escape string) string {
		decoded, _ := url.PathUnescape(escape) // The pattern has checked it.
		return decoded
	})
}

// withScheme completes a proxy as curl does.
func withScheme(text string) string {
	if strings.Contains(text, "://") {
		return text
	}
	return "http://" + text
}

func wrongProxy(source string) error {
	return fail(CodeInvalid, "%s has a wrong form; write http://HOST:PORT or http://NAME:PASSWORD@HOST:PORT", source)
}

func proxyExceptions() (names []string, err error) {
	for _, entry := range strings.Split(os.Getenv(noProxyVariable), ",") {
		if entry = strings.TrimSpace(entry); entry == "" {
			continue
		}
		name, isValid := parseException(entry)
		if !isValid {
			const advice = "write hosts, domains and subnets such as 10.0.0.0/8, with commas between them and without ports"
			return nil, fail(CodeInvalid, "%s has a wrong form; %s", noProxyVariable, advice)
		}
		names = append(names, name)
	}
	return names, nil
}

// parseException reads an entry of LICRAFT_NO_PROXY or NO_PROXY.
func parseException(entry string) (name string, isValid bool) {
	name = strings.ToLower(strings.Trim(strings.TrimPrefix(entry, "*."), ".[]"))
	return name, hostOrDomain.MatchString(name) || subnet(name).IsValid()
}

// subnet reads a subnet or a single address. For anything else, the result is not valid and contains nothing.
func subnet(text string) netip.Prefix {
	if address, err := netip.ParseAddr(text); err == nil {
		return netip.PrefixFrom(address, address.BitLen())
	}
	if prefix, err := netip.ParsePrefix(text); err == nil {
		return prefix
	}
	return netip.Prefix{}
}

// forHost is nil for a direct connection.
func (p proxyChoice) forHost(host string) *url.URL {
	if isException(host, p.exceptions) {
		return nil
	}
	return p.address
}

// isException resolves no name: often only the proxy can do that.
func isException(host string, exceptions []string) bool {
	dotted := "." + strings.ToLower(strings.TrimRight(host, "."))
	for _, name := range exceptions {
		if name == "*" || strings.HasSuffix(dotted, "."+name) || subnet(name).Contains(subnet(host).Addr()) {
			return true
		}
	}
	return false
}
