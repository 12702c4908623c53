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

// Available lists the licenses that the customer owns, sorted by tag, from the license files and from the server.
// It takes the Config of a Checkout, and waits for a server up to Timeout, or ServerWait if that is shorter.
// It fails if the server refuses or does not respond, or there is none, unless a license file has a license.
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
	return files.available(askServer(ctx, config, files))
}

// Available is the function Available with the Config of the checkout. The seats of this checkout are not free.
func (s *Seat) Available(ctx context.Context) ([]Availability, error) {
	// A run's token may have expired, but its registration is valid.
	if s.agent.serverStatus().Instance != "" {
		if licenses, err := s.agent.Available(ctx); !errors.Is(err, errClosed) {
			return s.files.available(licenses, err)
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
	return bestByTag(licenses), err
}

// askServer stays in memory as a run does, so that the question neither changes a directory nor leaves one behind.
func askServer(ctx context.Context, config Config, files *licenseFiles) ([]Availability, error) {
	if _, err := config.chooseFolder(); err != nil {
		return nil, err
	}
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
	if a.allSkipped == nil && (err == errUnconnected || err == errUnregistered) {
		err = files.noConnection(nil)
	}
	return licenses, err
}

// available adds the licenses of the files to the response of the server.
func (f *licenseFiles) available(fromServer []Availability, err error) ([]Availability, error) {
	fromFiles := withCoverage(f, (*coverage).available)
	if err != nil {
		noteSupport(f.config.Log, "available", err.Error)
		if len(fromFiles) == 0 {
			return nil, err
		}
	}
	return bestByTag(append(fromFiles, fromServer...)), nil
}

// bestByTag keeps the entry with the most free licenses, because a checkout takes each license from one source.
func bestByTag(all []Availability) (best []Availability) {
	sort.SliceStable(all, func(i, j int) bool {
		if all[i].Tag != all[j].Tag {
			return all[i].Tag < all[j].Tag
		}
		return all[i].Free > all[j].Free
	})
	for i, license := range all {
		if i == 0 || license.Tag != all[i-1].Tag {
			best = append(best, license)
		}
	}
	return best
}

// queryPools repeats the pool query until it has an outcome. It has its own connections and changes no state, so it can
// run beside another call.
func (a *Agent) queryPools(ctx context.Context, withToken bool) ([]Availability, error) {
	timeout := locked(a, func() time.Duration {
		return duration(least(a.config.Timeout.Milliseconds(), most(a.config.ServerWait.Milliseconds(), shortestOutage)))
	})
	deadline := time.Now().Add(timeout)
	var hints []string
	for {
		contest, entrants, err := a.prepareQuery(withToken, hints)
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
		licenses, err := readPools(winner)
		if err == nil {
			return licenses, nil
		}
		outcomes[len(losers)].err = err
		e := details(err)
		switch isLast := time.Until(deadline) <= queryAgainAfter; {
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
			hints = union(urlsOf(problem.Addresses), hints)
		}
		sleep(ctx, queryAgainAfter)
	}
}

func failuresOf(outcomes []outcome) string {
	var lines []string
	for _, o := range outcomes {
		lines = append(lines, fmt.Sprintf("%s: %v", o.server.address, o.err))
	}
	return strings.Join(lines, "; ")
}

func (a *Agent) prepareQuery(withToken bool, hints []string) (contest *race, entrants []*server, err error) {
	err = a.change(func() error {
		a.refresh()
		body, err := a.encodeQuery(withToken)
		if err != nil {
			return err
		}
		contest = &race{body: body, responseTime: a.responseTime, knownURLs: union(hints, a.urls())}
		contest.connect = func(ctx context.Context, s *server) (*line, error) { return route{agent: a, server: s}.open(ctx) }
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

// encodeQuery names the registration, or else the token.
func (a *Agent) encodeQuery(withToken bool) ([]byte, error) {
	sender := &a.state
	if sender.Instance == "" && a.parent != nil {
		sender = a.parent
	}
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
	payload := object{"time": most(0, a.tick()), "summary": true}
	if withToken || sender.Instance == "" {
		payload["token"] = token
	} else {
		header["kid"] = sender.Instance
	}
	payload.optional("user", a.user())
	payload.optional("label", a.label)
	payload.optional("host", a.config.HostName)
	a.addMachine(payload)
	payload.optional("software_version", a.config.SoftwareVersion)
	payload.optional("release_date", a.config.ReleaseDate)
	body, _, err := seal(header, payload, func(data []byte) []byte { return ed25519.Sign(sender.Key, data) })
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
