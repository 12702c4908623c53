package licraft

// Each wait for the other side has its own timeout. So a dead node is given up soon, and a distant one is still reached.

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http/httptrace"
	"sync"
	"time"
)

const (
	attemptTimeout = 10 * time.Second
	silence        = 2 * time.Second
	// For the first connection to one of several addresses. A server that is farther away gets silence in the next pass.
	firstTry = 400 * time.Millisecond
	// Before its response to CONNECT, a proxy looks up the server and connects to it.
	tunnelSilence = 4 * time.Second
)

var errSilent = errors.New("it did not answer in time")

// link is a TCP connection that limits each read until its first request, and measures the round trip.
type link struct {
	net.Conn
	dialedAt time.Time

	mu          sync.Mutex
	isTunneling bool      // The next bytes are the response to CONNECT.
	connectedAt time.Time // The start of the TLS handshake.
	isReady     bool
	roundTrip   time.Duration
}

func dial(ctx context.Context, address string, limit time.Duration, isProxy bool) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	timer := time.AfterFunc(silence, cancel)
	defer timer.Stop()
	// The lookup of a name has a timeout of its own.
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{ConnectStart: func(_, _ string) { timer.Reset(limit) }})
	begun := time.Now()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil && ctx.Err() != nil {
		return nil, errSilent
	} else if err != nil {
		return nil, err
	}
	return &link{Conn: conn, dialedAt: begun, connectedAt: time.Now(), isTunneling: isProxy}, nil
}

func (l *link) Read(buffer []byte) (int, error) {
	if err := l.limitRead(); err != nil {
		return 0, err
	}
	count, err := l.Conn.Read(buffer)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.isTunneling {
		l.isTunneling = false
		l.connectedAt = time.Now()
	}
	return count, err
}

func (l *link) limitRead() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.isReady:
		return nil
	case l.isTunneling:
		return l.SetReadDeadline(time.Now().Add(tunnelSilence))
	}
	return l.SetReadDeadline(time.Now().Add(silence))
}

// beginRequest returns the timeout for the first byte of the response. The server holds a waiter's renewal for a second,
// and the round trip comes on top.
func (l *link) beginRequest() (time.Duration, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.isReady {
		l.isReady = true
		// Each of the two steps takes at least one round trip. The faster one counts, so that a lost packet does not delay
		// the next failover.
		faster := least(l.connectedAt.Sub(l.dialedAt).Milliseconds(), time.Since(l.connectedAt).Milliseconds())
		l.roundTrip = duration(least(faster, silence.Milliseconds()))
	}
	// net/http also reads while the connection is idle.
	return silence + l.roundTrip, l.SetReadDeadline(time.Time{})
}

// limitResponse sets timer to the timeout for the response, as soon as the request has a connection.
func limitResponse(ctx context.Context, timer *time.Timer) context.Context {
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) {
		limit, err := got.Conn.(*tls.Conn).NetConn().(*link).beginRequest()
		if err != nil {
			limit = attemptTimeout // The connection is closed. net/http reports that, or opens another.
		}
		timer.Reset(limit)
	}})
}
