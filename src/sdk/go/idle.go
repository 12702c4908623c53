package licraft

// Reports idle seats, and gives up those that the server reclaims or an administrator frees.
// ../processes.md has the rules.

import (
	"context"
	"sort"
	"time"
)

// CodeSeatReclaimed is in Status.Refused for a seat that was released because it was idle.
const CodeSeatReclaimed = "seat-reclaimed"

// codeSeatFreed is the denial of a seat that an administrator has freed.
const codeSeatFreed = "seat-freed"

// othersGiveUpWithin is how long the other checkouts of a directory may take to give up a freed seat. They need two
// rounds of a second.
const othersGiveUpWithin = 5 * time.Second

// maxIdleEntries is the protocol's limit for one renewal.
const maxIdleEntries = 64

// idleSeats is an entry of "idle" or "reclaim".
type idleSeats struct {
	Tag     string `json:"tag"`
	Count   int64  `json:"count"`
	Seconds int64  `json:"seconds"`
}

// reclaim is the server's wish for the seats of one license, from each process that has been idle since this uptime.
type reclaim struct {
	Tag       string
	IdleSince int64
}

// comeback is a request for reclaimed seats. The goroutine of the Seat makes it, so that Close can end it.
type comeback struct {
	ctx    context.Context
	result chan error
}

// Idle reports that the product does no licensed work until the next Ensure. After the administrator's idle timeout,
// its seats go to those who wait for them. Repeated calls keep the time of the first one.
func (s *Seat) Idle() {
	a := s.agent
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.tick(); a.idleSince == 0 {
		a.idleSince = most(1, a.uptime)
		a.describe()
	}
}

// wake ends the idleness, and requests reclaimed seats.
func (s *Seat) wake(ctx context.Context) error {
	a := s.agent
	a.mu.Lock()
	a.idleSince = 0 // From here on, no further seat is given up.
	a.describe()
	a.mu.Unlock()
	if _, reclaimed := a.idleness(); len(reclaimed) == 0 {
		return nil
	}
	request := comeback{ctx, make(chan error, 1)}
	select {
	case s.comebacks <- request:
		return <-request.result
	case <-s.hasStopped:
		return errClosed
	case <-ctx.Done():
		return notStarted(ctx)
	}
}

// comeBack ends with the context of the request, or with that of the renewals.
func (s *Seat) comeBack(renewing context.Context, request comeback) error {
	a := s.agent
	_, reclaimed := a.idleness()
	if len(reclaimed) == 0 {
		return nil
	}
	ctx, cancel := context.WithCancel(request.ctx)
	defer cancel()
	go func() {
		select {
		case <-renewing.Done():
			cancel()
		case <-ctx.Done():
		}
	}()
	err := s.acquireForWork(ctx)
	if err != nil {
		// The agent would otherwise retry, and take seats that nobody uses.
		a.mu.Lock()
		defer a.mu.Unlock()
		a.surrender(reclaimed)
	}
	return err
}

// acquireForWork gets the licenses for a product that shows that it works, by Checkout or Ensure. Only such a product
// may have a freed seat again, and the server denies that seat until it has been released.
func (s *Seat) acquireForWork(ctx context.Context) error {
	begun := time.Now()
	serverWait := s.agent.config.ServerWait
	if err := s.acquire(ctx, s.limit, serverWait); details(err).Code != codeSeatFreed {
		return err
	}
	missing := s.licenses.missing(s.agent.serverStatus().counts())
	held := s.licenses.filter(func(tag string) bool { return !missing.has(tag) })
	if err := s.agent.Request(ctx, held.union(s.borrowed())); err != nil {
		return err
	}
	isFreed := func() bool { return details(s.verdict()).Code == codeSeatFreed }
	for released := time.Now(); ctx.Err() == nil && isFreed() && time.Since(released) < othersGiveUpWithin; {
		sleep(ctx, lookForSeatsEvery)
	}
	return s.acquire(ctx, s.limit-time.Since(begun), serverWait)
}

// freedSeats are those that this process wants, and that the server denies until the product has released them.
func (a *Agent) freedSeats() counts {
	denied := counts{}
	for _, denial := range a.state.Grant.Refused {
		if denial.Code == codeSeatFreed {
			denied[denial.Tag] = denial.Count
		}
	}
	return a.claim.Licenses.intersection(denied)
}

