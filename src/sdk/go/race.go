package licraft

// Sends one attempt to the addresses of the server, as proto/product.md describes under "Racing the addresses".

import (
	"context"
	"errors"
	"net/http"
	"time"
)

const (
	// After this time without a connection or a response, the next address is tried too (RFC 8305, section 5).
	headStart = 250 * time.Millisecond
	// The limit of the head start for a server that has been slow.
	longestHeadStart = time.Second
)

// weight ranks the outcomes of a race. The greatest counts.
type weight int

const (
	weightMismatch weight = iota
	weightUnreachable
	weightStandby
	weightDecisive // The agent must act on it, unless an earlier request may still succeed.
	weightSuccess
)

// outcome is the result of one address.
type outcome struct {
	server *server
	reply  reply // Empty without a response.
	err    error // Nil for a signed response.
	weight weight
	sent   time.Time // When the request was sent, or else when the address failed.
	took   time.Duration
	line   *line // The connection, if it can take another request.
}

// runner is one try of one address. Only the goroutine of the race changes it.
type runner struct {
	server   *server
	isRepeat bool      // The address has failed before in this race, so it does not keep the race going.
	begins   time.Time // Before the start, the earliest time for it.

	line          *line     // Nil until the connection is open.
	sent          time.Time // Zero until the request is sent.
	headStartEnds time.Time // Until then, no other runner starts.
}

func (r *runner) isReady() bool { return r.line != nil && r.sent.IsZero() }
func (r *runner) hasSent() bool { return !r.sent.IsZero() }

// step is the result of a goroutine, which has either opened a connection or sent the request.
type step struct {
	runner *runner
	line   *line
	reply  reply
	err    error
}

// race is one attempt. All addresses get the same bytes, so that the server counts the request once.
type race struct {
	body         []byte
	held         time.Duration // For how long the server may hold the request on purpose.
	responseTime time.Duration // That of the last attempt.
	knownURLs    []string
	kept         *line // From the last attempt, or nil.
	connect      func(context.Context, *server) (*line, error)

	waiting  []*runner
	running  []*runner
	outcomes []outcome // One for each address that has finished.
	steps    chan step
}

// run returns the outcome that counts, and the outcomes of the other addresses. When it returns, its goroutines have
// ended, and only the connection of the winner can be open.
func (c *race) run(ctx context.Context, entrants []*server) (winner outcome, losers []outcome) {
	ctx, cancel := context.WithCancel(ctx)
	c.steps = make(chan step)
	for _, s := range entrants {
		c.waiting = append(c.waiting, &runner{server: s})
	}
	// Even a race without time has an outcome.
	c.startNext(ctx)
	for !c.isOver(ctx) {
		c.advance(ctx)
	}
	cancel()
	c.stopRunners()
	return c.ranking()
}

// advance sends a request, starts a runner, or takes the next step of a runner, whichever comes first.
func (c *race) advance(ctx context.Context) {
	if ready := c.nextSender(); ready != nil {
		if c.waitUntil(ctx, c.headStartsEnd((*runner).hasSent)) {
			c.send(ctx, ready)
		}
	} else if c.mayStart(ctx) {
		due := later(c.waiting[0].begins, c.headStartsEnd(func(*runner) bool { return true }))
		if c.waitUntil(ctx, due) && !hasEnded(ctx) {
			c.startNext(ctx)
		}
	} else if len(c.running) > 0 {
		c.take(ctx, <-c.steps)
	}
}

