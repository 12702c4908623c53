package licraft

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strings"
)

const maxProof = 16 << 10

// signedProofs come beside the signature of an answer, so the server could have changed them.
type signedProofs struct {
	Chain    [][]byte
	Licenses map[string]string
}

// proof is what the vendor has sold of one license.
type proof struct {
	Account, Tag    string
	Issued, Expires int64
	Policy          policy
	Terms           terms
}

type policy struct {
	OverUse          overUse `json:"over_use"`
	Attributes       map[string]string
	GraceDays        *int64 `json:"grace_days"`
	Versions         *struct{ From, Below version }
	MaintenanceUntil string `json:"maintenance_until"`
}

type overUse struct {
	limited bool
	percent int64
}

// UnmarshalJSON takes a rule that it does not know for "refuse".
func (o *overUse) UnmarshalJSON(data []byte) error {
	var rule any
	err := json.Unmarshal(data, &rule)
	members, _ := rule.(map[string]any)
	percent, _ := members["tolerate"].(float64)
	*o = overUse{limited: rule != nil && rule != "allow", percent: int64(math.Min(percent, 100*maxCount))}
	return err
}

// verifyProofs returns the proofs of these licenses by tag, if all are from the vendor with this root and for this account.
func verifyProofs(data json.RawMessage, licenses []granted, root *x509.Certificate, account string) (map[string]*proof, error) {
	if data == nil {
		return nil, nil
	}
	var signed signedProofs
	if err := json.Unmarshal(data, &signed); err != nil {
		return nil, fmt.Errorf("its proofs are malformed: %w", err)
	}
	proofs := map[string]*proof{}
	for _, l := range licenses {
		if _, ok := signed.Licenses[l.Tag]; !ok {
			continue
		}
		p, err := signed.verify(l.Tag, root, account)
		if err != nil {
			// Not wrapped: callers would take an error of this chain for one of the answer's chain.
			return nil, fmt.Errorf("the vendor's proof for %q is not genuine: %v", l.Tag, err)
		}
		proofs[l.Tag] = p
	}
	return proofs, nil
}

func (s signedProofs) verify(tag string, root *x509.Certificate, account string) (*proof, error) {
	if len(s.Licenses[tag]) > maxProof {
		return nil, errors.New("it is too long")
	}
	p := &proof{}
	e, err := openCompact(s.Licenses[tag], p)
	if err != nil {
		return nil, err
	}
	switch err := e.checkCentral("licraft-proof+jws", s.Chain, root, p.Issued); {
	case err != nil:
		return nil, err
	case p.Account != account:
		return nil, errors.New("it is for another account")
	case p.Tag != tag:
		return nil, errors.New("it is for another tag")
	}
	return p, nil
}

func openCompact(text string, payload any) (*envelope, error) {
	parts := strings.Split(text, ".")
	if len(parts) != 3 {
		return nil, errors.New("it is no compact JWS")
	}
	return jws{Protected: parts[0], Payload: parts[1], Signature: parts[2]}.open(payload)
}

// checkCentral fails unless the envelope has this typ, and its signer was the central of root when it was issued.
func (e *envelope) checkCentral(typ string, chain [][]byte, root *x509.Certificate, issued int64) error {
	switch signer, err := central(chain, root, issued); {
	case e.header.Typ != typ:
		return errors.New("it has another typ")
	case err != nil:
		return err
	case !e.signedBy(signer):
		return errSignature
	}
	return nil
}

// central returns the signer. A customer's account CA can certify any name, so the way to the root must have none.
func central(encoded [][]byte, root *x509.Certificate, at int64) (*x509.Certificate, error) {
	chain, err := parseChain(encoded)
	if err != nil {
		return nil, err
	}
	if len(chain) != 2 || accountOf(chain[1]) != "" {
		return nil, errors.New("its chain is not a signer and an issuing CA")
	}
	path, err := anchors{sha256.Sum256(root.Raw): root}.path(chain, at, x509.ExtKeyUsageAny)
	if err != nil {
		return nil, err
	}
	signer := path[0]
	if len(path) != 3 || signer.IsCA || !signsDocuments(signer) {
		return nil, errors.New("the key usage of its signer, or its place in the chain, does not allow proofs")
	}
	for _, uri := range signer.URIs {
		if uri.String() == "licraft:central" {
			return signer, nil
		}
	}
	return nil, errors.New("its signer is not the vendor's central")
}
