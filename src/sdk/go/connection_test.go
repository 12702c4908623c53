package licraft

import (
	"io"
	"log"
	"reflect"
	"strings"
	"testing"
)

func connectionTo(hosts string) string {
	return "licraft://se-cret@" + hosts + "/sha256:" + strings.Repeat("ab", 32)
}

func TestATruncatedConnectionIsRefusedWithoutShowingTheToken(t *testing.T) {
	whole := connectionTo("a.example,[fd00::1]:9443")
	for end := 1; end <= len(whole); end++ {
		_, err := Open(Config{Ephemeral: true, PID: "P", Root: anyVendor, Connection: whole[:end]})
		if (err == nil) != (end == len(whole)) || err != nil && strings.Contains(err.Error(), "cret") {
			t.Errorf("%s: %v", whole[:end], err)
		}
	}
}

func TestTheVariableDoesNotMoveARegisteredProduct(t *testing.T) {
	for _, c := range []struct{ atRegistration, later, url string }{
		{connectionTo("a.example"), strings.ReplaceAll(connectionTo("b.example"), "abab", "cdcd"), "https://a.example/SmartTransport"},
		{connectionTo("a.example"), connectionTo("b.example,a.example"), "https://b.example/SmartTransport,https://a.example/SmartTransport"},
		{connectionTo("a.example"), "", "https://a.example/SmartTransport"},
		{"", connectionTo("b.example"), ""},
	} {
		config := Config{Folder: t.TempDir(), PID: "P", Root: anyVendor, Log: log.New(io.Discard, "", 0)}
		t.Setenv(ConnectionVariable, c.atRegistration)
		first, err := Open(config)
		must(t, err)
		first.state.Instance = "1"
		must(t, first.Close())
		t.Setenv(ConnectionVariable, c.later)
		if urls := openForTest(t, config).config.URLs; strings.Join(urls, ",") != c.url {
			t.Errorf("%+v: got %v", c, urls)
		}
	}
}

func TestAnOfferReplacesOnlyTheAddressesOfAnotherCluster(t *testing.T) {
	for cluster, expected := range map[string][]string{
		"production": {urlOf("b.example"), urlOf("standby.example"), urlOf("a.example")},
		"copy":       {urlOf("b.example")},
	} {
		config := Config{Folder: t.TempDir(), PID: "P", Root: anyVendor}
		respond := func(hosts string, response whereabouts) {
			config.Connection = connectionTo(hosts)
			a, err := Open(config)
			must(t, err)
			a.server, err = a.serverAt(a.urls()[0])
			must(t, err)
			if a.server.host != hosts || a.passesOver(response) {
				t.Fatalf("%s: the response of %s does not count", cluster, hosts)
			}
			a.learnAddresses(response)
			must(t, a.Close())
		}
		respond("a.example", whereabouts{Addresses: []string{"standby.example"}, Cluster: "production"})
		respond("b.example", whereabouts{Cluster: cluster})
		if urls := openForTest(t, config).urls(); !reflect.DeepEqual(urls, expected) {
			t.Errorf("%s: got %v", cluster, urls)
		}
	}
}

func TestASubnetIsReachedWithoutTheProxy(t *testing.T) {
	t.Setenv(proxyVariable, "http://proxy.example:3128")
	t.Setenv(noProxyVariable, "10.0.0.1/9, fd00::/8")
	proxy, err := chooseProxy("")
	must(t, err)
	for host, isDirect := range map[string]bool{"10.127.0.1": true, "fd12::1": true, "10.128.0.1": false, "a.example": false} {
		if (proxy.forHost(host) == nil) != isDirect {
			t.Errorf("%s: got %v", host, proxy.forHost(host))
		}
	}
}

func TestARegisteredProductRemembersItsURLs(t *testing.T) {
	t.Setenv(ConnectionVariable, "")
	config := Config{Folder: t.TempDir(), PID: "P", Root: anyVendor, URLs: []string{"https://a.example/path"}, CA: "sha256:" + strings.Repeat("ab", 32)}
	first, err := Open(config)
	must(t, err)
	first.state.Instance = "1"
	must(t, first.Close())
	later := openForTest(t, Config{Folder: config.Folder, PID: "P", Root: anyVendor}).config
	if strings.Join(later.URLs, ",") != config.URLs[0] || later.CA != config.CA {
		t.Errorf("got %v and %q", later.URLs, later.CA)
	}
}
