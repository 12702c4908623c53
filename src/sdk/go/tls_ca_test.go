package licraft

import (
	"context"
	"encoding/json"
	"reflect"
	"strings"
	"testing"
)

// pinsOf has a fingerprint for each hexadecimal digit.
func pinsOf(digits string) string {
	var pins []string
	for _, digit := range digits {
		pins = append(pins, "sha256:"+strings.Repeat(string(digit), 64))
	}
	return strings.Join(pins, ",")
}

func teach(t *testing.T, a *Agent, current, retired string) {
	t.Helper()
	var update caUpdate
	must(t, json.Unmarshal([]byte(`{"current":"`+pinsOf(current)+`","retired":["`+pinsOf(retired)+`"]}`), &update))
	must(t, a.call(context.Background(), func() error {
		a.learnCA(&update)
		return a.store()
	}))
}

func expectCAs(t *testing.T, a *Agent, setting string) {
	t.Helper()
	expected, err := parseAnchors(setting)
	must(t, err)
	must(t, a.call(context.Background(), func() error {
		if trusted := a.trustedCAs(); !reflect.DeepEqual(trusted, expected) {
			t.Errorf("expected %s, got %x", setting, trusted.fingerprints())
		}
		return nil
	}))
}

func TestProcessesWithTheSameSettingShareTheLearnedCA(t *testing.T) {
	folder := t.TempDir()
	open := func(ca string) *Agent {
		return openForTest(t, Config{Folder: folder, PID: "P", Root: anyVendor, URLs: []string{"https://a.example"}, CA: ca})
	}
	first := open(pinsOf("af"))
	same := open(strings.ToUpper(pinsOf("fa")))
	other := open(pinsOf("d"))
	teach(t, first, "b", "a")
	expectCAs(t, same, pinsOf("bf"))
	expectCAs(t, other, pinsOf("d"))
}

func TestAJobLearnsTheCAAndTrustsItsSettingAgainToRegister(t *testing.T) {
	job := openForTest(t, Config{Ephemeral: true, PID: "P", Root: anyVendor, URLs: []string{"https://a.example"}, CA: pinsOf("a")})
	teach(t, job, "b", "a")
	expectCAs(t, job, pinsOf("b"))
	must(t, job.prepareRegistration(context.Background(), "token"))
	expectCAs(t, job, pinsOf("ab"))
}

func TestCertificatesInPEMStay(t *testing.T) {
	var vector struct {
		Root string `json:"vendor_root"`
	}
	readVector(t, "verification.json", &vector)
	pem := "-----BEGIN CERTIFICATE-----\n" + vector.Root + "\n-----END CERTIFICATE-----\n"
	a := openForTest(t, Config{Folder: t.TempDir(), PID: "P", Root: anyVendor, URLs: []string{"https://a.example"}, CA: pem})
	teach(t, a, "b", "a")
	expectCAs(t, a, pem)
}
