package licraft

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"testing"
	"time"
)

type shownLicense struct {
	Count                 int64
	Status                Reason
	PaidUntil, ValidUntil time.Time
	Attributes            map[string]string
}

type proofVector struct {
	Root    []byte `json:"vendor_root"`
	Payload string `json:"request_payload"`
	Answer  jws
	Chain   []string
	Checks  []struct {
		Description, Refuse string
		Proofs              json.RawMessage
	}
	Cases []struct {
		Description, Proof string
		Time               int64
		Version            string `json:"software_version"`
		ReleaseDate        string `json:"release_date"`
		RequireProof       bool   `json:"require_proof"`
		MayRestrict        bool   `json:"may_restrict"`
		Expect             shownLicense
	}
}

func readProofVector(t *testing.T) (v proofVector) {
	readVector(t, "proofs.json", &v)
	if len(v.Checks) == 0 || len(v.Cases) == 0 {
		t.Fatal("the vector is empty")
	}
	return v
}

func (v proofVector) verify(t *testing.T, proofs any) (*answer, error) {
	body, err := json.Marshal(object{"protected": v.Answer.Protected, "payload": v.Answer.Payload, "signature": v.Answer.Signature, "proofs": proofs})
	must(t, err)
	return trust{Root: v.Root}.verify(body, nil, digest([]byte(v.Payload)), false)
}

// product has taken the answer of the vector with this proof, at this time.
func (v proofVector) product(t *testing.T, config Config, proof string, now *int64) *Agent {
	config.Folder, config.PID, config.SN, config.Log = t.TempDir(), "P", "1", log.New(io.Discard, "", 0)
	config.Root = fmt.Sprintf("%x", sha256.Sum256(v.Root))
	config.Clock = func() (time.Time, time.Duration, error) { return time.UnixMilli(*now), 0, nil }
	licenses := object{}
	licenses.optional("BASE", proof)
	ans, err := v.verify(t, object{"chain": v.Chain, "licenses": licenses})
	must(t, err)
	a, err := Open(config)
	must(t, err)
	a.state.trust, a.state.Instance = ans.from, ans.Instance
	a.accept(&request{Type: "authorize", Release: a.release()}, ans)
	return a
}

func restart(t *testing.T, old *Agent) *Agent {
	must(t, old.Close())
	a, err := Open(old.config)
	must(t, err)
	t.Cleanup(func() { must(t, a.Close()) })
	return a
}

func TestOnlyGenuineProofsPass(t *testing.T) {
	v := readProofVector(t)
	for _, c := range v.Checks {
		if _, err := v.verify(t, c.Proofs); (err == nil) != (c.Refuse == "") {
			t.Errorf("%s Expected the reason %q, got: %v", c.Description, c.Refuse, err)
		}
	}
}

func TestAProductGetsWhatWasSold(t *testing.T) {
	v := readProofVector(t)
	for _, c := range v.Cases {
		config := Config{SoftwareVersion: c.Version, ReleaseDate: c.ReleaseDate, RequireProof: c.RequireProof}
		a := restart(t, v.product(t, config, c.Proof, &c.Time))
		l := a.Status().Licenses["BASE"]
		got := shownLicense{l.Count, l.Stopped, l.PaidUntil.UTC(), l.ValidUntil.UTC(), l.Attributes}
		if l.Stopped == "" {
			got.Status = map[bool]Reason{true: "In Compliance", false: "Out of Compliance"}[l.InCompliance]
		}
		if fmt.Sprint(got) != fmt.Sprint(c.Expect) || a.Count("BASE") != l.Count || a.Status().MayRestrict() != c.MayRestrict {
			t.Errorf("%s Expected %+v and MayRestrict %v, got: %+v", c.Description, c.Expect, c.MayRestrict, a.Status())
		}
	}
}

func TestAChangedStateGivesNoLicense(t *testing.T) {
	v := readProofVector(t)
	for name, c := range map[string]struct {
		count  int64
		change func(*Agent)
	}{
		"instance":   {0, func(a *Agent) { a.state.Instance += "1" }},
		"account":    {0, func(a *Agent) { a.state.AccountURI += "1" }},
		"expires":    {0, func(a *Agent) { a.state.Grant.Expires++ }},
		"count":      {0, func(a *Agent) { a.state.Grant.Licenses[0].Count++ }},
		"given back": {3, func(a *Agent) { a.state.Grant.Licenses[0].Count = 3 }},
		"restored server": {10, func(a *Agent) {
			a.state.Open = &request{Type: "authorize"}
			a.registered(&request{Type: "register"}, &answer{Instance: "new"})
		}},
	} {
		a := v.product(t, Config{}, v.Cases[0].Proof, &v.Cases[0].Time)
		c.change(a)
		if a = restart(t, a); a.Count("BASE") != c.count || a.state.AskAgain != (c.count == 0) {
			t.Errorf("%s: expected %d, got %d; asks again: %v", name, c.count, a.Count("BASE"), a.state.AskAgain)
		}
	}
}

func TestAClockThatIsSetBackBringsNoTermBack(t *testing.T) {
	v := readProofVector(t)
	now := v.Cases[0].Time
	a := v.product(t, Config{}, v.Cases[0].Proof, &now)
	if a.Due() > 30*time.Minute {
		t.Error("the agent does not plan to store its time")
	}
	now = v.Cases[0].Expect.ValidUntil.UnixMilli()
	must(t, a.call(context.Background(), a.store))
	now = v.Cases[0].Time
	if l := restart(t, a).Status().Licenses["BASE"]; l.Stopped != ReasonExpired {
		t.Errorf("got %+v", l)
	}
}
