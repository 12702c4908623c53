package licraft

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
)

// signedAnswer is the last "authorized" answer as it came. Its signer can be older than that of the newest answer.
type signedAnswer struct {
	Body       json.RawMessage
	Chain      [][]byte
	CameBackAs string // The instance that the product has become since, at a restored server.
}

// recheck runs after each read, because anybody who can write the state file could have changed it.
func (a *Agent) recheck() {
	s := &a.state
	var err error
	_, isOwnRoot := a.root[sha256.Sum256(s.Root)]
	a.seen.hasForeignRoot = !isOwnRoot && len(a.root) > 0 && s.Root != nil
	if a.seen.hasForeignRoot {
		s.Root, err = nil, errors.New("it is from another vendor root")
	} else if s.Signed != nil {
		s.proofs, err = s.verifyGrant(a.root)
	}
	if err != nil {
		a.config.Log.Printf("licraft: the stored authorization does not count: %v; the next answer of the server replaces it", err)
		s.Grant, s.Signed, s.Owner.ExportControlled = grant{}, nil, false
		s.AskAgain = s.Instance != ""
		s.dropForeignChain(a.root)
	}
}

// requestMissingProofs runs at a start, because the server may have them by now.
func (a *Agent) requestMissingProofs() {
	for _, l := range a.state.Grant.Licenses {
		if a.judge(l, a.now()).stopped == ReasonNotProven {
			a.state.AskAgain = a.state.Instance != ""
		}
	}
}

// dropForeignChain makes the server send its chain again, if no answer could be verified with the kept one.
func (t *trust) dropForeignChain(root anchors) {
	if len(t.Chain) == 0 {
		return
	}
	if _, err := t.signerPath(t.Chain, root, t.Newest); err != nil && !errors.Is(err, errDates) {
		t.Chain = nil
	}
}

// verifyGrant returns the proofs of the stored answer, if the state claims no more than that answer says.
func (s *state) verifyGrant(root anchors) (map[string]*proof, error) {
	// Without the newest time: an answer outlives the certificate of its signer.
	ans, err := trust{Root: s.Root, Chain: s.Signed.Chain}.authenticate(s.Signed.Body, root)
	switch {
	case err != nil:
		return nil, err
	case ans.Type != "authorized" || s.Instance == "" || s.Instance != ans.Instance && s.Instance != s.Signed.CameBackAs:
		return nil, errors.New("it is not for this instance")
	case ans.from.AccountURI != s.AccountURI:
		return nil, errors.New("it comes from another account")
	case !s.Grant.within(ans.grant) || s.Compliance != ans.compliance():
		return nil, errors.New("it is not what the server has signed")
	}
	s.Owner.ExportControlled = s.Owner.ExportControlled && ans.ExportControlled
	s.seatKey, err = base64url.DecodeString(ans.SeatKey)
	return ans.proofs, err
}

// within tells if g is the signed grant, apart from counts that were given back.
func (g grant) within(signed grant) bool {
	if len(g.Licenses) != len(signed.Licenses) {
		return false
	}
	for i, l := range signed.Licenses {
		if l.Count = least(l.Count, g.Licenses[i].Count); !reflect.DeepEqual(l, g.Licenses[i]) {
			return false
		}
	}
	return g.Expires == signed.Expires && g.NextContact == signed.NextContact && g.EnforceFrom == signed.EnforceFrom
}

func (ans *answer) compliance() State { return State(fmt.Sprint(ans.Status)) }
