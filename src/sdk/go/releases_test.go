package licraft

import (
	"reflect"
	"strings"
	"testing"
)

func TestEachLicenseIsJudgedByAVersionThatClaimsIt(t *testing.T) {
	folder := t.TempDir()
	start := func(version, date string, licenses counts) *Agent {
		a := openForTest(t, Config{Folder: folder, PID: "P", Root: anyVendor, SoftwareVersion: version, ReleaseDate: date})
		a.claim = claim{Kind: claimRequested, Licenses: licenses}
		a.describe()
		return a
	}
	first := start("2026", "2026-03-01", counts{"TRIAL": 1, "PAID": 1, "NEW": 1})
	start("2025", "2025-03-01", counts{"PAID": 1, "NEW": 1})
	first.Due()
	first.state.proofs = map[string]*proof{"NEW": {Policy: policy{Versions: &struct{ From, Below version }{From: version{2026}}}}}

	payload := first.payload(first.authorize(first.claim.Licenses, nil))
	expected := object{"PAID": object{"software_version": "2025", "release_date": "2025-03-01"}}
	if payload["software_version"] != "2026" || !reflect.DeepEqual(payload["releases"], expected) {
		t.Errorf("the request is %v", payload)
	}
}

func TestALocalMaintenanceDenialNamesBothDates(t *testing.T) {
	a := openForTest(t, Config{Ephemeral: true, PID: "P", Root: anyVendor, ReleaseDate: "2026-03-01"})
	a.state.Grant.Licenses = []granted{{Tag: "PAID", Count: 1}}
	a.state.proofs = map[string]*proof{"PAID": {Expires: forever, Policy: policy{MaintenanceUntil: "2025-12-31"}}}

	err := (&Seat{agent: a, licenses: counts{"PAID": 1}}).verdict()
	if err == nil || !strings.Contains(err.Error(), "2026-03-01") || !strings.Contains(err.Error(), "2025-12-31") {
		t.Errorf("the error is %v", err)
	}
}
