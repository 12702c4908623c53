package licraft

// A checkout that starts while another one of its goroutine holds seats of a run is part of that run, and uses them.

import (
	"bytes"
	"runtime"
	"strings"
	"sync"
)

// offers has the checkouts that offer their seats, by the goroutine that has started them, outermost first.
// Lock it after Agent.mu.
var offers = struct {
	sync.Mutex
	byGoroutine map[string][]*Agent
}{byGoroutine: map[string][]*Agent{}}

// goroutineID reads "goroutine 7 [running]:", because Go tells the ID in no other way. IDs are never reused.
func goroutineID() string {
	var trace [64]byte
	id, _, _ := strings.Cut(strings.TrimPrefix(string(trace[:runtime.Stack(trace[:], false)]), "goroutine "), " ")
	return id
}

// enclosingCheckouts are those around a checkout that this goroutine starts now.
func enclosingCheckouts() (sources []seatFile) {
	offers.Lock()
	defer offers.Unlock()
	for _, outer := range offers.byGoroutine[goroutineID()] {
		sources = append(sources, seatFile{checkout: outer})
	}
	return sources
}

// offerSeats lets nested checkouts use the seats, if this is a run. Otherwise they share its directory, or are other jobs.
func (a *Agent) offerSeats(goroutine string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.countsRuns() {
		return
	}
	a.offersTo = goroutine
	offers.Lock()
	defer offers.Unlock()
	offers.byGoroutine[a.offersTo] = append(offers.byGoroutine[a.offersTo], a)
}

func (a *Agent) withdrawOffer() {
	a.mu.Lock()
	defer a.mu.Unlock()
	offers.Lock()
	defer offers.Unlock()
	var others []*Agent
	for _, other := range offers.byGoroutine[a.offersTo] {
		if other != a {
			others = append(others, other)
		}
	}
	if offers.byGoroutine[a.offersTo] = others; len(others) == 0 {
		delete(offers.byGoroutine, a.offersTo)
	}
	a.offersTo = ""
}

// offeredSeats are the leased and borrowed seats at this moment, or nil. The caller has the lock of a younger agent, so
// no two agents wait for each other.
func (a *Agent) offeredSeats() (job *jobSeats, isOffering bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	isOffering = a.offersTo != "" && !a.closed
	signed := a.state.Signed
	if !isOffering || signed == nil {
		return nil, isOffering
	}
	job = &jobSeats{Answer: signed.Body, Chain: signed.Chain, Time: a.now(), isLive: true}
	job.Identity = &jobIdentity{User: a.user(), Label: a.label}
	if token := a.tokenOrDefault(a.jobToken); token != "" {
		job.Identity.Tokens = []string{seatsTokenHash(token)}
	}
	for tag, count := range a.validSeats().union(a.borrowed()) {
		if !a.claim.reclaimed.has(tag) {
			job.Seats = append(job.Seats, heldSeats{tag, count})
		}
	}
	return job, true
}

// inheritFromCheckout verifies each response once. One that fails is another vendor's, which is no failure.
func (a *Agent) inheritFromCheckout(source *seatFile) {
	job, isOffering := source.checkout.offeredSeats()
	if job == nil {
		*source = seatFile{checkout: source.checkout, isOuter: isOffering}
		return
	}
	a.tick()
	job.LeaseStart = a.uptime
	current := seatFile{checkout: source.checkout, isOuter: true, content: job.Answer, root: a.state.Root}
	isUnchanged := bytes.Equal(current.content, source.content) && bytes.Equal(current.root, source.root)
	if isUnchanged && source.seats != nil {
		job.response = source.seats.response
		current.seats = job
	} else if !isUnchanged && a.authenticateSeats(job) == nil {
		current.seats = job
	}
	*source = current
}
