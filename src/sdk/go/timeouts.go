package licraft

// Each wait for the other side has its own timeout. So a dead node is given up soon, and a distant one is still reached.

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http/httptrace"
	"net/netip"
	"net/url"
	"os"
	"time"
)

const (
	attemptTimeout = 10 * time.Second
	silence        = 2 * time.Second
	// Before its response to CONNECT, a proxy looks up the server and connects to it.
	tunnelSilence = 4 * time.Second
	// How long a server holds the renewal of a waiter.
	heldPoll = time.Second
)

var errSilent = errors.New("no answer in time")

// plainly words an error of the network for a user. It drops the local port, which differs with each attempt.
func plainly(err error) error {
	switch cause := err.(type) {
	case *net.OpError:
		// The text of a TLS alert needs its prefix.
		if cause.Addr != nil || cause.Op == "dial" {
			return plainly(cause.Err)
		}
	case *os.SyscallError:
		return cause.Err
	}
	switch {
	case err == os.ErrDeadlineExceeded, errors.Is(err, context.DeadlineExceeded):
		return errSilent
	case err == io.EOF, err == io.ErrUnexpectedEOF:
		return errors.New("the connection was closed")
	}
	return err
}

// hasEnded also reads the deadline, because a socket can notice it before the timer of the context does.
func hasEnded(ctx context.Context) bool {
	deadline, isSet := ctx.Deadline()
	return ctx.Err() != nil || isSet && !time.Now().Before(deadline)
}

// link is a TCP connection that limits each read until the end of the TLS handshake, and measures the round trip.
type link struct {
	net.Conn
	proxy       *url.URL // Nil for a direct connection.
	dialedAt    time.Time
	connectedAt time.Time // The start of the TLS handshake.

	isReady   bool
	roundTrip time.Duration
}

func usualLimit([]netip.Addr) time.Duration { return silence }

// dial also returns the addresses that the name has, even if none of them responds.
func dial(ctx context.Context, address string, limit func(resolved []netip.Addr) time.Duration) (*link, []netip.Addr, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	timer := time.AfterFunc(silence, cancel)
	defer timer.Stop()
	var resolved []netip.Addr
	var isLookingUp bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		DNSDone: func(lookup httptrace.DNSDoneInfo) {
			isLookingUp = lookup.Err != nil
			for _, found := range lookup.Addrs {
				ip, _ := netip.AddrFromSlice(found.IP)
				resolved = append(resolved, ip)
			}
		},
		// The lookup of a name has a timeout of its own.
		ConnectStart: func(_, _ string) { timer.Reset(limit(resolved)) },
	})
	begun := time.Now()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	switch {
	case err == nil:
		return &link{Conn: conn, dialedAt: begun, connectedAt: time.Now()}, resolved, nil
	case ctx.Err() == nil:
		return nil, resolved, plainly(err)
	case isLookingUp:
		return nil, nil, errors.New("no name server answers")
	}
	return nil, resolved, errSilent
}

func (l *link) Read(buffer []byte) (int, error) {
	if !l.isReady {
		if err := l.SetReadDeadline(time.Now().Add(silence)); err != nil {
			return 0, err
		}
	}
	return l.Conn.Read(buffer)
}

// endHandshake lifts the limit, because net/http also reads while the connection is idle.
func (l *link) endHandshake() error {
	l.isReady = true
	// Each of the two steps takes at least one round trip. The faster one counts, so that a lost packet does not delay
	// the next failover.
	faster := least(l.connectedAt.Sub(l.dialedAt).Milliseconds(), time.Since(l.connectedAt).Milliseconds())
	l.roundTrip = duration(least(faster, silence.Milliseconds()))
	return l.SetReadDeadline(time.Time{})
}
