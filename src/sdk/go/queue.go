package licraft

// The position of the product in the queue for seats. It waits while any of its processes does.

// pauseInQueue limits the pauses of a waiter after failures. A place lasts at least 30 seconds.
const pauseInQueue = 2500

// queue is not part of the state: a product that starts again has no place.
type queue struct {
	Waits  bool
	Place  int64
	LookAt int64 // An uptime.
}

// setQueue joins or leaves the queue with the new request r.
func (a *Agent) setQueue(r *request) {
	switch {
	case r.Waits:
		a.queue.Waits = true
	case r.Type != "renew-id":
		a.queue = queue{}
	}
}

func (a *Agent) queueDue() int64 {
	if !a.queue.Waits {
		return never
	}
	return least(a.queue.LookAt, a.waitsUntil()) - a.uptime
}

// forgotPlace tells whether an earlier process has ended while it waited.
func (a *Agent) forgotPlace() bool {
	for _, refused := range a.state.Grant.Refused {
		if refused.Code == "queued" {
			return !a.queue.Waits
		}
	}
	return false
}

// leaveQueue ends the wait at the last limit. The next request tells the server.
func (a *Agent) leaveQueue() {
	a.endWait(nil)
	a.queue = queue{}
	a.state.AskAgain = a.state.Instance != ""
}

// placed takes the place in a signed answer.
func (a *Agent) placed(ans *answer) {
	switch {
	case !a.queue.Waits:
		a.state.AskAgain = a.state.AskAgain || ans.Place != 0
	case ans.Place == 0:
		a.queue = queue{}
		a.endWait(nil)
	case len(ans.seatKey) == 0:
		a.queue.Place, a.queue.LookAt = ans.Place, a.uptime+second
	default:
		a.queue.Place, a.queue.LookAt = ans.Place, a.uptime
	}
}

// stillWaits takes the place in the answer to a renewal. Without one, the turn has come, which needs a signed request.
func (a *Agent) stillWaits(place, pause int64) {
	if a.tick(); a.queue.Waits && place == 0 {
		a.seats.key = nil
	} else if a.queue.Waits {
		a.queue.Place, a.queue.LookAt = place, a.uptime+pause
	}
}
