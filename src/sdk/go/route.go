package licraft

// The way to a server: the configured proxy, the direct way, or else the company's proxy.

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"time"
)

// takeover is the time within which another node takes an address.
const takeover = 15 * time.Second

const (
	// A company's firewall drops packets silently. After this time, its proxy can still respond before the user is told of
	// an outage.
	beforeProxy = 900 * time.Millisecond
	// How long the direct way gets while only the company's proxy has worked.
	behindFirewall = 50 * time.Millisecond
	// How long a login is not sent again to a proxy that has refused it. Repeated failures lock an account.
	spareLogin = 15 * time.Minute
)

// directWay is what the direct connections have shown.
type directWay struct {
	hasConnected bool
	isBlocked    bool                 // Only the company's proxy has worked.
	failsSince   map[string]time.Time // By URL, since the last response of a server.

	// Why and when the company's proxy has turned down a request with a login.
	refusal   error
	refusedAt time.Time
}

func (d *directWay) note(url string, hasConnected bool) {
	if hasConnected {
		d.hasConnected, d.isBlocked = true, false
		delete(d.failsSince, url)
		return
	}
	if d.failsSince == nil {
		d.failsSince = map[string]time.Time{}
	}
	if !d.fails(url) {
		d.failsSince[url] = time.Now()
	}
}

func (d *directWay) fails(url string) bool {
	_, fails := d.failsSince[url]
	return fails
}

// limits are the timeouts for a direct connection to a private address, and to a public one, which the company's proxy
// may reach instead.
func (d *directWay) limits(url string) (private, public time.Duration) {
	switch {
	case d.fails(url) && d.isBlocked:
		// The proxy has led to a standby. The active node is behind the same firewall.
		return behindFirewall, behindFirewall
	case !d.fails(url) && !d.hasConnected:
		return silence, beforeProxy
	}
	return silence, silence
}

// isPromising tells whether the direct way is still better than a proxy, after it has failed for one of all URLs:
// another node may respond, or take over any moment.
func (d *directWay) isPromising(url string, all []string) bool {
	since, fails := d.failsSince[url]
	if !fails {
		return false
	}
	for _, other := range all {
		if !d.fails(other) {
			return true
		}
	}
	return d.hasConnected && time.Since(since) < takeover
}

// route opens a connection to a server. It runs without Agent.mu.
type route struct {
	agent      *Agent
	server     *server
	isForTime  bool  // The check of the TLS chain does not depend on the clock.
	correction int64 // Is added to the time of the agent for that check.
}

func (r route) locked(work func()) {
	r.agent.mu.Lock()
	defer r.agent.mu.Unlock()
	work()
}

func (r route) open(ctx context.Context) (*line, error) {
	conn, err := r.connect(ctx, r.server.endpoint)
	if err != nil {
		return nil, err
	}
	return newLine(r.server, conn), nil
}

// isCalledOff tells whether the connection is no longer needed. Its failure then says nothing about the way.
func isCalledOff(ctx context.Context) bool { return errors.Is(ctx.Err(), context.Canceled) }

func (r route) connect(ctx context.Context, address string) (*tls.Conn, error) {
	s := r.server
	if s.proxy != nil {
		return r.connectThrough(ctx, s.proxy, address)
	}
	if proxy := s.fallback.Load(); proxy != nil {
		if conn, err := r.connectThrough(ctx, proxy, address); err == nil || isCalledOff(ctx) {
			return conn, err
		}
		// The laptop may have left the office, so the direct way comes first again.
		s.fallback.Store(nil)
	}
	conn, resolved, err := r.connectDirectly(ctx, address)
	// An operator who has set LICRAFT_PROXY has exempted this host on purpose.
	if err == nil || errors.Is(err, errDates) || r.agent.proxy.address != nil || isCalledOff(ctx) {
		return conn, err
	}
	return r.fallBack(ctx, address, isPublic(s.host, resolved), err)
}

