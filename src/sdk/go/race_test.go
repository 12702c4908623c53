package licraft

import (
	"context"
	"crypto/tls"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"
)

// node is a server that counts its requests.
type node struct {
	server   *server
	requests atomic.Int64
	lines    []*line
}

func newNode(t *testing.T, respond func(w http.ResponseWriter, r *http.Request, count int64)) *node {
	n := &node{}
	listener := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); string(body) != "body" {
			t.Errorf("got %q", body)
		}
		respond(w, r, n.requests.Add(1))
	}))
	t.Cleanup(listener.Close)
	n.server = &server{url: listener.URL, endpoint: listener.Listener.Addr().String()}
	return n
}

func serves(w http.ResponseWriter, _ *http.Request, _ int64) {
	w.Header().Set("Content-Type", "application/jose+json")
	io.WriteString(w, "{}")
}

func staysSilent(_ http.ResponseWriter, r *http.Request, _ int64) { <-r.Context().Done() }

func reject(w http.ResponseWriter, status int, code string) {
	w.Header().Set("Content-Type", "application/problem+json")
	w.WriteHeader(status)
	io.WriteString(w, `{"code":"`+code+`"}`)
}

// runRace also checks that no connection but the winner's stays open.
func runRace(t *testing.T, responseTime time.Duration, nodes ...*node) outcome {
	nodeOf := map[*server]*node{}
	var entrants []*server
	for _, n := range nodes {
		nodeOf[n.server] = n
		entrants = append(entrants, n.server)
	}
	contest := race{body: []byte("body"), responseTime: responseTime}
	contest.connect = func(ctx context.Context, s *server) (*line, error) {
		link, _, err := dial(ctx, s.endpoint, usualLimit)
		if err != nil {
			return nil, err
		}
		opened := newLine(s, tls.Client(link, &tls.Config{InsecureSkipVerify: true}))
		if err := opened.conn.HandshakeContext(ctx); err != nil {
			opened.close()
			return nil, err
		}
		nodeOf[s].lines = append(nodeOf[s].lines, opened)
		return opened, link.endHandshake()
	}
	winner, _ := contest.run(context.Background(), entrants)
	winner.line.close()
	for _, n := range nodes {
		for _, l := range n.lines {
			if l.link.Close() == nil {
				t.Errorf("a connection to %s was left open", n.server.url)
			}
		}
	}
	return winner
}

func TestAHealthyServerGetsTheRequestAlone(t *testing.T) {
	first := newNode(t, serves)
	second := newNode(t, serves)
	if winner := runRace(t, longestHeadStart, first, second); winner.server != first.server || second.requests.Load() != 0 {
		t.Errorf("got %+v", winner)
	}
}

func TestAStandbyIsRepeatedWhileASilentAddressIsAwaited(t *testing.T) {
	standby := newNode(t, func(w http.ResponseWriter, r *http.Request, count int64) {
		if count == 1 {
			reject(w, http.StatusServiceUnavailable, "standby")
		} else {
			serves(w, r, count)
		}
	})
	if winner := runRace(t, 0, newNode(t, staysSilent), standby); winner.server != standby.server || winner.err != nil {
		t.Errorf("got %+v", winner)
	}
}

func TestARejectionWaitsForTheEarlierRequest(t *testing.T) {
	rejected := make(chan struct{})
	slow := newNode(t, func(w http.ResponseWriter, r *http.Request, count int64) {
		select {
		case <-rejected:
		case <-r.Context().Done():
		}
		time.Sleep(100 * time.Millisecond)
		serves(w, r, count)
	})
	other := newNode(t, func(w http.ResponseWriter, _ *http.Request, _ int64) {
		reject(w, http.StatusConflict, "stale-request")
		close(rejected)
	})
	if winner := runRace(t, 0, slow, other); winner.server != slow.server || winner.err != nil {
		t.Errorf("got %+v", winner)
	}
}
