package licraft

// Follows the server's TLS CA through key rotations.

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"reflect"
	"sort"
)

// fingerprint is the SHA-256 hash of a certificate. In JSON, it is "sha256:HEX".
type fingerprint [sha256.Size]byte

func (f fingerprint) MarshalText() ([]byte, error) {
	return []byte("sha256:" + hex.EncodeToString(f[:])), nil
}

func (f *fingerprint) UnmarshalText(text []byte) error {
	sum, err := hex.DecodeString(fingerprintDigits(string(text)))
	if err != nil || len(sum) != sha256.Size {
		return errors.New("a fingerprint does not have 64 hexadecimal digits")
	}
	copy(f[:], sum)
	return nil
}

// caUpdate is the field tls_ca of a signed response. A server sends it after its first key rotation.
type caUpdate struct {
	Current *fingerprint
	Retired []fingerprint
}

// learnedCA is what the responses have made of the operator's setting. It holds only for that setting.
type learnedCA struct {
	Setting, Trusted []fingerprint
}

func anchorsOf(fingerprints []fingerprint) anchors {
	found := anchors{}
	for _, each := range fingerprints {
		found[each] = nil
	}
	return found
}

// fingerprints are sorted, so that the same anchors are always stored as the same bytes.
func (trusted anchors) fingerprints() (all []fingerprint) {
	for each := range trusted {
		all = append(all, each)
	}
	sort.Slice(all, func(i, j int) bool { return bytes.Compare(all[i][:], all[j][:]) < 0 })
	return all
}

// trustedCAs returns the anchors for the next connection. Nobody changes the result, so it needs no lock.
func (a *Agent) trustedCAs() anchors {
	if learned := a.state.LearnedCA; learned != nil && reflect.DeepEqual(anchorsOf(learned.Setting), a.ca) {
		return anchorsOf(learned.Trusted)
	}
	return a.ca
}

// learnCA takes the field of a verified response, or nil. It also drops what was learned for another setting.
func (a *Agent) learnCA(update *caUpdate) {
	if update == nil {
		a.changeCAs(nil, nil)
	} else {
		a.changeCAs(anchors{*update.Current: nil}, update.Retired)
	}
}

// restoreCA trusts the operator's setting again, because the server may have been restored from an older backup.
func (a *Agent) restoreCA() { a.changeCAs(a.ca, nil) }

func (a *Agent) changeCAs(added anchors, removed []fingerprint) {
	// Certificates in PEM are the operator's to replace.
	if !a.ca.areFingerprints() {
		return
	}
	trusted := anchorsOf(a.trustedCAs().fingerprints())
	for _, retired := range removed {
		delete(trusted, retired)
	}
	for current := range added {
		trusted[current] = nil
	}
	a.state.LearnedCA = nil
	if !reflect.DeepEqual(trusted, a.ca) {
		a.state.LearnedCA = &learnedCA{Setting: a.ca.fingerprints(), Trusted: trusted.fingerprints()}
	}
}

func (trusted anchors) areFingerprints() bool {
	for _, certificate := range trusted {
		if certificate != nil {
			return false
		}
	}
	return len(trusted) > 0
}
