package licraft

// The time in which no server responds, and what the user is told about it. A round reports an outage only at its end,
// which can take half a minute. Somebody who sits in front of the product must know sooner, so the attempt that is still
// under way counts, too.

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
)

const (
	// An outage is reported after this time. A standby holds a request for less, and so does a failover with a witness.
	reportOutageAfter = 1500 * time.Millisecond
	// How long the server keeps a registration after its authorization has expired.
	registrationGrace = 90 * day
)

// outage is the attempts since the last trusted response.
type outage struct {
	since    time.Time
	date     int64 // The same moment by the server's time.
	failures []addressFailure
	ofOthers string   // The failures that another process has published.
	told     []string // The notices in the log.

	shortest       int64 // A node has shown that the service is near, so even a short time limit lasts this long.
	hasFailedRound bool
}

// addressFailure is why the last attempt at an address has failed.
type addressFailure struct {
	address string
	why     error
}

// noResponse is the text of an Error with CodeUnreachable.
type noResponse struct {
	waited   time.Duration
	failures string
	last     error
}

func (n noResponse) Error() string {
	const format = "no license server answered within %d s; check the network or VPN, or ask your license administrator (%s)"
	return fmt.Sprintf(format, n.waited.Round(time.Second)/time.Second, n.failures)
}

func (n noResponse) Unwrap() error { return n.last }

// awaitResponse starts to count an outage after delay, unless one is counted already.
func (a *Agent) awaitResponse(delay time.Duration) *outage {
	if a.outage == nil {
		a.outage = &outage{since: time.Now().Add(delay), date: a.now()}
	}
	return a.outage
}

// waitForServerAtLeast extends a short time limit for the present outage.
func (a *Agent) waitForServerAtLeast(ms int64) {
	o := a.awaitResponse(0)
	o.shortest = most(o.shortest, ms)
}

// noteFailure records the result of an attempt. One that was cut short says less than the one before.
func (a *Agent) noteFailure(ctx context.Context, s *server, why error) {
	wasCutShort := errors.Is(why, errSilent) && (a.patienceLeft(ctx) == 0 || hasEnded(ctx))
	o := a.awaitResponse(0)
	for i, earlier := range o.failures {
		if earlier.address == s.address {
			if !wasCutShort {
				o.failures[i].why = why
			}
			return
		}
	}
	o.failures = append(o.failures, addressFailure{s.address, why})
}

// followOutage takes the failures that the last sender has published. They are empty if it had a response.
func (a *Agent) followOutage(failures string) {
	if failures == "" {
		a.outage = nil
		return
	}
	o := a.awaitResponse(0)
	o.failures = nil
	o.ofOthers = failures
}

// knownFailures is empty until an attempt of any process has failed.
func (o *outage) knownFailures() string {
	if o == nil {
		return ""
	}
	if len(o.failures) == 0 {
		return o.ofOthers
	}
	var lines []string
	for _, failure := range o.failures {
		lines = append(lines, fmt.Sprintf("%s: %v", failure.address, failure.why))
	}
	return strings.Join(lines, "; ")
}

func (o *outage) isReported() bool { return o != nil && time.Since(o.since) >= reportOutageAfter }

// failures lists the servers that the agent has tried, each with its last failure.
func (a *Agent) failures() string {
	if known := a.outage.knownFailures(); known != "" {
		return known
	}
	if len(a.givenURLs) == 0 {
		return "no answer yet"
	}
	address, _, _ := strings.Cut(strings.TrimPrefix(a.urls()[0], "https://"), "/")
	return address + ": no answer yet"
}

// unreachable is the error of a caller who has waited this long.
func (a *Agent) unreachable(waited time.Duration) error {
	text := noResponse{waited: waited, failures: a.failures()}
	if cause := a.endOfBorrowing(); cause != "" {
		text.failures = cause + "; " + text.failures
	}
	if o := a.outage; o != nil && len(o.failures) > 0 {
		text.last = o.failures[len(o.failures)-1].why
	}
	return &Error{Code: CodeUnreachable, wrapped: text}
}

// outageNotice is what to tell a user who waits for a silent server, or empty.
func (a *Agent) outageNotice() string {
	if !a.outage.isReported() {
		return ""
	}
	notice := fmt.Sprintf("No license server can be reached (%s). Check the network or VPN.", a.failures())
	if cause := a.endOfBorrowing(); cause != "" {
		return cause + ". " + notice
	}
	return notice
}

// endOfBorrowing tells why a product that has worked offline needs the server again, or is empty.
func (a *Agent) endOfBorrowing() string {
	now := a.now()
	for _, l := range a.state.Grant.Licenses {
		if l.BorrowedUntil != 0 && l.BorrowedUntil <= now {
			return fmt.Sprintf("%s was borrowed until %s, and now needs the license server", l.Tag, dateText(l.BorrowedUntil))
		}
	}
	return ""
}

// outageLine is Status.Outage. A product that has its licenses hears of an outage when a round has failed, and one that
// lacks some at once.
func (a *Agent) outageLine(held counts) string {
	missing := a.wanted().missing(held).sortedTags()
	isWaiting := len(missing) > 0 || a.state.Instance == ""
	isShown := a.outage != nil && a.outage.hasFailedRound || isWaiting && a.outage.isReported()
	if !isShown {
		return ""
	}
	line := "No server has answered since " + dateText(a.outage.date)
	if len(missing) > 0 {
		line += ": the product is without " + strings.Join(missing, ", ")
	} else if validity := a.validity(); validity != "" {
		line += ": " + validity
	}
	return fmt.Sprintf("%s (%s)", line, a.failures())
}

// validity says how long the product can go on without a server.
func (a *Agent) validity() string {
	g := &a.state.Grant
	if a.state.Instance == "" || g.Expires == 0 {
		return ""
	}
	now := a.now()
	leaseEnd, borrowedUntil := forever, forever
	for _, l := range g.Licenses {
		switch count, _ := a.held(l); {
		case count == 0:
		case l.BorrowedUntil != 0:
			borrowedUntil = least(borrowedUntil, l.BorrowedUntil)
		case l.LeaseSeconds != 0:
			leaseEnd = least(leaseEnd, now+a.seats.leases[l.Tag].End-a.uptime)
		}
	}
	switch graceEnd := g.Expires + registrationGrace; {
	case leaseEnd != forever:
		return "the seats last until " + dateText(leaseEnd)
	case borrowedUntil != forever:
		return "the licenses are borrowed until " + dateText(borrowedUntil)
	case now >= graceEnd:
		return "the registration expired on " + dateText(graceEnd)
	case now >= g.Expires:
		return "the authorization has expired; the server keeps the registration until " + dateText(graceEnd)
	case len(a.heldCounts()) > 0:
		return "the authorization is valid until " + dateText(g.Expires)
	}
	return ""
}

func dateText(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339) }