func (r route) connectDirectly(ctx context.Context, address string) (*tls.Conn, []netip.Addr, error) {
	var private, public time.Duration
	r.locked(func() { private, public = r.agent.direct.limits(r.server.url) })
	link, resolved, err := dial(ctx, address, func(resolved []netip.Addr) time.Duration {
		if isPublic(r.server.host, resolved) {
			return public
		}
		return private
	})
	if err != nil && isCalledOff(ctx) {
		return nil, resolved, err
	}
	r.locked(func() { r.agent.direct.note(r.server.url, err == nil) })
	if err != nil {
		return nil, resolved, err
	}
	conn, err := r.shakeHands(ctx, link)
	return conn, resolved, err
}

// fallBack tries the company's proxy, after the direct way has failed with the error direct.
func (r route) fallBack(ctx context.Context, address string, isPublic bool, direct error) (*tls.Conn, error) {
	a := r.agent
	var staysDirect, outwaitsProxy bool
	var refusal error
	r.locked(func() {
		if time.Since(a.direct.refusedAt) < spareLogin {
			refusal = a.direct.refusal
		}
		staysDirect = a.direct.isPromising(r.server.url, a.urls())
		outwaitsProxy = a.hasReachedServer() || a.isBatchJob()
	})
	if staysDirect {
		return nil, direct
	}
	if refusal != nil {
		return nil, fmt.Errorf("%w, and %v", direct, refusal)
	}
	proxy, unusable := companyProxy(r.server.host, isPublic)
	if unusable != nil {
		return nil, fmt.Errorf("%w; %v", direct, unusable)
	} else if proxy == nil {
		return nil, direct
	}
	conn, err := r.connectThrough(ctx, proxy, address)
	if err != nil && isCalledOff(ctx) {
		return nil, direct
	}
	r.locked(func() { a.direct.isBlocked = err == nil && !a.direct.hasConnected })
	if err == nil {
		r.server.fallback.Store(proxy)
		return conn, nil
	}
	// The server may only be restarting. Nobody has chosen this proxy, so it must not end a wait for that.
	if errors.Is(err, errDates) || details(err).Code == CodeUntrusted && !outwaitsProxy {
		return nil, fmt.Errorf("%v, and %w", direct, err)
	}
	if details(err).Code == CodeUntrusted && proxy.User != nil {
		r.locked(func() {
			a.direct.refusal = err
			a.direct.refusedAt = time.Now()
		})
	}
	return nil, fmt.Errorf("%w, and %v", direct, err)
}

func (r route) connectThrough(ctx context.Context, proxy *url.URL, address string) (*tls.Conn, error) {
	link, err := openTunnel(ctx, proxy, address)
	if err != nil {
		return nil, through(proxy, err)
	}
	conn, err := r.shakeHands(ctx, link)
	return conn, through(proxy, err)
}

// through names the proxy in an error. Both can be nil.
func through(proxy *url.URL, err error) error {
	if proxy == nil || err == nil {
		return err
	}
	return fmt.Errorf("through the proxy %s: %w", proxyAddress(proxy), err)
}

func (r route) verify(connection tls.ConnectionState) error {
	a := r.agent
	chain := connection.PeerCertificates
	var at int64
	var trusted anchors
	r.locked(func() {
		at = most(a.tick()+r.correction, a.state.Newest)
		trusted = a.trustedCAs()
		if r.isForTime {
			at = most(latestStart(chain), a.state.Newest)
		}
	})
	return trusted.verifyTLS(r.server.host, chain, at)
}

func (r route) shakeHands(ctx context.Context, link *link) (*tls.Conn, error) {
	// The usual check knows no fingerprints, so verify takes its place.
	config := &tls.Config{ServerName: r.server.host, MinVersion: tls.VersionTLS12, InsecureSkipVerify: true, VerifyConnection: r.verify}
	conn := tls.Client(link, config)
	err := conn.HandshakeContext(ctx)
	if err == nil {
		err = link.endHandshake()
	}
	if err == nil {
		return conn, nil
	}
	link.Close() // The error of the handshake says more.
	var hasReachedServer bool
	r.locked(func() { hasReachedServer = r.agent.hasReachedServer() })
	// If the settings have worked before, a hotel's portal is more likely, and that passes.
	if errors.As(err, new(foreignCertificate)) && !hasReachedServer {
		return nil, fail(CodeUntrusted, "%w", err)
	}
	return nil, plainly(err)
}
