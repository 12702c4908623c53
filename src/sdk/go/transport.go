package licraft

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"
	"unicode"
)

const maxAnswer = 4 << 20

// server is one address.
type server struct {
	url, host string
	address   string // The host and the port, as the URL has them.
	proxy     *url.URL
	fallback  atomic.Pointer[url.URL] // The company's proxy, since it has led here when the direct way has not.
	kept      *pool
	hasOthers atomic.Bool // Other addresses have not been tried yet, so a connection may not take long.
}

// pool holds the connection to a server. Agent.mu guards its own fields.
type pool struct {
	*http.Transport
	isForTime bool                // Its check of the TLS chain does not depend on the clock. Only askTime uses such a pool.
	chain     []*x509.Certificate // The one that was checked in this way.
}

func parseServer(text string) (*url.URL, error) {
	address, err := url.Parse(strings.TrimSpace(text))
	if err != nil || address.Scheme != "https" || address.Hostname() == "" {
		return nil, fail(CodeInvalid, "the address %q has a wrong form; write https://HOST:PORT/SmartTransport", text)
	}
	if address.Path == "" || address.Path == "/" {
		address.Path = "/SmartTransport"
	}
	return address, nil
}

func (a *Agent) readServers() (err error) {
	if a.proxy, err = chooseProxy(a.config.Proxy); err != nil {
		return err
	}
	a.servers = map[string]*server{}
	for _, text := range a.config.URLs {
		address, err := parseServer(text)
		if err != nil {
			return err
		}
		if len(a.ca) == 0 {
			return fail(CodeInvalid, "cannot check the server: Config.CA is empty; use the value that came with the token")
		}
		a.givenURLs = union(a.givenURLs, []string{address.String()})
	}
	return nil
}

// chooseServer sets the server of the next attempt.
func (a *Agent) chooseServer() error {
	urls := a.urls()
	if a.servers[urls[0]] == nil {
		address, err := parseServer(urls[0])
		if err != nil {
			return err
		}
		s := &server{url: urls[0], host: address.Hostname(), address: address.Host, proxy: a.proxy.forHost(address.Hostname())}
		s.kept = a.newPool(s, false)
		a.servers[s.url] = s
	}
	if a.server != nil && a.server.url != urls[0] {
		a.server.kept.CloseIdleConnections()
	}
	a.server = a.servers[urls[0]]
	a.server.hasOthers.Store(len(urls) > 1 && !a.search.isRepeated)
	return nil
}

func (a *Agent) newPool(s *server, isForTime bool) *pool {
	p := &pool{isForTime: isForTime}
	verify := func(connection tls.ConnectionState) error {
		chain := connection.PeerCertificates
		a.mu.Lock()
		at := a.now()
		trusted := a.trustedCAs()
		if p.isForTime {
			p.chain, at = chain, most(latestStart(chain), a.state.Newest)
		}
		a.mu.Unlock()
		return trusted.verifyTLS(s.host, chain, at)
	}
	way := route{a, s, verify}
	p.Transport = &http.Transport{
		DisableCompression: true,
		DialTLSContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			conn, err := way.connect(ctx, address)
			if err != nil {
				return nil, err
			}
			return conn, nil
		},
	}
	return p
}

func (a *Agent) replacePool(s *server, isForTime bool) {
	s.kept.CloseIdleConnections()
	s.kept = a.newPool(s, isForTime)
}

func (trusted anchors) verifyTLS(host string, chain []*x509.Certificate, at int64) error {
	// The issuer comes first, because the certificate of a portal also has another name.
	_, chainFailure := trusted.path(chain, at, x509.ExtKeyUsageServerAuth)
	if errors.Is(chainFailure, errAuthority) {
		return foreignCertificate{issuerName(chain[0]), host}
	}
	err := chain[0].VerifyHostname(host)
	if err != nil {
		return fail(CodeUntrusted, "the TLS certificate is wrong: %w; check the address", err)
	}
	return chainFailure
}

// foreignCertificate is the error for a TLS certificate that no trusted CA has issued.
type foreignCertificate struct{ issuer, host string }

func (f foreignCertificate) Error() string {
	return fmt.Sprintf(`its certificate was issued by "%s", and not by the CA in the connection string. `+
		"Log in if this network has a portal. If it inspects TLS, ask the network team to exempt %s. "+
		"If the server was replaced, ask for its connection string", f.issuer, f.host)
}

