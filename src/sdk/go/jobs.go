package licraft

// The registration of a job carries its request for licenses, which saves a round trip and a commit.

import (
	"context"
	"errors"
	"fmt"
)

// carriedNumber is the number under which the server executes a request that a registration carries.
const carriedNumber = 1

// prepareRegistration makes a job register with its next request. The run of a registered product needs no token.
func (a *Agent) prepareRegistration(ctx context.Context, token string) error {
	return a.exclusively(ctx, func() error {
		r := &request{Type: "register", Token: token}
		if a.parent != nil {
			r = &request{Type: "register", isRunOf: true}
		}
		if err := r.validate(); err != nil || a.state.Instance != "" || a.state.Registering != nil {
			return err
		}
		if !r.isRunOf {
			a.restoreCA()
		}
		a.state.Registering, a.jobToken = r, r.Token
		return nil
	})
}

// goesWithRegistration tells whether r can be open together with the open registration.
func (a *Agent) goesWithRegistration(r *request) bool {
	return a.config.Ephemeral && a.state.Registering != nil && r != nil && r.Type == "authorize" && r.BorrowDays == nil
}

// carrying returns what an attempt sends for r: a registration with the open request for licenses, or r itself.
func (a *Agent) carrying(r *request) *request {
	open := a.state.Open
	if r.Type != "register" || !a.goesWithRegistration(open) || len(open.Licenses) == 0 {
		return r
	}
	// A server that has lost data grants only the seats that a request lists as held, and a registration lists none.
	if len(a.validSeats()) > 0 {
		return r
	}
	r.hasCarried = true
	attempt := *r
	attempt.carried = open
	return &attempt
}

// mayHaveUnknownSeats tells whether a registration without a response may have got seats or a queue position.
func (a *Agent) mayHaveUnknownSeats() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.state.Registering != nil && a.state.Registering.hasCarried
}

// acceptCarried closes the open request with the response inside registered. Without a valid one, it stays open.
func (a *Agent) acceptCarried(registered *answer) {
	r := registered.carried
	if r == nil || len(registered.authorized) == 0 {
		return
	}
	ans, err := a.checkCarried(registered)
	if err == nil {
		err = a.learn(ans)
	}
	if err != nil {
		a.config.Log.Printf("licraft: the licenses that came with the registration are requested again: %v", err)
		return
	}
	ans.sent = registered.sent
	a.accept(r, ans)
}

func (a *Agent) checkCarried(registered *answer) (*answer, error) {
	ans, err := a.check(registered.authorized, registered.carried, registered.Request, false)
	switch {
	case err != nil:
		return nil, fmt.Errorf("the response is not valid: %w", err)
	case ans.Type != "authorized" || ans.Instance != registered.Instance:
		return nil, errors.New("the response is no authorization of this instance")
	case ans.Number != carriedNumber || registered.Number != carriedNumber:
		return nil, errors.New("the response is for another request number")
	}
	return ans, nil
}
