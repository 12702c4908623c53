package licraft

// What the customer owns, and what is free. Unlike a checkout, the question takes no seat and records no denial.

import (
	"context"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sort"
	"strings"
	"time"
)

// The pause after all addresses have failed. A failover takes about a second.
const queryAgainAfter = 500 * time.Millisecond

// Availability is a license that the customer owns. The server does not sign it, so never use it to grant a license.
type Availability struct {
	Tag, Name string
	Owned     int64
	Free      int64 // How many a new Checkout would get now, without waiting and without overage.
}

// Available lists the licenses that the customer owns, sorted by tag: those of license files, those that are borrowed,
// and those of the server. It takes the Config of a Checkout, and waits for a server up to Timeout, or ServerWait if
// that is shorter. It fails if the server refuses or does not respond, or there is none, unless a license is in a file
// or is borrowed.
func Available(ctx context.Context, config Config) ([]Availability, error) {
	config.setDefaults()
	noteSettings(&config)
	if err := config.check(); err != nil {
		return nil, err
	}
	files, err := findLicenseFiles(config)
	if err != nil {
		return nil, err
	}
	var fromServer []Availability
	if _, err = config.chooseFolder(); err == nil {
		fromServer, err = askServer(ctx, config, files)
	}
	return files.available(config.borrowedLicenses(), fromServer, err)
}

// Available is the function Available with the Config of the checkout. The seats of this checkout count as free if
// another checkout would share them.
func (s *Seat) Available(ctx context.Context) ([]Availability, error) {
	// A run's token may have expired, but its registration is valid.
	if s.agent.serverStatus().Instance != "" {
		if licenses, err := s.agent.Available(ctx); !errors.Is(err, errClosed) {
			var borrowed []Availability
			if p := locked(s.agent, func() *placement { return s.agent.placement }); p != nil {
				borrowed = p.config.borrowedLicenses()
			}
			return s.files.available(borrowed, licenses, err)
		}
	}
	return Available(ctx, s.given)
}

// Available lists the licenses of the server that the customer owns, sorted by tag. It needs a registration or a
// connection string, and does not wait for other calls.
func (a *Agent) Available(ctx context.Context) ([]Availability, error) {
	licenses, err := a.queryPools(ctx, false)
	// A checkout would register again with its token, as after the server was set up anew.
	if isUnknownProduct(err) && locked(a, func() bool { return a.tokenOrDefault("") != "" }) {
		licenses, err = a.queryPools(ctx, true)
	}
	return mergeByTag(licenses), err
}

// askServer stays in memory as a run does, so that the question neither changes a directory nor leaves one behind.
func askServer(ctx context.Context, config Config, files *licenseFiles) ([]Availability, error) {
	purpose := role{isCheckout: true}
	hasOwnSN := false
	if !config.Ephemeral {
		purpose.isRun = true
		purpose.parent = config.peek(config.Folder, nil).state
		hasOwnSN = config.SN != "" || purpose.parent != nil && purpose.parent.HasOwnSN
	}
	config.Ephemeral = true
	a, err := newAgent(config, purpose)
	if err != nil {
		return nil, err
	}
	if hasOwnSN {
		a.machine = ""
	}
	licenses, err := a.Available(ctx)
	hasNoServer := err == errUnconnected || err == errUnregistered || a.allSkipped != nil && err == a.allSkipped
	if !hasNoServer {
		return licenses, err
	}
	if denial := withCoverage(files, (*coverage).anyDenial); denial != nil {
		return nil, denial
	}
	if a.allSkipped != nil {
		return nil, a.allSkipped
	}
	return nil, files.noConnection(nil)
}

// borrowedLicenses are those of the product and of its runs. They are not verified, because the list grants nothing.
func (c *Config) borrowedLicenses() (all []Availability) {
	if c.Ephemeral || c.Folder == "" {
		return nil
	}
	for _, path := range borrowerPaths(c.Folder) {
		all = append(all, c.peek(path, nil).borrowed...)
	}
	return all
}

