package licraft

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestOnlyPublicHostsAreForTheCompanyProxy(t *testing.T) {
	for host, expected := range map[string]bool{
		"203.0.113.7": true, "2001:db8::1": true, "trial.example.com.": true,
		"10.1.2.3": false, "100.64.0.1": false, "169.254.0.1": false, "::ffff:192.168.0.1": false, "fd00::1": false, "::1": false,
		"licenses": false, "licenses.": false, "licenses.CORP": false, "a.home.arpa": false,
	} {
		if isPublic(host, nil) != expected {
			t.Errorf("%s: expected %v", host, expected)
		}
	}
	if isPublic("licenses.example.com", []netip.Addr{netip.MustParseAddr("203.0.113.7"), netip.MustParseAddr("10.0.0.1")}) {
		t.Error("a name with a private address is public")
	}
}

func TestNoProxyIsReadLeniently(t *testing.T) {
	t.Setenv("https_proxy", "proxy.example:3128")
	t.Setenv("no_proxy", "<local>, a.example:8080 .b.example,[2001:db8::1]:443")
	for host, isExempt := range map[string]bool{"a.example": true, "x.b.example": true, "2001:db8::1": true, "c.example": false} {
		proxy, err := companyProxy(host, true)
		must(t, err)
		if (proxy == nil) != isExempt {
			t.Errorf("%s: got %v", host, proxy)
		}
	}
}

func TestAProxyLoginIsReadAsInCurl(t *testing.T) {
	const proxy = `http://CORP\ann:p@ss %2F100%@proxy.example:3128`
	t.Setenv(proxyVariable, proxy)
	t.Setenv("https_proxy", proxy[len("http://"):])
	ofSetting, err := chooseProxy(proxy)
	must(t, err)
	ofVariable, err := chooseProxy("")
	must(t, err)
	ofCompany, err := companyProxy("licenses.example", true)
	must(t, err)
	for _, address := range []*url.URL{ofSetting.address, ofVariable.address, ofCompany} {
		password, _ := address.User.Password()
		if address.User.Username() != `CORP\ann` || password != "p@ss /100%" || address.Host != "proxy.example:3128" {
			t.Errorf("got %v", address)
		}
	}
}

func TestAWaitingJobSendsARefusedLoginOnlyOnce(t *testing.T) {
	var logins atomic.Int64
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		logins.Add(1)
		w.WriteHeader(http.StatusProxyAuthRequired)
	}))
	defer proxy.Close()
	t.Setenv("https_proxy", "ann:wrong@"+proxy.Listener.Addr().String())
	t.Setenv("no_proxy", "other.example")
	address := closedAddress(t)
	a := openForTest(t, Config{Ephemeral: true, PID: "P", Root: anyVendor, Connection: connectionTo(address)})
	s, err := a.serverAt(urlOf(address))
	must(t, err)
	for i := 0; i < 3; i++ {
		_, err := route{agent: a, server: s}.fallBack(context.Background(), address, true, errSilent)
		if !errors.Is(err, errSilent) || !strings.Contains(err.Error(), "password for the proxy is wrong") || logins.Load() != 1 {
			t.Errorf("after %d logins: %v", logins.Load(), err)
		}
	}
}

func TestAnOutageNamesTheEndOfBorrowing(t *testing.T) {
	a := openForTest(t, Config{Ephemeral: true, PID: "P", Root: anyVendor})
	a.outage = &outage{since: time.Now().Add(-time.Minute)}
	borrowSolver(&a.state)
	if notices := a.notices(counts{"SOLVER": 1}); len(notices) != 1 || strings.Contains(a.outageNotice(), "SOLVER") {
		t.Errorf("while it is borrowed: %q and %q", notices, a.outageNotice())
	}
	a.state.Grant.Licenses[0].BorrowedUntil = 1
	for _, text := range []string{a.outageNotice(), a.unreachable(0).Error()} {
		if !strings.Contains(text, "SOLVER was borrowed until") {
			t.Errorf("got %q", text)
		}
	}
}

// The other SDKs choose the same names.
func TestFileNames(t *testing.T) {
	for name, start := range map[string]string{"CAD_1.0-x": "CAD_1.0-x", "../a": ".._a-", "größe": "gr__e-"} {
		if safe := fileName(name); !strings.HasPrefix(safe, start) || (safe == name) != (start == name) {
			t.Errorf("%s: got %s", name, safe)
		}
	}
}

func TestTheMachineHasAnIDOrHidesItsName(t *testing.T) {
	if strings.HasPrefix(describeMachine(true), "\n") {
		t.Error("the host name could be guessed from the hash")
	}
}

// A renewal can wait half a minute for a silent server, but a user who returns a license must not.
func TestATimeLimitHoldsBehindARunningCall(t *testing.T) {
	a := openForTest(t, Config{Ephemeral: true, PID: "P", Root: anyVendor})
	a.calling <- struct{}{}
	defer func() { <-a.calling }()
	a.outage = &outage{since: time.Now().Add(-time.Minute)}
	ctx, cancel := context.WithTimeout(briefly(context.Background()), 10*time.Second)
	defer cancel()
	if err := a.Request(ctx, nil); !errors.As(err, new(noResponse)) {
		t.Errorf("got %v", err)
	}
}

// lateTimer is a context whose deadline has passed, and whose timer has not fired yet.
type lateTimer struct{ context.Context }

func (lateTimer) Deadline() (time.Time, bool) { return time.Now().Add(-time.Millisecond), true }

func TestAConnectionAtTheDeadlineCountsAsCutShort(t *testing.T) {
	ctx := lateTimer{context.Background()}
	if _, _, err := dial(ctx, "127.0.0.1:1", usualLimit); !errors.Is(err, errSilent) {
		t.Errorf("the error is %q", err)
	}
	if !hasEnded(ctx) || hasEnded(context.Background()) {
		t.Error("the deadline does not decide whether a context has ended")
	}
}
