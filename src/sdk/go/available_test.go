package licraft

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

// poolServer knows the token of connectionTo, and the instance "7".
func poolServer(t *testing.T, config *Config, pools string) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var message jws
		var query struct {
			Kid, Token string
			Summary    bool
		}
		if err := json.NewDecoder(r.Body).Decode(&message); err != nil {
			t.Error(err)
		}
		for _, part := range []string{message.Protected, message.Payload} {
			if err := json.NewDecoder(base64.NewDecoder(base64url, strings.NewReader(part))).Decode(&query); err != nil {
				t.Error(err)
			}
		}
		if !query.Summary || query.Token != "se-cret" && query.Kid != "7" {
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusUnauthorized)
			io.WriteString(w, `{"code": "instance-unknown"}`)
			return
		}
		io.WriteString(w, `{"pools": [`+pools+`]}`)
	}))
	t.Cleanup(server.Close)
	config.Clock = nil // The certificate is checked at this time.
	config.URLs = []string{server.URL}
	config.CA = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
}

func TestAvailableTakesTheMaximumOfFileAndServer(t *testing.T) {
	d := newDesktop(t, "clean")
	d.config.Connection = connectionTo("unused.example")
	poolServer(t, &d.config, `{"tag": "OLD", "purchased": 9, "free": 8, "own_limit": {"limit": 4, "in_use": 1}},
		{"tag": "BASE", "purchased": 9, "free": 5, "available": 1}, {"tag": "NEW", "purchased": 9, "free": 2, "available": 7},
		{"tag": "NEVER", "purchased": 0}`)
	got, err := Available(context.Background(), d.config)
	must(t, err)
	expected := []Availability{{"BASE", "Base", 9, 2}, {"NEW", "", 9, 7}, {"OLD", "", 9, 3}}
	if entries, _ := os.ReadDir(d.home); !reflect.DeepEqual(got, expected) || len(entries) > 0 {
		t.Errorf("got %+v, and the files %v", got, entries)
	}
}

func TestAvailableAsksWithTheRegistrationOrElseTheToken(t *testing.T) {
	newMachine(t, "")
	for _, c := range []struct {
		instance, connection string
		works                bool
	}{{"7", "", true}, {"8", connectionTo("unused.example"), true}, {"8", "", false}} {
		config := Config{PID: "P", Root: anyVendor, Folder: t.TempDir(), Connection: c.connection}
		poolServer(t, &config, `{"tag": "A", "purchased": 1}`)
		storeProduct(t, config.Folder, func(s *state) { s.Instance = c.instance })
		if got, err := Available(context.Background(), config); (len(got) == 1) != c.works || (err == nil) != c.works {
			t.Errorf("%+v: got %v, %v", c, got, err)
		}
	}
}

func TestAvailableNeedsAServerOnlyWithoutAFile(t *testing.T) {
	d := newDesktop(t)
	if _, err := Available(context.Background(), d.config); !errors.Is(err, ErrNoConnection) {
		t.Errorf("got %v", err)
	}
	d.config.Connection = connectionTo(closedAddress(t))
	d.config.Timeout = queryAgainAfter
	if _, err := Available(context.Background(), d.config); details(err).Code != CodeUnreachable {
		t.Errorf("got %v", err)
	}
	d.install(t, "clean")
	if got, err := Available(context.Background(), d.config); len(got) != 1 {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestAvailableListsWhatTheProductAndItsRunsHaveBorrowed(t *testing.T) {
	newMachine(t, "")
	config := Config{PID: "P", Root: anyVendor, Folder: t.TempDir()}
	run := borrowerPath(config.Folder, 1)
	must(t, os.MkdirAll(run, 0o700))
	for path, tag := range map[string]string{config.Folder: "OWN", run: "RUN"} {
		storeProduct(t, path, func(s *state) {
			s.Grant.Licenses = []granted{{Tag: tag, Count: 2, BorrowedUntil: forever}, {Tag: "ENDED", Count: 1, BorrowedUntil: 1}}
		})
	}
	got, err := Available(context.Background(), config)
	if !reflect.DeepEqual(got, []Availability{{"OWN", "", 2, 2}, {"RUN", "", 2, 2}}) {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestAvailableBlamesAnUnusableFileBeforeTheConnectionString(t *testing.T) {
	d := newDesktop(t)
	t.Setenv(LicenseVariable, filepath.Join(t.TempDir(), "missing.lic"))
	if _, err := Available(context.Background(), d.config); details(err).Code != CodeFileUnusable {
		t.Errorf("got %v", err)
	}
}

func TestTheSupportFileHasTheAttemptsButNoSecret(t *testing.T) {
	d := newDesktop(t, "clean")
	path := filepath.Join(t.TempDir(), "support.txt")
	address := closedAddress(t)
	t.Setenv(SupportVariable, path)
	t.Setenv(ConnectionVariable, connectionTo(address))
	t.Setenv(ConnectionVariable+"_CUT", connectionTo(address)[:30])
	t.Setenv("HTTPS_PROXY", "http://ann:se-cret/x@"+address)
	d.config.Proxy = `http://CORP\ann:se-cret@` + address
	d.config.Timeout = queryAgainAfter
	if _, err := d.checkout(t, counts{"OTHER": 1}); err == nil {
		t.Fatal("the checkout has no server")
	}
	d.config.URLs = []string{connectionTo(address)}
	if _, err := Open(d.config); err == nil {
		t.Fatal("a connection string is no URL")
	}
	content, err := os.ReadFile(path)
	must(t, err)
	for _, topic := range []string{"settings", "variables", "clean.LIC.txt", urlOf(address), "state", "checkout", "opening"} {
		if !strings.Contains(string(content), topic+": ") {
			t.Errorf("%q is not in:\n%s", topic, content)
		}
	}
	for _, unwanted := range []string{"se-cret", "{", "vendor unknown", "Unregistered"} {
		if strings.Contains(string(content), unwanted) {
			t.Errorf("%q is in:\n%s", unwanted, content)
		}
	}
}