// available adds the licenses that need no server to the response of the server, or to its error.
func (f *licenseFiles) available(borrowed, fromServer []Availability, err error) ([]Availability, error) {
	offline := append(withCoverage(f, (*coverage).available), borrowed...)
	if err != nil {
		noteSupport(f.config.Log, "available", err.Error)
		if len(offline) == 0 {
			return nil, err
		}
	}
	return mergeByTag(append(offline, fromServer...)), nil
}

// mergeByTag takes the maximum and not the sum, because a checkout takes each license from one source.
func mergeByTag(all []Availability) (merged []Availability) {
	sort.SliceStable(all, func(i, j int) bool { return all[i].Tag < all[j].Tag })
	for i, license := range all {
		if i == 0 || license.Tag != all[i-1].Tag {
			merged = append(merged, license)
		}
		last := &merged[len(merged)-1]
		last.Owned = most(last.Owned, license.Owned)
		last.Free = most(last.Free, license.Free)
	}
	return merged
}

// poolQuery is what one query has learned in its attempts.
type poolQuery struct {
	withToken bool
	hints     []string

	asksTime    bool   // The next attempt is a time request, because the clock has turned out to be wrong.
	timeRequest string // The hash of that request.
	hasTime     bool
	correction  int64 // The time of the server, minus that of the agent.
}

// queryPools repeats the pool query until it has an outcome. It has its own connections and changes no state, so it can
// run beside another call.
func (a *Agent) queryPools(ctx context.Context, withToken bool) ([]Availability, error) {
	timeout := locked(a, func() time.Duration {
		return duration(least(a.config.Timeout.Milliseconds(), most(a.config.ServerWait.Milliseconds(), shortestOutage)))
	})
	deadline := time.Now().Add(timeout)
	q := &poolQuery{withToken: withToken}
	for {
		contest, entrants, err := a.prepareQuery(q)
		if err != nil {
			return nil, err
		}
		limit := least(most(time.Until(deadline).Milliseconds(), lastAttempt), attemptTimeout.Milliseconds())
		attempt, cancel := context.WithTimeout(ctx, duration(limit))
		winner, losers := contest.run(attempt, entrants)
		cancel()
		winner.line.close()
		outcomes := append(losers, winner)
		noteAttempt(a.config.Log, outcomes)
		if q.asksTime {
			if err = a.takeTime(q, winner); err == nil {
				continue
			}
		} else {
			var licenses []Availability
			if licenses, err = readPools(winner); err == nil {
				return licenses, nil
			}
		}
		outcomes[len(losers)].err = err
		e := details(err)
		hasWrongClock := errors.Is(err, errDates) || e.Code == "clock-skew"
		switch isLast := time.Until(deadline) <= queryAgainAfter; {
		case hasWrongClock && !q.asksTime && !q.hasTime:
			q.asksTime = true
			continue
		case e.status != 0 && e.status != http.StatusTooManyRequests && e.status < 500:
			return nil, err
		case e.Code == CodeUntrusted || errors.Is(err, errDates):
			return nil, settingsMismatch(failuresOf(outcomes))
		case ctx.Err() != nil:
			return nil, fail(CodeUnreachable, "no license server has answered (%s): %w", failuresOf(outcomes), ctx.Err())
		case isLast:
			return nil, &Error{Code: CodeUnreachable, wrapped: noResponse{timeout, failuresOf(outcomes), err}}
		}
		if problem := winner.reply.problem; problem != nil {
			q.hints = union(urlsOf(problem.Addresses), q.hints)
		}
		sleep(ctx, queryAgainAfter)
	}
}