// issuerName is cut to one short line, because a stranger has chosen it.
func issuerName(certificate *x509.Certificate) string {
	name := certificate.Issuer.CommonName
	if name == "" && len(certificate.Issuer.Organization) > 0 {
		name = certificate.Issuer.Organization[0]
	}
	var letters []rune
	for _, letter := range name {
		if !unicode.IsControl(letter) && len(letters) < maxTag {
			letters = append(letters, letter)
		}
	}
	return string(letters)
}

// fetch is one HTTP exchange. It follows no redirect.
func fetch(ctx context.Context, via *http.Transport, address string, body []byte, limit time.Duration) (*http.Response, []byte, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	waiting := time.AfterFunc(limit, cancel)
	defer waiting.Stop()
	var proxy atomic.Pointer[url.URL]
	ctx = onConnection(ctx, func(l *link) {
		proxy.Store(l.proxy)
		waiting.Reset(l.beginRequest())
	})
	post, err := http.NewRequestWithContext(ctx, http.MethodPost, address, bytes.NewReader(body))
	if err != nil {
		return nil, nil, err
	}
	post.Header.Set("Content-Type", "application/jose+json")
	response, err := via.RoundTrip(post)
	waiting.Stop()
	var data []byte
	if err == nil {
		defer response.Body.Close()
		data, err = io.ReadAll(io.LimitReader(response.Body, maxAnswer))
	}
	if err != nil && ctx.Err() != nil {
		err = errSilent
	}
	return response, data, through(proxy.Load(), plainly(err))
}

// post returns the body of a signed answer. An unsigned problem is an Error.
func (a *Agent) post(ctx context.Context, body []byte) ([]byte, error) {
	address, via := a.server.url, a.server.kept.Transport
	a.awaitResponse(0)
	limit := a.attemptLimit(ctx)
	var response *http.Response
	var data []byte
	var err error
	if lost := a.blocking(func() { response, data, err = fetch(ctx, via, address, body, limit) }); lost != nil {
		return nil, lost
	}
	if err != nil {
		return nil, err
	}
	if response.StatusCode < 500 {
		a.direct.failsSince = nil
	}
	kind, _, _ := strings.Cut(strings.ToLower(response.Header.Get("Content-Type")), ";")
	if kind = strings.TrimSpace(kind); kind == "application/jose+json" {
		return data, nil
	}
	var problem struct {
		Code, Detail string
		RetryAfter   int64 `json:"retry_after_ms"`
		Addresses    []string
	}
	if kind != "application/problem+json" || json.Unmarshal(data, &problem) != nil || problem.Code == "" {
		return nil, fmt.Errorf("something that is no license server has answered %q", response.Status)
	}
	// Nobody has signed this, so it cannot silence the agent for long.
	a.tick()
	a.quietUntil = most(a.quietUntil, a.uptime+least(problem.RetryAfter, a.longestPause()))
	// TLS has shown that this is a node of our server.
	a.awaitResponse(0).hasMetNode = true
	if hints := urlsOf(problem.Addresses); hints != nil {
		a.search.hints = hints
	}
	hint := fail(problem.Code, "the server has answered %s: %s", problem.Code, problem.Detail)
	hint.status = response.StatusCode
	return nil, hint
}

// attempt sends r once.
func (a *Agent) attempt(ctx context.Context, r *request, key ed25519.PrivateKey) (*answer, error) {
	r = a.carrying(r)
	body, hash, err := a.encode(r, key)
	if err != nil {
		return nil, err
	}
	sent := a.uptime
	if body, err = a.post(ctx, body); err != nil {
		return nil, err
	}
	ans, err := a.check(body, r, hash, r.Token != "")
	if errors.Is(err, errAuthority) && a.state.Root == nil {
		return nil, fail(CodeUntrusted, "the answer is not from this vendor: %w; check the address and the vendor root", err)
	} else if err != nil {
		return nil, fmt.Errorf("the answer is not valid: %v", err)
	}
	if a.passesOver(ans.whereabouts) {
		return nil, errOldData
	}
	a.outage = nil
	a.setTime(ans.Time)
	ans.sent, ans.carried = sent, r.carried
	a.learnAddresses(ans.whereabouts)
	return ans, a.learn(ans)
}

