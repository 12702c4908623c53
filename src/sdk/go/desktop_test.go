package licraft

import (
	"context"
	"errors"
	"net/netip"
	"strings"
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
