package licraft

// HTTP on one connection.

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"
)

const maxAnswer = 4 << 20

// errLineClosed means that a kept connection was closed before it could take the request.
var errLineClosed = errors.New("the connection was closed")

// line is an open TLS connection to a server. Its transport never dials, because net/http would leave a dial running
// after its request has been canceled.
type line struct {
	server    *server
	link      *link
	conn      *tls.Conn
	transport *http.Transport
}

func newLine(s *server, conn *tls.Conn) *line {
	var isTaken atomic.Bool
	take := func(context.Context, string, string) (net.Conn, error) {
		if isTaken.Swap(true) {
			return nil, errLineClosed
		}
		return conn, nil
	}
	return &line{s, conn.NetConn().(*link), conn, &http.Transport{DisableCompression: true, DialTLSContext: take}}
}

// close also ends the goroutines of the transport. The line can be nil.
func (l *line) close() {
	if l != nil {
		l.conn.Close() // It may be closed already.
	}
}

// post is one HTTP exchange. It follows no redirect.
func (l *line) post(ctx context.Context, body []byte) (reply, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, l.server.url, bytes.NewReader(body))
	if err != nil {
		return reply{}, err
	}
	request.Header.Set("Content-Type", "application/jose+json")
	// The server holds a waiter's renewal for a second, and the round trip comes on top.
	waiting := time.AfterFunc(silence+l.link.roundTrip, cancel)
	response, err := l.transport.RoundTrip(request)
	waiting.Stop()
	var data []byte
	if err == nil {
		defer response.Body.Close()
		data, err = io.ReadAll(io.LimitReader(response.Body, maxAnswer))
	}
	if err == nil {
		return readReply(response, data), nil
	}
	if ctx.Err() != nil {
		err = errSilent
	}
	return reply{}, through(l.link.proxy, plainly(err))
}

// reply is an HTTP response. At most one of signed and problem is set.
type reply struct {
	status     int
	statusText string
	body       []byte
	signed     []byte // Not verified yet.
	problem    *problem
}

// problem is an unsigned error of a server.
type problem struct {
	Code, Detail string
	RetryAfter   int64 `json:"retry_after_ms"`
	Addresses    []string
}

func readReply(response *http.Response, body []byte) reply {
	r := reply{status: response.StatusCode, statusText: response.Status, body: body}
	kind, _, _ := strings.Cut(strings.ToLower(response.Header.Get("Content-Type")), ";")
	switch strings.TrimSpace(kind) {
	case "application/jose+json":
		r.signed = body
	case "application/problem+json":
		if p := new(problem); json.Unmarshal(body, p) == nil && p.Code != "" {
			r.problem = p
		}
	}
	return r
}

// failure is nil for a signed response.
func (r reply) failure() error {
	if r.signed != nil {
		return nil
	}
	if r.problem == nil {
		return fmt.Errorf("something that is no license server has answered %q", r.statusText)
	}
	hint := fail(r.problem.Code, "the server has answered %s: %s", r.problem.Code, r.problem.Detail)
	hint.status = r.status
	return hint
}

// isElsewhere tells whether the code of a problem means that another node serves.
func isElsewhere(code string) bool { return code == "standby" || code == "unavailable" }
