package licraft

// When the calls of a checkout give up on a silent server. A deadline of the context would not do: it would also end
// the wait for a busy seat, and the request that leaves the queue.

import (
	"context"
	"time"
)

const (
	// Even the shortest time limit leaves a server this long to respond.
	shortestOutage = 2 * second
	// The last attempt gets at least this time, so that it shows more than its own timeout.
	lastAttempt = 300
	// How often a waiting caller looks at the outage.
	lookForOutageEvery = 100 * time.Millisecond
)

// timeLimit travels in the context, so it does not apply to other calls of the same agent.
type timeLimit struct {
	begins        time.Time // An earlier outage counts only from here.
	ends          time.Time
	longestOutage time.Duration
}

type timeLimitKey struct{}

// withTimeLimit gives up after total, or when no server has responded for longestOutage.
func withTimeLimit(ctx context.Context, total, longestOutage time.Duration) context.Context {
	now := time.Now()
	ends := now.Add(duration(most(0, least(total.Milliseconds(), never))))
	return context.WithValue(ctx, timeLimitKey{}, timeLimit{now, ends, longestOutage})
}

// briefly makes one short attempt if the server is known to be silent.
func briefly(ctx context.Context) context.Context {
	return context.WithValue(ctx, timeLimitKey{}, timeLimit{ends: time.Now()})
}

func timeLimitOf(ctx context.Context) (timeLimit, bool) {
	limit, isLimited := ctx.Value(timeLimitKey{}).(timeLimit)
	return limit, isLimited
}

func (l timeLimit) startOf(o *outage) time.Time {
	if o.since.Before(l.begins) {
		return l.begins
	}
	return o.since
}

// patienceLeft is the milliseconds until the time limit ends the present outage.
func (a *Agent) patienceLeft(ctx context.Context) int64 {
	limit, isLimited := timeLimitOf(ctx)
	if !isLimited || a.outage == nil {
		return never
	}
	shortest := most(shortestOutage, a.outage.shortest)
	start := limit.startOf(a.outage)
	allowed := least(limit.ends.Sub(start).Milliseconds(), limit.longestOutage.Milliseconds())
	return most(0, most(allowed, shortest)-time.Since(start).Milliseconds())
}

// timedOut returns an error if the time limit has ended an outage.
func (a *Agent) timedOut(ctx context.Context) error {
	if a.patienceLeft(ctx) > 0 {
		return nil
	}
	limit, _ := timeLimitOf(ctx)
	return a.unreachable(time.Since(limit.startOf(a.outage)))
}

// attemptLimit is how long the next attempt may take.
func (a *Agent) attemptLimit(ctx context.Context) time.Duration {
	// A limit of zero asks for a single request, which must also work on a slow line.
	if limit, isLimited := timeLimitOf(ctx); isLimited && limit.begins.Equal(limit.ends) {
		return attemptTimeout
	}
	return duration(least(most(a.patienceLeft(ctx), lastAttempt), attemptTimeout.Milliseconds()))
}

// sleepWhilePatient fails as soon as the time limit gives up. The caller does not have Agent.mu.
func (a *Agent) sleepWhilePatient(ctx context.Context, ms int64) error {
	a.mu.Lock()
	patience := a.patienceLeft(ctx)
	a.mu.Unlock()
	sleep(ctx, duration(least(ms, patience)))
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.timedOut(ctx)
}
