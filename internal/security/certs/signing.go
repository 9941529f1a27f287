package certs

import (
	"context"
	"crypto"
	"crypto/tls"
	"io"
	"net"
	"runtime"

	"klamm/internal/base/connlimit"
	"klamm/internal/base/wait"
)

// signing limits the number of processors for the signatures of TLS handshakes. With a large RSA key, a signature takes
// some milliseconds, and clients can request any number before they have logged in. One processor stays free for the
// requests of others.
var signing = wait.NewTurns(max(1, runtime.GOMAXPROCS(0)-1))

// inTurns returns a function for tls.Config.GetCertificate, whose certificate signs when it is the client's turn.
func inTurns(c tls.Certificate) func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	key, ok := c.PrivateKey.(crypto.Signer)
	return func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		own := c
		if ok {
			own.PrivateKey = signer{key, hello.Context(), connlimit.Network(hostOf(hello.Conn))}
		}
		return &own, nil
	}
}

func hostOf(nc net.Conn) string {
	addr := nc.RemoteAddr().String()
	if host, _, err := net.SplitHostPort(addr); err == nil {
		return host
	}
	return addr
}

// signer is the private key in one handshake.
type signer struct {
	crypto.Signer
	ctx    context.Context // of the handshake
	client string
}

// Sign implements crypto.Signer.
func (s signer) Sign(rand io.Reader, digest []byte, opts crypto.SignerOpts) ([]byte, error) {
	if !signing.Take(s.ctx, s.client) {
		return nil, s.ctx.Err()
	}
	defer signing.Give()
	return s.Signer.Sign(rand, digest, opts)
}
