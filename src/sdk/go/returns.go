package licraft

// What a process gives back when it stops.

import "context"

// ReturnSeats gives back the seats that no other process needs, because this one stops.
// After the next start, Run takes the seats of the last process again.
func (a *Agent) ReturnSeats(ctx context.Context) error {
	kept := func() counts {
		if a.claim.Kind == claimImplicit {
			return a.withoutSeats()
		}
		return a.claim.Licenses.filter(a.withoutSeats().has)
	}
	return a.perform(ctx, operation{
		asReader: leaveSeatsToOthers,
		locally: func() bool {
			if hasNoSeats := a.shortestLease() == never && a.state.Open == nil && !a.queue.Waits; hasNoSeats {
				a.claim = claim{Kind: claimReturned, Licenses: kept()}
				return true
			}
			return a.othersGoOn() && a.returnLocally(kept())
		},
		work: func() error {
			if a.othersGoOn() {
				return a.returnExcept(ctx, kept())
			}
			a.claim = claim{Kind: claimReturned, Licenses: kept()}
			r := a.authorize(a.withoutSeats(), nil)
			r.Returns = true
			return a.carryOut(ctx, r)
		},
	})
}

// returnAll gives back all that is neither borrowed nor needed by another process. The next start does not take it again.
func (a *Agent) returnAll(ctx context.Context) error {
	return a.perform(ctx, operation{
		asReader: leaveSeatsToOthers,
		locally:  func() bool { return (a.othersGoOn() || a.state.Open == nil) && a.returnLocally(nil) },
		work:     func() error { return a.returnExcept(ctx, nil) },
	})
}

// leaveSeatsToOthers is the result of a return in a process that only reads: the one that renews still needs the seats.
func leaveSeatsToOthers(error) error { return nil }

func (a *Agent) returnLocally(kept counts) bool {
	isUnchanged := a.totalAfterReturn(kept).equals(a.wanted()) && !a.isWaiting()
	if isUnchanged {
		a.claim = claim{Kind: claimReturned, Licenses: kept}
	}
	return isUnchanged
}

func (a *Agent) returnExcept(ctx context.Context, kept counts) error {
	total := a.totalAfterReturn(kept)
	a.claim = claim{Kind: claimReturned, Licenses: kept}
	return a.carryOut(ctx, a.authorize(total, nil))
}

func (a *Agent) withoutSeats() counts {
	lasting := counts{}
	for _, l := range a.state.Grant.Licenses {
		if l.LeaseSeconds == 0 && l.Count > 0 {
			lasting[l.Tag] = l.Count
		}
	}
	return lasting
}
