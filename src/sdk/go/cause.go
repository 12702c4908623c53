package licraft

// Cause tells why a product gets too few licenses. It refines the code of a denial. It is empty if the code says it
// all, or if the server is older than release 0.6.0. Later versions can add values.
type Cause string

// The causes of a denial.
const (
	CauseExpired      Cause = "expired"       // The term has ended or was cancelled.
	CauseSuspended    Cause = "suspended"     // The vendor has suspended the license.
	CauseNotPurchased Cause = "not-purchased" // The account never had a term of the license.
	CauseBusy         Cause = "busy"          // It is purchased, but all are in use, reserved, held back or awaited.
	CauseOther        Cause = "other"         // Any other cause, including those that this agent does not know.
)

// knownCause reads the cause that the server has sent with a code. It sends none if the code has only one.
func knownCause(code string, sent Cause) Cause {
	switch code {
	case "license-unknown":
		return CauseNotPurchased
	case "queued":
		return CauseBusy
	}
	switch sent {
	case "", CauseExpired, CauseSuspended, CauseNotPurchased, CauseBusy:
		return sent
	}
	return CauseOther
}

// withKnownCauses returns a copy of the denials as the Status shows them.
func withKnownCauses(denials []Refusal) (shown []Refusal) {
	for _, denial := range denials {
		denial.Cause = knownCause(denial.Code, denial.Cause)
		shown = append(shown, denial)
	}
	return shown
}

// checkoutCause is why a checkout lacks a license: the cause of the denial, or the end that the agent itself enforces.
func (a *Agent) checkoutCause(tag string, ofDenial Cause) Cause {
	// A suspension ends the terms in the proof, so only the server can tell the two apart.
	if ofDenial == CauseSuspended {
		return ofDenial
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, l := range a.state.Grant.Licenses {
		if l.Tag == tag && a.judge(l, a.now()).stopped == ReasonExpired {
			return CauseExpired
		}
	}
	return ofDenial
}
