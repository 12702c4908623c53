package licraft

// The company's proxy, for a server on the internet that the direct way does not reach.
// It never comes first: it usually leads only to the internet, and most license servers are in the local network.

import (
	"errors"
	"net/netip"
	"net/url"
	"os"
	"strings"
)

var (
	// Names with these endings exist only in local networks (RFC 6761, 6762 and 8375, and common use).
	privateDomains = []string{"corp", "home", "home.arpa", "internal", "intranet", "lan", "local", "localdomain", "localhost", "private"}
	// RFC 6598, which VPNs use.
	sharedAddresses = netip.MustParsePrefix("100.64.0.0/10")
)

// companyProxy is nil if none is set for this host. The error says why the agent does not use the one that is set.
// Other programs share these variables, so a value that the agent cannot read does not stop it.
func companyProxy(host string, isPublic bool) (*url.URL, error) {
	text := eitherCase("https_proxy")
	if text == "" || isException(host, companyExceptions()) {
		return nil, nil
	}
	if !isPublic {
		return nil, errors.New("HTTPS_PROXY is not used for a private address, but LICRAFT_PROXY would be")
	}
	proxy, err := parseProxyVariable("HTTPS_PROXY", withScheme(text))
	if err != nil {
		return nil, errors.New("the system's proxy is not of the form http://HOST:PORT, so set LICRAFT_PROXY")
	}
	return proxy, nil
}

// eitherCase prefers the lower case, as curl does.
func eitherCase(name string) string {
	if value := strings.TrimSpace(os.Getenv(name)); value != "" {
		return value
	}
	return strings.TrimSpace(os.Getenv(strings.ToUpper(name)))
}

// companyExceptions reads NO_PROXY. An entry with a port exempts the whole host.
func companyExceptions() (names []string) {
	for _, entry := range strings.Fields(strings.ReplaceAll(eitherCase("no_proxy"), ",", " ")) {
		name, isValid := parseException(entry)
		if colon := strings.LastIndex(entry, ":"); !isValid && colon >= 0 {
			name, isValid = parseException(entry[:colon])
		}
		if isValid {
			names = append(names, name)
		}
	}
	return names
}

// isPublic tells whether a host is on the internet. Behind a proxy, a public name often cannot be resolved.
func isPublic(host string, resolved []netip.Addr) bool {
	if address, err := netip.ParseAddr(host); err == nil {
		resolved = []netip.Addr{address}
	}
	if len(resolved) == 0 {
		return strings.Contains(strings.TrimRight(host, "."), ".") && !isException(host, privateDomains)
	}
	for _, address := range resolved {
		if address = address.Unmap(); !address.IsGlobalUnicast() || address.IsPrivate() || sharedAddresses.Contains(address) {
			return false
		}
	}
	return true
}
