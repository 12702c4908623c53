package licraft

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"sort"
	"strings"
	"sync/atomic"
	"time"
	"unicode"
)

// server is one address.
type server struct {
	url, host string
	address   string // The host and the port, as the URL has them.
	endpoint  string // The same with the default port.
	proxy     *url.URL
	fallback  atomic.Pointer[url.URL] // The company's proxy, since it has led here when the direct way has not.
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
	for _, text := range a.offeredURLs {
		if _, err := parseServer(text); err != nil {
			return err
		}
	}
	return nil
}

func (a *Agent) serverAt(url string) (*server, error) {
	if known := a.servers[url]; known != nil {
		return known, nil
	}
	address, err := parseServer(url)
	if err != nil {
		return nil, err
	}
	host := address.Hostname()
	port := address.Port()
	if port == "" {
		port = "443"
	}
	s := &server{url: url, host: host, address: address.Host, endpoint: net.JoinHostPort(host, port), proxy: a.proxy.forHost(host)}
	a.servers[url] = s
	return s, nil
}

// entrants are the current address, and those that have not failed in this pass. The silent ones come last.
func (a *Agent) entrants() (servers []*server, err error) {
	for i, url := range a.urls() {
		if i > 0 && contains(a.search.tried, url) {
			continue
		}
		s, err := a.serverAt(url)
		if err != nil {
			return nil, err
		}
		servers = append(servers, s)
	}
	sort.SliceStable(servers, func(i, j int) bool {
		return !a.direct.fails(servers[i].url) && a.direct.fails(servers[j].url)
	})
	return servers, nil
}