// askTime corrects the offset. A signed refusal tells the time, too. An older server does not know the request.
func (a *Agent) askTime(ctx context.Context, token string, key ed25519.PrivateKey) error {
	s := a.server
	a.replacePool(s, true)
	_, err := a.attempt(ctx, &request{Type: "time", Token: token}, key)
	if e := details(err); err != nil && !e.Signed && e.Code != "malformed-request" {
		a.replacePool(s, false)
		return err
	}
	// The connection stays only if a new one with its chain would be accepted now. Otherwise a new one reports the error.
	if a.trustedCAs().verifyTLS(s.host, s.kept.chain, a.now()) == nil {
		s.kept.isForTime = false
	} else {
		a.replacePool(s, false)
	}
	a.save()
	return nil
}

// exchange sends r for one round.
func (a *Agent) exchange(ctx context.Context, r *request, key ed25519.PrivateKey) (ans *answer, err error) {
	needTime := r.Token != ""
	err = a.round(ctx, func(ctx context.Context) (err error) {
		if needTime {
			if err := a.askTime(ctx, r.Token, key); err != nil {
				return err
			}
			needTime = false
		}
		ans, err = a.attempt(ctx, r, key)
		if errors.Is(err, errDates) {
			if err := a.askTime(ctx, r.Token, key); err != nil {
				return err
			}
		} else if !isSkew(err) {
			return err
		}
		ans, err = a.attempt(ctx, r, key)
		return err
	})
	return ans, err
}

func isSkew(err error) bool { return details(err).Signed && details(err).Code == "clock-skew" }

// round repeats try until it has an outcome. An error without a code counts as no answer.
func (a *Agent) round(caller context.Context, try func(context.Context) error) error {
	if len(a.givenURLs) == 0 && a.allSkipped != nil {
		return a.allSkipped
	}
	if len(a.givenURLs) == 0 {
		return errUnconnected
	}
	ctx, cancel := context.WithTimeout(caller, a.timeoutUntil(a.claim.WaitsUntil))
	defer cancel()
	begun := time.Now()
	for pause, untrusted := int64(100), 0; ctx.Err() == nil; {
		if err := a.chooseServer(); err != nil {
			return err
		}
		err := try(ctx)
		e := details(err)
		again := e.Code == "" || e.status == http.StatusTooManyRequests || e.status >= 500 || isSkew(err)
		if err == nil || !again && e.Code != CodeUntrusted {
			if isPermanent(err) {
				a.outage = nil
			}
			return err
		}
		if caller.Err() != nil {
			break
		}
		isOutOfTime := a.patienceLeft(ctx) == 0
		a.noteFailure(err, errors.Is(err, errSilent) && (isOutOfTime || hasEnded(ctx)))
		// A busy server is the right one. After another error of the server, the next address may lead to the same node.
		hasUntried := e.status != http.StatusTooManyRequests && a.nextURL()
		isElsewhere := !again || e.Code == "" || e.Code == "standby" || e.Code == "unavailable"
		if again {
			untrusted = 0
		} else if untrusted++; untrusted >= len(a.urls()) {
			return a.mismatch()
		}
		if isOutOfTime {
			break
		}
		if hasUntried && isElsewhere {
			continue
		}
		if err := a.pause(ctx, pause/2+upTo(pause/2)); err != nil {
			return err
		}
		// There is no last attempt while the server wants a pause.
		if a.tick(); a.patienceLeft(ctx) == 0 && a.uptime < a.quietUntil {
			break
		}
		pause = least(2*pause, 10*second)
	}
	if caller.Err() != nil {
		return fail(CodeUnreachable, "no license server has answered (%s): %w", a.failures(), caller.Err())
	}
	a.awaitResponse(0).hasFailedRound = true
	if err := a.timedOut(ctx); err != nil {
		return err
	}
	return a.unreachable(time.Since(begun))
}

// mismatch ends a round in which no address was trusted. That is no outage, because waiting does not help.
func (a *Agent) mismatch() error {
	failures := a.failures()
	a.outage = nil
	return fail(CodeUntrusted, "the settings do not fit the server: %s", failures)
}

// pause waits for ms, or for as long as the server has asked, but not beyond the time limit.
func (a *Agent) pause(ctx context.Context, ms int64) error {
	a.tick()
	longest := least(a.longestPause(), a.patienceLeft(ctx))
	length := duration(least(most(ms, a.quietUntil-a.uptime+1), longest))
	return a.blocking(func() { sleep(ctx, length) })
}
