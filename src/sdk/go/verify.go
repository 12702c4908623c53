package licraft

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"strings"
	"time"
)

var (
	errDates     = errors.New("the dates of a certificate are not valid")
	errAuthority = errors.New("the chain is not trusted")
	errSignature = errors.New("its signature or its alg does not fit the key of the signer")
)

// anchors are trusted certificates by fingerprint. The value is nil if only the fingerprint is known.
type anchors map[fingerprint]*x509.Certificate

func parseAnchors(text string) (anchors, error) {
	found := anchors{}
	all, err := pemCertificates(text)
	if err != nil {
		return nil, err
	}
	for _, der := range all {
		certificate, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, err
		}
		found[sha256.Sum256(der)] = certificate
	}
	if len(found) > 0 || text == "" {
		return found, nil
	}
	for _, part := range strings.Split(text, ",") {
		var sum fingerprint
		if sum.UnmarshalText([]byte(part)) != nil {
			return nil, errors.New("it is neither PEM nor fingerprints of 64 hexadecimal digits")
		}
		found[sum] = nil
	}
	return found, nil
}

// path returns the verified way from the first certificate to an anchor.
func (trusted anchors) path(chain []*x509.Certificate, at int64, usage x509.ExtKeyUsage) ([]*x509.Certificate, error) {
	options := x509.VerifyOptions{
		Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool(),
		CurrentTime: time.UnixMilli(at), KeyUsages: []x509.ExtKeyUsage{usage},
	}
	for _, certificate := range trusted {
		if certificate != nil {
			options.Roots.AddCert(certificate)
		}
	}
	chain, originals := withoutURIs(chain, trusted)
	for _, certificate := range chain {
		if _, ok := trusted[sha256.Sum256(certificate.Raw)]; ok {
			options.Roots.AddCert(certificate)
		} else {
			options.Intermediates.AddCert(certificate)
		}
	}
	paths, err := chain[0].Verify(options)
	if err == nil {
		for i, certificate := range paths[0] {
			if original := originals[certificate]; original != nil {
				paths[0][i] = original
			}
		}
		return paths[0], nil
	}
	// If the chain holds at another time, only its dates are wrong.
	options.CurrentTime = time.UnixMilli(latestStart(chain))
	if _, err := chain[0].Verify(options); err != nil {
		return nil, fmt.Errorf("%w: %v", errAuthority, err)
	}
	return nil, fmt.Errorf("%w: %v", errDates, err)
}

// withoutURIs returns copies without URIs, and the original of each, unless an authority constrains URIs.
// Ours have no host. Newer versions of Go refuse that below any name constraint, although one applies only to names of
// its own form (RFC 5280, 4.2.1.10).
func withoutURIs(chain []*x509.Certificate, trusted anchors) ([]*x509.Certificate, map[*x509.Certificate]*x509.Certificate) {
	constrains := func(c *x509.Certificate) bool {
		return c != nil && len(c.PermittedURIDomains)+len(c.ExcludedURIDomains) > 0
	}
	for _, anchor := range trusted {
		if constrains(anchor) {
			return chain, nil
		}
	}
	copies, originals := make([]*x509.Certificate, len(chain)), map[*x509.Certificate]*x509.Certificate{}
	for i, original := range chain {
		if constrains(original) {
			return chain, nil
		}
		plain := *original
		plain.URIs = nil
		copies[i], originals[&plain] = &plain, original
	}
	return copies, originals
}

func latestStart(chain []*x509.Certificate) (start int64) {
	for _, certificate := range chain {
		start = most(start, certificate.NotBefore.UnixMilli())
	}
	return start
}

// trust is what the agent has learnt from verified answers.
type trust struct {
	Root       []byte
	Chain      [][]byte
	AccountURI string
	Newest     int64
}

// envelope is a decoded JWS. Nothing in it is verified.
type envelope struct {
	header struct {
		Alg, Typ, Kid string
		X5c           [][]byte
	}
	signed, signature []byte
	payload           []byte
	proofs            json.RawMessage
	authorized        json.RawMessage
}