// takeTime reads the response to the time request. A signed refusal tells the time, too.
func (a *Agent) takeTime(q *poolQuery, result outcome) error {
	if result.err != nil {
		return result.err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	withToken := q.withToken || a.querySender().Instance == ""
	ans, err := a.check(result.reply.signed, &request{Type: "time"}, q.timeRequest, withToken)
	if err != nil {
		return fail(CodeUntrusted, "the answer is not valid: %v", err)
	}
	q.asksTime = false
	q.hasTime = true
	q.correction = ans.Time - a.tick()
	return nil
}

func failuresOf(outcomes []outcome) string {
	var lines []string
	for _, o := range outcomes {
		lines = append(lines, fmt.Sprintf("%s: %v", o.server.address, o.err))
	}
	return strings.Join(lines, "; ")
}

func (a *Agent) prepareQuery(q *poolQuery) (contest *race, entrants []*server, err error) {
	err = a.change(func() error {
		a.refresh()
		body, err := a.encodeQuery(q)
		if err != nil {
			return err
		}
		contest = &race{body: body, responseTime: a.responseTime, knownURLs: union(q.hints, a.urls())}
		contest.connect = func(ctx context.Context, s *server) (*line, error) {
			return route{agent: a, server: s, isForTime: q.asksTime, correction: q.correction}.open(ctx)
		}
		for _, url := range contest.knownURLs {
			s, err := a.serverAt(url)
			if err != nil {
				return err
			}
			entrants = append(entrants, s)
		}
		return nil
	})
	return contest, entrants, err
}

// querySender is the state whose key signs the query.
func (a *Agent) querySender() *state {
	if a.state.Instance == "" && a.parent != nil {
		return a.parent
	}
	return &a.state
}

// encodeQuery makes the query, or the time request. Both name the registration, or else the token.
func (a *Agent) encodeQuery(q *poolQuery) (body []byte, err error) {
	sender := a.querySender()
	token := a.tokenOrDefault("")
	canAsk := len(a.givenURLs) > 0 && (sender.Instance != "" || token != "")
	switch {
	case canAsk:
	case a.allSkipped != nil:
		return nil, a.allSkipped
	case len(a.givenURLs) == 0:
		return nil, errUnconnected
	default:
		return nil, errUnregistered
	}
	header := object{"alg": "EdDSA", "typ": "licraft-pool-query", "jwk": jwk(sender.Key)}
	sign := func(data []byte) []byte { return ed25519.Sign(sender.Key, data) }
	if !q.withToken && sender.Instance != "" {
		header["kid"] = sender.Instance
		token = ""
	}
	if q.asksTime {
		header["typ"] = "licraft-request+jws"
		body, q.timeRequest, err = seal(header, a.payload(&request{Type: "time", Token: token}), sign)
		return body, err
	}
	payload := object{"time": most(0, a.tick()+q.correction), "summary": true}
	payload.optional("token", token)
	payload.optional("user", a.user())
	payload.optional("label", a.label)
	payload.optional("host", a.config.HostName)
	a.addMachine(payload)
	payload.optional("software_version", a.config.SoftwareVersion)
	payload.optional("release_date", a.config.ReleaseDate)
	body, _, err = seal(header, payload, sign)
	return body, err
}

// pool is a license in the response to a pool query.
type pool struct {
	Tag, Name       string
	Purchased, Free uint64
	Available       *uint64 // Release 0.7.0 omits it.
	OwnLimit        *struct {
		Limit uint64
		InUse uint64 `json:"in_use"`
	} `json:"own_limit"`
}

func (p pool) availability() Availability {
	free := signed(p.Free)
	if p.Available != nil {
		free = signed(*p.Available)
	} else if own := p.OwnLimit; own != nil {
		free = least(free, most(0, signed(own.Limit)-signed(own.InUse)))
	}
	return Availability{Tag: p.Tag, Name: p.Name, Owned: signed(p.Purchased), Free: free}
}

// signed cuts a count of the server to the range of the API.
func signed(count uint64) int64 {
	if count > uint64(forever) {
		return forever
	}
	return int64(count)
}

func readPools(result outcome) (licenses []Availability, err error) {
	if result.reply.status != http.StatusOK {
		if result.err == nil {
			return nil, fmt.Errorf("HTTP status %d", result.reply.status)
		}
		return nil, result.err
	}
	var response struct{ Pools *[]pool }
	if err := json.Unmarshal(result.reply.body, &response); err != nil || response.Pools == nil {
		return nil, errors.New("the response is not a list of pools")
	}
	for _, p := range *response.Pools {
		if p.Purchased > 0 {
			licenses = append(licenses, p.availability())
		}
	}
	return licenses, nil
}
