package licraft

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readVector(t *testing.T, name string, value any) {
	t.Helper()
	data, err := os.ReadFile("../../../tests/data/vectors/product/" + name)
	must(t, err)
	must(t, json.Unmarshal(data, value))
}

func TestEachStepOfVerification(t *testing.T) {
	var vector struct {
		Account string
		Newest  int64  `json:"newest_time"`
		Root    []byte `json:"vendor_root"`
		Payload string `json:"request_payload"`
		Answers []struct {
			Description, Refuse string
			JWS                 json.RawMessage
		}
	}
	readVector(t, "verification.json", &vector)
	if len(vector.Answers) == 0 {
		t.Fatal("the vector has no answers")
	}
	known := trust{Root: vector.Root, AccountURI: vector.Account, Newest: vector.Newest}
	for _, c := range vector.Answers {
		_, err := known.verify(c.JWS, nil, digest([]byte(vector.Payload)), false)
		if (err == nil) != (c.Refuse == "") || err != nil && !strings.Contains(err.Error(), c.Refuse) {
			t.Errorf("%s Expected the reason %q, got: %v", c.Description, c.Refuse, err)
		}
	}
}

func TestEdDSAAnswer(t *testing.T) {
	var sent struct{ Payload string }
	var received struct{ JWS json.RawMessage }
	readVector(t, "register.request.json", &sent)
	readVector(t, "registered.answer.json", &received)
	_, err := trust{}.verify(received.JWS, nil, digest([]byte(sent.Payload)), true)
	must(t, err)
}

func TestStateFile(t *testing.T) {
	config := Config{Folder: t.TempDir(), PID: "P", Root: anyVendor, SN: "1"}
	a, err := Open(config)
	must(t, err)
	second, err := Open(config)
	must(t, err)
	must(t, second.Measure("GB", 1))
	must(t, second.Close())
	must(t, a.Measure("GB", 1))
	must(t, os.MkdirAll(a.statePath()+".new/obstacle", 0o700))
	if err := a.Measure("GB", 2); err == nil || a.Status().Records != 2 {
		t.Errorf("a failed write was not taken back: %v", err)
	}
	must(t, os.RemoveAll(a.statePath()+".new"))
	must(t, a.Close())
	for _, content := range []string{"", "{}", `{"Version":2}`} {
		must(t, os.WriteFile(a.statePath(), []byte(content), 0o600))
		if _, err := Open(config); err == nil || !strings.Contains(err.Error(), "cannot read") {
			t.Errorf("the state %q: %v", content, err)
		}
	}
}

func TestReadersDoNotWaitForTheNetwork(t *testing.T) {
	arrived, release := make(chan bool, 100), make(chan bool)
	silent := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		arrived <- true
		<-release
	}))
	defer silent.Close()
	defer close(release)
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: silent.Certificate().Raw})
	a, err := Open(Config{Folder: t.TempDir(), PID: "P", Root: anyVendor, SN: "1", URLs: []string{silent.URL}, CA: string(ca)})
	must(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	result, ended := make(chan error), make(chan bool)
	go func() { a.Run(context.Background()); close(ended) }()
	go func() { result <- a.Register(ctx, "token") }()
	select {
	case <-arrived:
	case err := <-result:
		t.Fatalf("no request has arrived: %v", err)
	}
	must(t, a.Measure("GB", 1))
	if a.Count("A") != 0 || !a.Status().Pending {
		t.Errorf("wrong status: %+v", a.Status())
	}
	cancel()
	if err := <-result; !errors.Is(err, context.Canceled) {
		t.Errorf("expected a cancelled call, got: %v", err)
	}
	must(t, a.Close())
	<-ended
}