func decode(body []byte, payload any) (*envelope, error) {
	var message jws
	if err := decodeStrictly(body, &message); err != nil {
		return nil, err
	}
	return message.open(payload)
}

func (j jws) open(payload any) (_ *envelope, err error) {
	var parts [3][]byte
	for i, text := range []string{j.Protected, j.Payload, j.Signature} {
		if parts[i], err = base64url.DecodeString(text); err != nil {
			return nil, err
		}
	}
	e := &envelope{signed: j.signedBytes(), payload: parts[1], signature: parts[2], proofs: j.Proofs, authorized: j.Authorized}
	if err := decodeStrictly(parts[0], &e.header); err != nil {
		return nil, err
	}
	return e, json.Unmarshal(parts[1], payload)
}

func decodeStrictly(data []byte, value any) error {
	if !json.Valid(data) {
		return errors.New("it is not one JSON value")
	}
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	return decoder.Decode(value)
}

// verify does the steps of "Verifying a response". The root of the operator goes before the pinned one.
func (t trust) verify(body []byte, root anchors, hash string, withToken bool) (*answer, error) {
	if withToken {
		t.AccountURI = ""
	}
	ans, err := t.authenticate(body, root)
	if err == nil && ans.Request != hash {
		return nil, errors.New("it answers another request")
	}
	return ans, err
}

// authenticate checks who has signed an answer and its proofs.
func (t trust) authenticate(body []byte, root anchors) (*answer, error) {
	ans := &answer{body: body}
	e, err := decode(body, ans)
	if err != nil {
		return nil, err
	}
	if e.header.Typ != "licraft-answer+jws" {
		return nil, errors.New("its typ is not that of an answer")
	}
	if ans.authorized = e.authorized; e.authorized != nil && ans.Type != "registered" {
		return nil, errors.New("it contains another response")
	}
	chain := e.header.X5c
	if len(chain) == 0 {
		chain = t.Chain
	}
	if len(chain) == 0 || digest(chain[0]) != e.header.Kid {
		return nil, errors.New("its kid names an unknown signer")
	}
	path, err := t.signerPath(chain, root, most(ans.Time, t.Newest))
	if err != nil {
		return nil, err
	}
	account := accountOf(path[1])
	if account == "" || t.AccountURI != "" && account != t.AccountURI {
		return nil, errors.New("it comes from another account")
	}
	if !e.signedBy(path[0]) {
		return nil, errSignature
	}
	anchor := path[len(path)-1]
	if ans.proofs, err = verifyProofs(e.proofs, ans.Licenses, anchor, account); err != nil {
		return nil, err
	}
	ans.from = trust{Root: anchor.Raw, Chain: chain, AccountURI: account}
	return ans, nil
}

func parseChain(chain [][]byte) (_ []*x509.Certificate, err error) {
	certificates := make([]*x509.Certificate, len(chain))
	for i, der := range chain {
		if certificates[i], err = x509.ParseCertificate(der); err != nil {
			return nil, err
		}
	}
	return certificates, nil
}

func (t trust) signerPath(chain [][]byte, root anchors, at int64) (path []*x509.Certificate, err error) {
	certificates, err := parseChain(chain)
	if err != nil {
		return nil, err
	}
	if len(root) == 0 {
		pinned := t.Root
		if pinned == nil {
			pinned = chain[len(chain)-1]
		}
		root = anchors{sha256.Sum256(pinned): nil}
	}
	if path, err = root.path(certificates, at, x509.ExtKeyUsageAny); err != nil {
		return nil, err
	}
	if len(path) < 2 || !signsDocuments(path[0]) {
		return nil, errors.New("the key usage of its signer does not allow answers")
	}
	return path, nil
}

func signsDocuments(signer *x509.Certificate) bool {
	for _, usage := range signer.UnknownExtKeyUsage {
		if usage.String() == "1.3.6.1.5.5.7.3.36" {
			return true
		}
	}
	return false
}