func (a *Agent) closeKept() {
	a.kept.close()
	a.kept = nil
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

// posting is the body of an attempt, and how it is sent.
type posting struct {
	body      []byte
	held      time.Duration // For how long the server may hold the request on purpose.
	isForTime bool          // The check of the TLS chain must not depend on the clock.
}

// post races the addresses, and returns the body of a signed answer. An unsigned problem is an Error.
func (a *Agent) post(ctx context.Context, p posting) ([]byte, error) {
	entrants, err := a.entrants()
	if err != nil {
		return nil, err
	}
	a.awaitResponse(p.held)
	limit := a.attemptLimit(ctx)
	contest := race{body: p.body, held: p.held, responseTime: a.responseTime, knownURLs: a.urls(), kept: a.kept}
	contest.connect = func(ctx context.Context, s *server) (*line, error) {
		return route{agent: a, server: s, isForTime: p.isForTime}.open(ctx)
	}
	var winner outcome
	var losers []outcome
	lost := a.blocking(func() {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		winner, losers = contest.run(ctx, entrants)
		noteAttempt(a.config.Log, append(losers, winner))
	})
	if winner.server != nil {
		a.kept = winner.line
	}
	if lost != nil {
		return nil, lost
	}
	for _, loser := range losers {
		a.noteLoser(ctx, loser)
	}
	a.server = winner.server
	a.search.current = winner.server.url
	if status := winner.reply.status; status != 0 && status < 500 {
		a.direct.failsSince = nil
		a.responseTime = winner.took - p.held
	}
	a.heed(winner.reply.problem)
	return winner.reply.signed, winner.err
}

// noteLoser counts an address as tried in this pass.
func (a *Agent) noteLoser(ctx context.Context, loser outcome) {
	a.heed(loser.reply.problem)
	// A signed rejection has no error yet. An earlier copy of the request has had the true response.
	if loser.err != nil {
		a.noteFailure(ctx, loser.server, loser.err)
	}
	a.search.tried = append(a.search.tried, loser.server.url)
	if loser.weight == weightMismatch {
		a.search.mismatches++
	} else {
		a.search.mismatches = 0
	}
}

// heed takes the pause and the addresses of an unsigned problem, which can be nil.
func (a *Agent) heed(p *problem) {
	if p == nil {
		return
	}
	// Nobody has signed this, so it cannot silence the agent for long.
	a.tick()
	a.quietUntil = most(a.quietUntil, a.uptime+least(p.RetryAfter, a.longestPause()))
	// TLS has shown that this is a node of our server, so another node may be about to serve.
	a.waitForServerAtLeast(shortestRound)
	if hints := urlsOf(p.Addresses); hints != nil {
		a.search.hints = hints
	}
}

// attempt sends r once.
func (a *Agent) attempt(ctx context.Context, r *request, key ed25519.PrivateKey) (*answer, error) {
	r = a.carrying(r)
	body, hash, err := a.encode(r, key)
	if err != nil {
		return nil, err
	}
	sent := a.uptime
	if body, err = a.post(ctx, posting{body: body, isForTime: r.Type == "time"}); err != nil {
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
	a.closeKept()
	_, err := a.attempt(ctx, &request{Type: "time", Token: token}, key)
	if e := details(err); err != nil && !e.Signed && e.Code != "malformed-request" {
		a.closeKept()
		return err
	}
	// The connection stays only if a new one with its chain would be accepted now. Otherwise a new one reports the error.
	if l := a.kept; l != nil && a.trustedCAs().verifyTLS(l.server.host, l.conn.ConnectionState().PeerCertificates, a.now()) != nil {
		a.closeKept()
	}
	a.save()
	return nil
}

// exchange sends r for one round.
func (a *Agent) exchange(ctx context.Context, r *request, key ed25519.PrivateKey) (ans *answer, err error) {
	needTime := r.Token != ""
	try := func(ctx context.Context) (err error) {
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
	}
	// The server may have taken the new key already. That is more likely than an old copy, so no other address is asked.
	hasNextKey := r.Type == "renew-id" && r.NewKey != nil && !key.Equal(r.NewKey)
	var wrongKey error
	err = a.round(ctx, func(ctx context.Context) error {
		err := try(ctx)
		if hasNextKey && details(err).Code == "wrong-key" {
			wrongKey = err
			return nil
		}
		return err
	})
	if wrongKey != nil {
		a.outage = nil
		return nil, wrongKey
	}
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
	a.search.mismatches = 0
	a.search.refusal = nil
	for pause := int64(100); ctx.Err() == nil; {
		err := try(ctx)
		e := details(err)
		isTemporary := e.Code == "" || e.status == http.StatusTooManyRequests || e.status >= 500 || isSkew(err)
		isRefusal := !isTemporary && !e.Signed && e.status != 0
		isMismatch := !isTemporary && !isRefusal && e.Code == CodeUntrusted
		if err == nil || !isTemporary && !isRefusal && !isMismatch {
			if isPermanent(err) {
				a.outage = nil
			}
			return err
		}
		// A host that was reverted to an old snapshot knows neither a later token nor a later key. So an unsigned error
		// ends the round only at the end of the pass.
		if isRefusal {
			a.search.refusal = err
		}
		if caller.Err() != nil {
			break
		}
		a.noteFailure(ctx, a.server, err)
		// A busy server is the right one. After another error of the server, the next address may lead to the same node.
		hasUntried := e.status != http.StatusTooManyRequests && a.nextURL()
		triesNextAtOnce := hasUntried && (!isTemporary || e.Code == "" || isElsewhere(e.Code))
		if !isMismatch {
			a.search.mismatches = 0
		} else if a.search.mismatches++; a.search.mismatches >= len(a.urls()) {
			return a.mismatch()
		}
		if a.patienceLeft(ctx) == 0 {
			break
		}
		if triesNextAtOnce {
			continue
		}
		if a.search.refusal != nil {
			break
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
	if a.search.refusal != nil {
		a.outage = nil
		return a.search.refusal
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
	return settingsMismatch(failures)
}

func settingsMismatch(failures string) error {
	return fail(CodeUntrusted, "the settings do not fit the server: %s", failures)
}

// pause waits for ms, or for as long as the server has asked, but not beyond the time limit.
func (a *Agent) pause(ctx context.Context, ms int64) error {
	a.tick()
	longest := least(a.longestPause(), a.patienceLeft(ctx))
	length := duration(least(most(ms, a.quietUntil-a.uptime+1), longest))
	return a.blocking(func() { sleep(ctx, length) })
}
