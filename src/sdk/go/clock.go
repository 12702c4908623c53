package licraft

import (
	"context"
	"hash/maphash"
	"time"
)

// Durations in milliseconds, as in the protocol.
const (
	second int64 = 1000
	minute       = 60 * second
	hour         = 60 * minute
	day          = 24 * hour
	never        = 36500 * day
)

// Clock reads the wall clock and the time since boot. Nobody can set the second one, and it runs on in sleep.
type Clock func() (wall time.Time, uptime time.Duration, err error)

// SystemClock reads the clocks of the operating system.
func SystemClock() (time.Time, time.Duration, error) {
	uptime, err := sinceBoot()
	return time.Now(), uptime, err
}

// SystemBoot differs between hosts, and after each start of the machine. It is 0 if the system does not tell.
func SystemBoot() uint64 {
	number, err := bootNumber(bootID())
	if err != nil {
		return 0
	}
	return number
}

// tick reads both clocks. It returns the wall clock plus the offset.
func (a *Agent) tick() int64 {
	s := &a.state
	wall, uptime, err := a.config.Clock()
	if err != nil {
		a.config.Log.Printf("licraft: all seats end, because the clock has failed: %v; check Config.Clock", err)
		a.seats = seats{}
		return s.Wall + s.Offset
	}
	// The two clocks are not read at the same moment, so a small difference means nothing.
	expected := s.Wall + most(0, uptime.Milliseconds()-a.uptime)
	if setBack := expected - wall.UnixMilli(); setBack > 100 {
		s.Offset += setBack
		a.storeAt = 0
	}
	s.Wall, a.uptime = wall.UnixMilli(), uptime.Milliseconds()
	return s.Wall + s.Offset
}

// now is the time against which all dates are checked.
func (a *Agent) now() int64 { return most(a.tick(), a.state.Newest) }

// passedAnEnd tells if something has ended since the last write. A clock that is set back must not undo that.
func (a *Agent) passedAnEnd() bool {
	s, now := &a.state, a.tick()
	ends := []int64{s.Grant.Expires, s.Grant.EnforceFrom, s.UseUntil}
	for _, l := range s.Grant.Licenses {
		v := a.judge(l, most(now, s.Newest))
		ends = append(ends, l.BorrowedUntil, v.validUntil, v.enforceFrom)
	}
	for _, end := range ends {
		if a.storedTime < end && end <= now {
			return true
		}
	}
	return false
}

// setTime changes the offset. The age of exported requests stays the same.
func (a *Agent) setTime(now int64) {
	step := now - a.tick()
	a.state.Offset += step
	for i := range a.state.Files {
		a.state.Files[i].Written += step
	}
}

// forgetFutureTime lets a checkout accept the right certificates of a server whose clock was far ahead. A checkout has
// no operator who could call ResetTime. The offset stays, so no license lasts longer until a server responds.
func (a *Agent) forgetFutureTime() {
	if a.isCheckout && a.state.Newest > a.state.Wall+day {
		a.state.Newest = 0
	}
}

// ResetTime is for the operator, after the clock of the server was far ahead. The agent forgets the
// newest time and the offset. Licenses with an end need a new answer, because this could make them longer.
func (a *Agent) ResetTime(ctx context.Context) error {
	return a.call(ctx, func() error {
		a.setTime(a.state.Wall)
		a.stopUsing(nil)
		for i, l := range a.state.Grant.Licenses {
			if a.judge(l, a.now()).validUntil != forever {
				a.state.Grant.Licenses[i].Count = 0
			}
		}
		a.state.Newest, a.state.Files, a.state.AskAgain = 0, nil, len(a.state.Wanted.Licenses) > 0
		return a.store()
	})
}

// upTo returns a random number from 0 to n. It differs between processes, but is not for secrets.
func upTo(n int64) int64 { return int64(new(maphash.Hash).Sum64() % uint64(most(n, 0)+1)) }

func duration(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond }

func least(a, b int64) int64 {
	if a < b {
		return a
	}
	return b
}

func most(a, b int64) int64 { return -least(-a, -b) }
