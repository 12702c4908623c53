package licraft

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
)

// seats is not part of the state. An agent that starts alone has no seat until it has a new answer.
type seats struct {
	leases  map[string]lease
	start   int64 // The uptime at which the answered attempt was sent.
	key     []byte
	counter int64

	reclaims []reclaim // From the last renewal of any process.

	abandoned bool // The leases are from before that start. Only processes that only read still use them.
}

type lease struct{ Count, End int64 }

func (a *Agent) startLeases(sent int64) {
	a.seats.start, a.seats.leases = sent, map[string]lease{}
	for _, l := range a.state.Grant.Licenses {
		a.seats.leases[l.Tag] = lease{l.Count, sent + l.LeaseSeconds*second}
	}
}

func (a *Agent) validSeats() counts {
	return a.heldIf(func(l granted) bool { return l.LeaseSeconds != 0 })
}

// shortestLease is never if the product has no seats.
func (a *Agent) shortestLease() int64 {
	shortest := never
	for _, l := range a.state.Grant.Licenses {
		if l.LeaseSeconds != 0 {
			shortest = least(shortest, l.LeaseSeconds*second)
		}
	}
	return shortest
}

func (a *Agent) longestPause() int64 {
	if a.queue.Waits || a.isWaiting() {
		return least(pauseInQueue, a.shortestLease()/12)
	}
	if len(a.seats.key) > 0 {
		return least(15*minute, a.shortestLease()/12)
	}
	return least(15*minute, a.shortestLease()/6)
}

func (a *Agent) canRenewSeats() bool {
	a.tick()
	return len(a.seats.key) > 0 && a.uptime < a.seats.start+a.shortestLease()
}

// renewSeats falls back on authorize if the short way is closed.
func (a *Agent) renewSeats(ctx context.Context) error {
	renewed := false
	err := a.round(ctx, func(ctx context.Context) error {
		if !a.canRenewSeats() {
			return nil
		}
		err := a.attemptRenewal(ctx)
		if errors.Is(err, errDates) {
			if err := a.askTime(ctx, "", a.state.Key); err != nil {
				return err
			}
			err = a.attemptRenewal(ctx)
		}
		if status := details(err).status; status != 0 && status < 500 {
			a.seats.key = nil
			return a.pause(ctx, 0)
		}
		renewed = err == nil && len(a.seats.key) > 0
		return err
	})
	if err != nil || renewed {
		return err
	}
	return a.askAgain(ctx)
}

func (a *Agent) attemptRenewal(ctx context.Context) error {
	key, sent := a.seats.key, a.uptime
	sign := func(data []byte) []byte {
		mac := hmac.New(sha256.New, key)
		mac.Write(data)
		return mac.Sum(nil)
	}
	a.seats.counter++
	header := object{"alg": "HS256", "typ": "licraft-renewal+jws", "kid": a.state.Instance}
	payload := object{"type": "renew-seats", "counter": a.seats.counter, "addresses": true}
	if a.queue.Waits {
		payload["wait"] = true
	}
	if idle := a.idleSeats(); len(idle) > 0 {
		payload["idle"] = idle
	}
	body, hash, err := seal(header, payload, sign)
	if err != nil {
		return err
	}
	renewal := posting{body: body}
	if a.queue.Waits {
		renewal.held = heldPoll
	}
	if body, err = a.post(ctx, renewal); err != nil {
		return err
	}
	var ans struct {
		Type, Request string
		Place         int64
		Pause         int64 `json:"pause_ms"`
		Reclaim       []idleSeats
		whereabouts
	}
	switch e, err := decode(body, &ans); {
	case err != nil:
		return fmt.Errorf("the answer is not valid: %w", err)
	case len(key) == 0 || e.header.Alg != "HS256" || !hmac.Equal(e.signature, sign(e.signed)):
		return errors.New("the answer has a wrong MAC")
	case e.header.Typ != "licraft-renewed+jws" || ans.Type != "seats-renewed" || ans.Request != hash:
		return errors.New("the answer is for another request")
	case a.passesOver(ans.whereabouts):
		return errOldData
	}
	a.outage = nil
	a.startLeases(sent)
	a.noteReclaims(ans.Reclaim, sent)
	a.stillWaits(ans.Place, ans.Pause)
	if a.learnAddresses(ans.whereabouts) {
		a.save()
	}
	return nil
}