// waitUntil returns false if a step has come first, and may have changed the plan.
func (c *race) waitUntil(ctx context.Context, due time.Time) bool {
	timer := time.NewTimer(time.Until(due))
	defer timer.Stop()
	select {
	case done := <-c.steps:
		c.take(ctx, done)
		return false
	case <-timer.C:
	case <-ctx.Done():
	}
	return true
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func (c *race) headStartsEnd(counts func(*runner) bool) (end time.Time) {
	for _, r := range c.running {
		if counts(r) {
			end = later(end, r.headStartEnds)
		}
	}
	return end
}

// nextSender is the first runner that has a connection and still needs to send, or nil.
func (c *race) nextSender() *runner {
	for _, r := range c.running {
		if r.isReady() && !c.isDecided() {
			return r
		}
	}
	return nil
}

func (c *race) mayStart(ctx context.Context) bool {
	hasFirstTries := hasFirstTry(c.waiting) || hasFirstTry(c.running)
	return len(c.waiting) > 0 && hasFirstTries && !hasEnded(ctx) && !c.isDecided()
}

func hasFirstTry(runners []*runner) bool {
	for _, r := range runners {
		if !r.isRepeat {
			return true
		}
	}
	return false
}

func (c *race) isDecided() bool {
	for _, o := range c.outcomes {
		if o.weight >= weightDecisive {
			return true
		}
	}
	return false
}

func (c *race) isOver(ctx context.Context) bool {
	for _, o := range c.outcomes {
		// A node may reject a request because it has got it twice. Then the first copy has the true response.
		if o.weight == weightSuccess || o.weight == weightDecisive && !c.hasRequestBefore(o.sent) {
			return true
		}
	}
	return len(c.running) == 0 && !c.mayStart(ctx)
}

func (c *race) hasRequestBefore(moment time.Time) bool {
	for _, r := range c.running {
		if r.hasSent() && r.sent.Before(moment) {
			return true
		}
	}
	return false
}

func (c *race) startNext(ctx context.Context) {
	r := c.waiting[0]
	c.waiting = c.waiting[1:]
	c.running = append(c.running, r)
	r.begins = time.Now()
	if c.kept != nil && c.kept.server == r.server {
		r.line = c.kept
		c.kept = nil
		return
	}
	c.open(ctx, r)
}

func (c *race) open(ctx context.Context, r *runner) {
	r.headStartEnds = time.Now().Add(headStart)
	go func() {
		opened, err := c.connect(ctx, r.server)
		c.steps <- step{runner: r, line: opened, err: err}
	}()
}

func (c *race) send(ctx context.Context, r *runner) {
	// Another address may lead to the same node, and a slow server must not get each request twice.
	patience := least(most(2*c.responseTime.Milliseconds(), headStart.Milliseconds()), longestHeadStart.Milliseconds())
	r.sent = time.Now()
	r.headStartEnds = r.sent.Add(c.held + duration(patience) + 2*r.line.link.roundTrip)
	go func(l *line) {
		response, err := l.post(ctx, c.body)
		c.steps <- step{runner: r, reply: response, err: err}
	}(r.line)
}

// take moves a runner on after its step.
func (c *race) take(ctx context.Context, done step) {
	r := done.runner
	if done.line != nil {
		r.line = done.line
		return
	}
	if errors.Is(done.err, errLineClosed) {
		r.line.close()
		r.line = nil
		r.sent = time.Time{}
		c.open(ctx, r)
		return
	}
	result := c.judge(done)
	// The address may have moved away from a node that does not serve.
	if result.weight >= weightDecisive && done.err == nil && done.reply.status < 500 {
		result.line = r.line
	} else {
		r.line.close()
	}
	c.remove(r)
	c.note(result)
	// A standby, or a node that is restarting, may serve before a silent address is given up.
	if result.weight == weightStandby || result.weight == weightUnreachable {
		c.waiting = append(c.waiting, &runner{server: r.server, isRepeat: true, begins: r.begins.Add(headStart)})
	}
}

func (c *race) judge(done step) outcome {
	r := done.runner
	if done.err != nil {
		failure := outcome{server: r.server, err: done.err, weight: weightUnreachable, sent: time.Now()}
		if details(done.err).Code == CodeUntrusted {
			failure.weight = weightMismatch
		}
		if errors.Is(done.err, errDates) {
			failure.weight = weightDecisive
		}
		return failure
	}
	result := outcome{server: r.server, reply: done.reply, err: done.reply.failure(), sent: r.sent, took: time.Since(r.sent)}
	switch problem := done.reply.problem; {
	case done.reply.status == http.StatusOK:
		result.weight = weightSuccess
	case problem != nil && isElsewhere(problem.Code) && containsAll(c.knownURLs, urlsOf(problem.Addresses)):
		result.weight = weightStandby
	default:
		result.weight = weightDecisive
	}
	return result
}

func (c *race) remove(finished *runner) {
	for i, r := range c.running {
		if r == finished {
			c.running = append(c.running[:i], c.running[i+1:]...)
			return
		}
	}
}

func (c *race) note(result outcome) {
	for i, earlier := range c.outcomes {
		if earlier.server == result.server {
			// A standby that restarts to take over has still shown that the service is near.
			if result.weight >= earlier.weight {
				c.outcomes[i] = result
			}
			return
		}
	}
	c.outcomes = append(c.outcomes, result)
}

// stopRunners waits for the goroutines, whose context must have ended.
func (c *race) stopRunners() {
	for _, r := range c.running {
		if !r.isReady() {
			done := <-c.steps
			done.line.close()
		}
	}
	for _, r := range c.running {
		r.line.close()
	}
	c.kept.close()
}

func (c *race) ranking() (winner outcome, losers []outcome) {
	winner = c.outcomes[0]
	for _, o := range c.outcomes {
		// The earliest request of its weight, because a later one may have been rejected as its repeat.
		if o.weight > winner.weight || o.weight == winner.weight && o.sent.Before(winner.sent) {
			winner = o
		}
	}
	for _, o := range c.outcomes {
		if o.server != winner.server {
			o.line.close()
			losers = append(losers, o)
		}
	}
	return winner, losers
}
