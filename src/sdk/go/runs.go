package licraft

// Licenses that are counted by run. A checkout that needs one registers as a job, even with a token that is not for
// jobs. ../processes.md has the rules, and placement.go chooses where a checkout keeps its state.

import "crypto/ed25519"

// role is what an agent is for, beside its Config. It is empty for one from Open, and is never stored.
type role struct {
	isCheckout  bool
	runLicenses counts // Those of the checkout.
	isRun       bool   // It is a job only because its licenses may be counted by run.
	isAlone     bool   // No other run uses the state.
	parent      *state // Of the registered product whose key entitles a run to register, or nil.
}

// isBatchJob tells whether it has a token for jobs, and so runs unattended. A run can be a desktop's first start.
func (a *Agent) isBatchJob() bool { return a.config.Ephemeral && !a.isRun }

// takeFromParent gives a new run the server, the trust and the time of its product.
func (a *Agent) takeFromParent() {
	s, product := &a.state, a.parent
	s.trust = product.trust
	s.Wall = product.Wall
	s.Offset = product.Offset
	s.LearnedCA = product.LearnedCA
	s.Addresses = product.Addresses
}

// keyProof shows that the owner of key has made this certificate request.
func keyProof(key ed25519.PrivateKey, csr []byte) object {
	return object{"jwk": jwk(key), "signature": base64url.EncodeToString(ed25519.Sign(key, csr))}
}

// registersAsRunOf tells whether the key of the product replaces the token.
func (a *Agent) registersAsRunOf() bool { return a.parent != nil && a.jobToken == "" }

// addRunLicenses names what the checkout needs and does not inherit, whatever this request asks for.
func (a *Agent) addRunLicenses(p object) {
	if tags := a.notInherited(a.runLicenses).sortedTags(); len(tags) > 0 {
		p["run_licenses"] = tags
	}
}

// learnRunTags takes the field by_run of the response to a request for these licenses.
func (s *state) learnRunTags(requested counts, byRun []string) {
	var others []string
	for _, tag := range s.RunTags {
		if !requested.has(tag) {
			others = append(others, tag)
		}
	}
	s.RunTags = union(others, byRun)
}

// countsRuns tells whether the server has said that a license which the checkout must request is counted by run.
func (a *Agent) countsRuns() bool {
	return containsAny(a.state.RunTags, a.notInherited(a.runLicenses).sortedTags())
}

// mustBecomeRun tells whether the checkout must leave the state that it shares with other processes.
func (a *Agent) mustBecomeRun() bool { return !a.config.Ephemeral && !a.isAlone && a.countsRuns() }

// isBorrowing tells whether a request to borrow has no response yet.
func (s *state) isBorrowing() bool { return s.Open != nil && s.Open.BorrowDays != nil }
