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
)

const maxAnswer = 4 << 20

// server is one address.
type server struct {
	url, host string
	proxy     *url.URL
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
		s := &server{url: urls[0], host: address.Hostname(), proxy: a.proxy.forHost(address.Hostname())}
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
	p.Transport = &http.Transport{
		Proxy: http.ProxyURL(s.proxy), DisableCompression: true, TLSHandshakeTimeout: attemptTimeout,
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			if s.proxy == nil && s.hasOthers.Load() {
				return dial(ctx, address, firstTry, false)
			}
			return dial(ctx, address, silence, s.proxy != nil)
		},
		// The usual check knows no fingerprints, so verify takes its place.
		TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: true, VerifyConnection: verify},
	}
	return p
}

func (a *Agent) replacePool(s *server, isForTime bool) {
	s.kept.CloseIdleConnections()
	s.kept = a.newPool(s, isForTime)
}

func (trusted anchors) verifyTLS(host string, chain []*x509.Certificate, at int64) error {
	err := chain[0].VerifyHostname(host)
	if err == nil {
		_, err = trusted.path(chain, at, x509.ExtKeyUsageServerAuth)
	}
	if err == nil || errors.Is(err, errDates) {
		return err
	}
	return fail(CodeUntrusted, "the TLS certificate is wrong: %w; check the address and the CA", err)
}

// fetch is one HTTP exchange. It follows no redirect.
func fetch(ctx context.Context, via *http.Transport, address string, body []byte) (*http.Response, []byte, error) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	waiting := time.AfterFunc(attemptTimeout, cancel)
	defer waiting.Stop()
	ctx = limitResponse(ctx, waiting)
	post, err := http.NewRequestWithContext(ctx, http.MethodPost, address, bytes.NewReader(body))
	if err != nil {
		return nil, nil, err
	}
	post.Header.Set("Content-Type", "application/jose+json")
	response, err := via.RoundTrip(post)
	waiting.Stop()
	if err != nil && ctx.Err() != nil {
		return nil, nil, errSilent
	} else if err != nil && strings.EqualFold(err.Error(), http.StatusText(http.StatusProxyAuthRequired)) {
		// Of a refused CONNECT, Go 1.19 tells only the text of the status.
		return nil, nil, fail(CodeUntrusted, "the proxy needs a valid name and password; write http://NAME:PASSWORD@HOST:PORT")
	} else if err != nil {
		return nil, nil, err
	}
	defer response.Body.Close()
	data, err := io.ReadAll(io.LimitReader(response.Body, maxAnswer))
	return response, data, err
}

// post returns the body of a signed answer. An unsigned problem is an Error.
func (a *Agent) post(ctx context.Context, body []byte) ([]byte, error) {
	address, via := a.server.url, a.server.kept.Transport
	var response *http.Response
	var data []byte
	var err error
	if lost := a.blocking(func() { response, data, err = fetch(ctx, via, address, body) }); lost != nil {
		return nil, lost
	}
	if err != nil {
		return nil, err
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
		return fail(CodeInvalid, "cannot send the request: no server is known; set Config.Connection or Config.URLs, or use files")
	}
	ctx, cancel := context.WithTimeout(caller, a.timeoutUntil(a.claim.WaitsUntil))
	defer cancel()
	var last error
	for pause, untrusted := int64(100), 0; ctx.Err() == nil; {
		if err := a.chooseServer(); err != nil {
			return err
		}
		err := try(ctx)
		e := details(err)
		again := e.Code == "" || e.status == http.StatusTooManyRequests || e.status >= 500 || isSkew(err)
		if err == nil || !again && e.Code != CodeUntrusted {
			a.outage = ""
			return err
		}
		if last == nil || ctx.Err() == nil {
			last = fmt.Errorf("%s: %w", a.server.url, err)
		}
		// A busy server is the right one. After another error of the server, the next address may lead to the same node.
		hasUntried := e.status != http.StatusTooManyRequests && a.nextURL()
		isElsewhere := !again || e.Code == "" || e.Code == "standby" || e.Code == "unavailable"
		if again {
			untrusted = 0
			if caller.Err() == nil {
				a.outage = last.Error()
			}
		} else if untrusted++; untrusted >= len(a.urls()) {
			return fail(CodeUntrusted, "%w", last)
		}
		if hasUntried && isElsewhere {
			continue
		}
		if err := a.pause(ctx, pause/2+upTo(pause/2)); err != nil {
			return err
		}
		pause = least(2*pause, 10*second)
	}
	if last == nil {
		last = ctx.Err()
	} else if caller.Err() != nil {
		last = fmt.Errorf("%w after %v", caller.Err(), last)
	}
	return unreachable(last)
}

func unreachable(last error) error {
	return fail(CodeUnreachable, "no answer from the license server: %w; check the network and the server, then try again", last)
}

// pause waits for ms, or for as long as the server has asked.
func (a *Agent) pause(ctx context.Context, ms int64) error {
	a.tick()
	length := duration(least(most(ms, a.quietUntil-a.uptime+1), a.longestPause()))
	return a.blocking(func() { sleep(ctx, length) })
}