func accountOf(issuer *x509.Certificate) string {
	for _, uri := range issuer.URIs {
		if strings.HasPrefix(uri.String(), "licraft:account:") {
			return uri.String()
		}
	}
	return ""
}

func (e *envelope) signedBy(signer *x509.Certificate) bool {
	switch key := signer.PublicKey.(type) {
	case ed25519.PublicKey:
		return e.header.Alg == "EdDSA" && ed25519.Verify(key, e.signed, e.signature)
	case *ecdsa.PublicKey:
		sum := sha256.Sum256(e.signed)
		return e.header.Alg == "ES256" && key.Curve == elliptic.P256() && len(e.signature) == 64 &&
			ecdsa.Verify(key, sum[:], new(big.Int).SetBytes(e.signature[:32]), new(big.Int).SetBytes(e.signature[32:]))
	}
	return false
}

// check verifies an answer, and that the agent can use it for r. It changes nothing.
func (a *Agent) check(body []byte, r *request, hash string, withToken bool) (*answer, error) {
	ans, err := a.state.verify(body, a.root, hash, withToken)
	if err != nil {
		return nil, err
	}
	if ans.Type != answerTypes[r.Type] && ans.Type != "refused" {
		return nil, fmt.Errorf("its type %q does not fit the request", ans.Type)
	}
	for _, name := range ans.MustUnderstand {
		if !understood(name) {
			return nil, fmt.Errorf("it needs a newer product, which knows %q", name)
		}
	}
	if ans.CAUpdate != nil && ans.CAUpdate.Current == nil {
		return nil, errors.New("its tls_ca names no current CA")
	}
	if ans.Type == "registered" || ans.Type == "id-renewed" {
		id, err := x509.ParseCertificate(ans.Certificate)
		if err != nil {
			return nil, err
		}
		if !a.state.keyAfter(r).Public().(ed25519.PublicKey).Equal(id.PublicKey) {
			return nil, errors.New("its ID certificate is for another key")
		}
		ans.renewIDAt = id.NotBefore.UnixMilli() + 180*day
	}
	ans.seatKey, err = base64url.DecodeString(ans.SeatKey)
	return ans, err
}

// optionalFields are those that an older server ignores. It has no rule that needs them, or gets them in a request of
// their own.
var optionalFields = []string{
	"software_version", "release_date", "releases", "host", "machine", "authorize", "known_addresses",
	"run_licenses", "run_of", "alone", "former_machines",
}

// learn takes what each verified answer tells. It returns a refusal as an error.
// For other answers the caller saves, so that the account and the instance change together.
func (a *Agent) learn(ans *answer) error {
	s := &a.state
	confirmed := ans.Time
	if ans.ConfirmedTime != nil {
		confirmed = *ans.ConfirmedTime
	}
	s.Root, s.Newest = ans.from.Root, most(s.Newest, confirmed)
	if ans.Type == "registered" || ans.Type == "reported" && s.Instance == "" {
		s.AccountURI = ans.from.AccountURI
	}
	if s.AccountURI == "" || s.AccountURI == ans.from.AccountURI {
		s.Chain = ans.from.Chain
	}
	a.learnCA(ans.CAUpdate)
	for _, name := range ans.Ignored {
		// No server reads all fields of a request from an instance that it has removed.
		if !contains(optionalFields, name) && ans.Code != "instance-unknown" {
			a.config.Log.Printf("licraft: the server has ignored %q; it may need an update", name)
		}
	}
	if ans.Type != "refused" {
		return nil
	}
	a.save()
	refusal := fail(ans.Code, "the server has refused (%s): %s", ans.Code, ans.Detail)
	refusal.Signed, refusal.number = true, ans.Number
	refusal.Cause = knownCause(ans.Code, "")
	if status, ok := ans.Status.(float64); ok {
		refusal.status = int(status)
	}
	return refusal
}
