package licraft

// A connection through an HTTP proxy. net/http could open it, but Go 1.19 shows neither the status nor the headers of a
// refusal.

import (
	"bufio"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"
)

const maxProxyResponse = 64 << 10

func proxyAddress(proxy *url.URL) string {
	if proxy.Port() == "" {
		return net.JoinHostPort(proxy.Hostname(), "80")
	}
	return proxy.Host
}

// openTunnel asks the proxy for a connection to the server at address.
func openTunnel(ctx context.Context, proxy *url.URL, address string) (*link, error) {
	l, _, err := dial(ctx, proxyAddress(proxy), usualLimit)
	if err != nil {
		return nil, err
	}
	result := make(chan error)
	go func() { result <- requestTunnel(l.Conn, proxy, address) }()
	select {
	case err = <-result:
	case <-ctx.Done():
		l.Close() // This ends the wait for the proxy.
		<-result
		return nil, errSilent
	}
	if err != nil {
		l.Close() // The refusal says more.
		return nil, err
	}
	l.proxy = proxy
	l.connectedAt = time.Now()
	return l, nil
}

func requestTunnel(conn net.Conn, proxy *url.URL, address string) error {
	request := &http.Request{Method: http.MethodConnect, URL: &url.URL{Opaque: address}, Host: address, Header: http.Header{}}
	if login := proxy.User; login != nil {
		password, _ := login.Password()
		request.Header.Set("Proxy-Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(login.Username()+":"+password)))
	}
	if err := conn.SetReadDeadline(time.Now().Add(tunnelSilence)); err != nil {
		return plainly(err)
	}
	if err := request.Write(conn); err != nil {
		return plainly(err)
	}
	// The buffer loses nothing, because the server waits for the first message of TLS.
	response, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxProxyResponse)), request)
	switch {
	case err != nil:
		return plainly(err)
	case response.StatusCode/100 == 2:
		return nil
	case response.StatusCode != http.StatusProxyAuthRequired:
		return fmt.Errorf("it did not open a connection (HTTP %d); ask the network team to allow CONNECT to %s", response.StatusCode, address)
	case refusesBasic(response.Header):
		return fail(CodeUntrusted, "it needs a login by NTLM or Kerberos, which licraft does not support; "+
			"ask the network team to allow %s without a login", address)
	case proxy.User != nil:
		return fail(CodeUntrusted, "the name or the password for the proxy is wrong; correct it in the proxy's URL")
	}
	return fail(CodeUntrusted, "it needs a name and a password: set %s=http://NAME:PASSWORD@HOST:PORT", proxyVariable)
}

// refusesBasic tells whether a proxy offers authentication schemes, but not the one that the agent has.
func refusesBasic(header http.Header) bool {
	offersAny := false
	for _, challenge := range strings.Split(strings.Join(header.Values("Proxy-Authenticate"), ","), ",") {
		scheme, _, _ := strings.Cut(strings.TrimSpace(challenge), " ")
		if strings.EqualFold(scheme, "basic") {
			return false
		}
		offersAny = offersAny || scheme != ""
	}
	return offersAny
}