func (a *Agent) hasFreedSeats() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.freedSeats()) > 0
}

// surrenderFreed gives up the freed seats as if they were reclaimed.
func (a *Agent) surrenderFreed() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if seats := a.freedSeats(); len(seats) > 0 {
		a.freed = a.freed.union(seats)
		a.surrender(seats)
	}
}

func (a *Agent) idleness() (isIdle bool, reclaimed counts) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.idleSince != 0, a.claim.reclaimed
}

// ownClaim adds the version and the idleness of this process, which outlast its requests.
func (a *Agent) ownClaim() claim {
	own := a.claim
	version := a.release()
	own.Release = &version
	if own.Kind == claimRequested && own.WaitsUntil == 0 {
		own.IdleSince = a.idleSince
	}
	return own
}

// idleSeats lists those of all processes, longest first. A shared seat counts once, with the shortest time.
func (a *Agent) idleSeats() (entries []idleSeats) {
	held := a.validSeats()
	counted := counts{}
	var idle []claim
	for _, one := range a.allClaims() {
		switch {
		case one.Kind == claimImplicit:
			return nil
		case one.IdleSince == 0:
			counted = counted.union(one.Licenses)
		default:
			idle = append(idle, one)
		}
	}
	sort.Slice(idle, func(i, j int) bool { return idle[i].IdleSince > idle[j].IdleSince })
	for _, one := range idle {
		share := one.Licenses.intersection(held)
		for _, tag := range share.missing(counted).sortedTags() {
			entries = append(entries, idleSeats{tag, share[tag] - counted[tag], most(0, a.uptime-one.IdleSince) / second})
		}
		counted = counted.union(share)
	}
	sort.SliceStable(entries, func(i, j int) bool { return entries[i].Seconds > entries[j].Seconds })
	return entries[:least(maxIdleEntries, int64(len(entries)))]
}

// noteReclaims takes the response to a renewal that was sent at this uptime.
func (a *Agent) noteReclaims(entries []idleSeats, sent int64) {
	a.seats.reclaims = nil
	for _, entry := range entries {
		a.seats.reclaims = append(a.seats.reclaims, reclaim{entry.Tag, sent - entry.Seconds*second})
	}
}

// obeyReclaims gives up the seats that the server has reclaimed, unless this process has worked since they were reported.
func (a *Agent) obeyReclaims() {
	a.mu.Lock()
	defer a.mu.Unlock()
	since := a.ownClaim().IdleSince
	for _, one := range a.seats.reclaims {
		count := least(a.claim.Licenses[one.Tag], a.validSeats()[one.Tag])
		if count > 0 && since != 0 && since <= one.IdleSince {
			delete(a.freed, one.Tag)
			a.surrender(counts{one.Tag: count})
		}
	}
}

// surrender stops using and wanting these seats. The next correction releases them.
func (a *Agent) surrender(seats counts) {
	kept := a.claim.Licenses.filter(func(tag string) bool { return !seats.has(tag) })
	a.claim = claim{Kind: claimRequested, Licenses: kept, reclaimed: a.claim.reclaimed.union(seats)}
	a.claimsMayDiffer = true
	a.describe()
}

// hideReclaimed makes a process stop using a reclaimed seat before the product releases it.
func (a *Agent) hideReclaimed(status *Status) {
	if len(a.claim.reclaimed) == 0 {
		return
	}
	const detail = "The seat was idle, and was released for somebody who was waiting."
	var denials []Refusal
	for _, denial := range status.Refused {
		if !a.claim.reclaimed.has(denial.Tag) {
			denials = append(denials, denial)
		}
	}
	status.Refused = denials
	for _, tag := range a.claim.reclaimed.sortedTags() {
		delete(status.Licenses, tag)
		denial := Refusal{Tag: tag, Code: CodeSeatReclaimed, Detail: detail, Count: a.claim.reclaimed[tag]}
		if a.freed.has(tag) {
			denial.Code, denial.Detail = codeSeatFreed, "An administrator has freed the seat."
		}
		status.Refused = append(status.Refused, denial)
	}
}
