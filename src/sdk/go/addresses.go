package licraft

// The addresses of the server: those that the operator gave, those that the server has named, and which one is next.
// The operator's addresses are the way back when all learned ones have changed. So they are dropped only for those of
// another cluster.

import (
	"errors"
	"reflect"
	"strings"
)

const (
	// A server names at most 12. More would only prolong each outage.
	maxAddresses = 32
	// A failover of the real cluster takes less. After that, the older data may be all that the site has left.
	passOverOldData = 5 * second
)

var errOldData = errors.New("it is a copy of this server, with other data")

// whereabouts are the fields of a response that say where the server is.
type whereabouts struct {
	Addresses  []string // Each as HOST or HOST:PORT.
	Generation int64    // Grows when the nodes of the cluster change.
	Cluster    string   // Tells a server from one that was restored from its backup, which has the same CA.
}

// learnedAddresses is what the responses have said about the server with the URLs in Given and one of the CAs.
type learnedAddresses struct {
	Given, URLs []string
	CAs         []fingerprint
	Generation  int64
	Cluster     string `json:",omitempty"`
	LastUsed    string // A new process starts there.
}

func (l learnedAddresses) isOtherCluster(response whereabouts) bool {
	return l.Cluster != "" && response.Cluster != "" && l.Cluster != response.Cluster
}

// search is the search for an address that serves. It ends with a trusted response.
type search struct {
	current    string
	tried      []string // The URLs that have failed in this pass through all of them.
	hints      []string // From a node that does not serve. They are not signed, so they are not stored.
	mismatches int      // How many addresses in a row do not fit the settings.
	refusal    error    // An unsigned error that ends the round, unless another address serves in this pass.
	oldDataAt  *int64   // The uptime of the first response with older data.
}

func urlOf(address string) string { return "https://" + address + "/SmartTransport" }

func urlsOf(addresses []string) (urls []string) {
	for _, address := range addresses {
		if hostAndPort.MatchString(address) && len(urls) < maxAddresses {
			if _, err := parseServer(urlOf(address)); err == nil {
				urls = append(urls, urlOf(address))
			}
		}
	}
	return urls
}

func contains(list []string, wanted string) bool {
	for _, each := range list {
		if each == wanted {
			return true
		}
	}
	return false
}

func containsAll(list, wanted []string) bool {
	for _, each := range wanted {
		if !contains(list, each) {
			return false
		}
	}
	return true
}

func containsAny(list, wanted []string) bool {
	for _, each := range wanted {
		if contains(list, each) {
			return true
		}
	}
	return false
}

// union keeps the order, and the first of equal texts.
func union(lists ...[]string) (all []string) {
	for _, list := range lists {
		for _, each := range list {
			if !contains(all, each) {
				all = append(all, each)
			}
		}
	}
	return all
}

func (trusted anchors) hasAny(fingerprints []fingerprint) bool {
	for _, each := range fingerprints {
		if _, found := trusted[each]; found {
			return true
		}
	}
	return false
}

// learned is empty if the operator has named another server since.
func (a *Agent) learned() learnedAddresses {
	stored := a.state.Addresses
	if stored == nil || len(stored.Given) == 0 || !a.ca.hasAny(stored.CAs) || !containsAll(a.givenURLs, stored.Given) {
		return learnedAddresses{}
	}
	learned := *stored
	if !contains(stored.Given, a.givenURLs[0]) {
		learned.LastUsed = ""
	}
	return learned
}

// hasReachedServer tells whether a server has responded since the operator last named another address or CA.
func (a *Agent) hasReachedServer() bool { return len(a.learned().Given) > 0 }

// urls are in the order in which they are tried. The first one is that of the next attempt.
func (a *Agent) urls() []string {
	learned := a.learned()
	first := a.search.current
	if first == "" {
		first = learned.LastUsed
	}
	if first == "" {
		first = a.givenURLs[0]
	}
	return union([]string{first}, a.search.hints, learned.URLs, a.offeredURLs, a.givenURLs, a.formerURLs(), a.spareURLs)
}

// givenAddresses are all that the next job with the same settings will know.
func (a *Agent) givenAddresses() []string {
	addresses := []string{}
	for _, url := range union(a.offeredURLs, a.givenURLs) {
		address, _, _ := strings.Cut(strings.TrimPrefix(url, "https://"), "/")
		addresses = append(addresses, address)
	}
	return addresses
}

// formerURLs were learned with another CA. A rotation of the keys changes the CA in the connection string, so they may
// still lead to the same cluster.
func (a *Agent) formerURLs() []string {
	if stored := a.state.Addresses; stored != nil && !a.ca.hasAny(stored.CAs) {
		return stored.URLs
	}
	return nil
}

// nextURL moves on. It returns false if all URLs have been tried, so that a new pass begins.
func (a *Agent) nextURL() bool {
	a.search.tried = append(a.search.tried, a.server.url)
	for _, url := range a.urls() {
		if !contains(a.search.tried, url) {
			a.search.current = url
			return true
		}
	}
	a.search.current, a.search.tried = "", nil
	return false
}

func (a *Agent) isFromCopy(response whereabouts) bool {
	learned := a.learned()
	if !learned.isOtherCluster(response) {
		return response.Generation < learned.Generation
	}
	// At these addresses, the operator has named that cluster, or it has taken the place of the known one.
	return !contains(union(a.offeredURLs, learned.URLs, []string{learned.LastUsed}), a.server.url)
}

// passesOver says whether to try the other addresses first, because the response comes from a copy of the server.
func (a *Agent) passesOver(response whereabouts) bool {
	if !a.isFromCopy(response) || len(a.urls()) < 2 {
		return false
	}
	a.waitForServerAtLeast(2 * passOverOldData)
	a.tick()
	if a.search.oldDataAt == nil {
		now := a.uptime
		a.search.oldDataAt = &now
	}
	return a.uptime-*a.search.oldDataAt < least(passOverOldData, a.config.Timeout.Milliseconds()/2)
}

// acceptOffer makes the offered URLs the operator's, after one of them has responded.
func (a *Agent) acceptOffer(replaces bool) {
	if replaces {
		a.givenURLs = nil
	}
	a.givenURLs = union(a.offeredURLs, a.givenURLs)
	a.offeredURLs = nil
}

// learnAddresses takes the fields of a trusted response, and returns whether the state has changed.
func (a *Agent) learnAddresses(response whereabouts) bool {
	learned := a.learned()
	isOffered := contains(a.offeredURLs, a.server.url)
	if isOffered {
		// Another process with the same string may have moved the product already.
		hasMoved := a.state.Addresses != nil && containsAll(a.offeredURLs, a.state.Addresses.Given)
		replaces := hasMoved || learned.isOtherCluster(response)
		a.acceptOffer(replaces)
		if replaces {
			learned.URLs = nil
		}
	}
	if named := urlsOf(response.Addresses); named != nil {
		learned.URLs = named
	}
	if response.Cluster != "" {
		learned.Cluster = response.Cluster
	}
	learned.Given = a.givenURLs
	learned.CAs = anchorsOf(append(a.ca.fingerprints(), a.trustedCAs().fingerprints()...)).fingerprints()
	learned.Generation = response.Generation
	learned.LastUsed = a.server.url
	hasChanged := isOffered || !reflect.DeepEqual(&learned, a.state.Addresses)
	a.state.Addresses, a.search = &learned, search{}
	return hasChanged
}
