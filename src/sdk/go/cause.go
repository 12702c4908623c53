package licraft

import "fmt"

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

// denied is the error of a checkout for a denial of the server.
func (s *Seat) denied(denial Refusal) error {
	code := denial.Code
	if code == "queued" {
		code = "not-enough-licenses"
	}
	err := denialError(code, denial.Tag, denial.Detail, s.agent.checkoutCause(denial.Tag, denial.Cause))
	err.Signed = true
	return err
}

// notGranted is the error of a checkout for a license that does not count, although the server has not denied it.
func (s *Seat) notGranted(status Status, tag string) error {
	state := "not held"
	if license, isListed := status.Licenses[tag]; isListed && license.Stopped != "" {
		state = fmt.Sprintf("count %d: %s", license.Count, license.Stopped)
	} else if isListed {
		state = fmt.Sprintf("count %d", license.Count)
	}
	s.agent.mu.Lock()
	advice := s.agent.outageNotice()
	detail := s.agent.maintenanceDenial(tag)
	s.agent.mu.Unlock()
	if advice == "" {
		advice = "Ask your license administrator."
	}
	if detail == "" {
		detail = fmt.Sprintf("The license for %s cannot be used (%s). %s", tag, state, advice)
	}
	return denialError(CodeNotGranted, tag, detail, s.agent.checkoutCause(tag, ""))
}

// denialError has a message for the product's user, who can neither buy nor configure licenses.
func denialError(code, tag, detail string, cause Cause) *Error {
	message := detail // For any other cause, it names the license, and what to do.
	switch cause {
	case CauseExpired:
		message = "The license for " + tag + " has expired. Ask your license administrator to renew it."
	case CauseSuspended:
		message = "The vendor has suspended the license for " + tag + ". Ask your license administrator."
	case CauseNotPurchased:
		message = "Your organization has no license for " + tag + ". Ask your license administrator."
	case CauseBusy:
		message = "Too few licenses for " + tag + " are free. Try again later, or ask your license administrator."
	}
	err := fail(code, "%s", message)
	err.Cause = cause
	return err
}
