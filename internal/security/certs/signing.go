package certs

import (
	"context"
	"crypto"
	"crypto/tls"
	"io"
	"net"
	"runtime"
	"slices"

	"klamm/internal/base/connlimit"
	"klamm/internal/base/wait"
)

// signing limits the number of processors for the signatures of TLS handshakes. With a large RSA key, a signature takes
// some milliseconds, and clients can request any number before they have logged in. One processor stays free for the
// requests of others.
var signing = wait.NewTurns(max(1, runtime.GOMAXPROCS(0)-1))

// inTurns returns a function for tls.Config.GetCertificate, whose certificate signs when it is the client's turn.
// Of several certificates it takes the first that the client can use.
func inTurns(all ...tls.Certificate) func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	return func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		own := all[0]
		if len(all) > 1 {
			own = all[max(0, slices.IndexFunc(all, func(c tls.Certificate) bool { return hello.SupportsCertificate(&c) == nil }))]
		}
		if key, ok := own.PrivateKey.(crypto.Signer); ok {
			s := signer{key, hello.Context(), connlimit.Network(hostOf(hello.Conn))}
			own.PrivateKey = s
			if _, ok := key.(crypto.Decrypter); ok {
				own.PrivateKey = decrypter{s}
			}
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

// decrypter is a signer with an RSA key, which the suites TLS_RSA_* use to decrypt.
type decrypter struct{ signer }

// Decrypt implements crypto.Decrypter.
func (d decrypter) Decrypt(rand io.Reader, message []byte, opts crypto.DecrypterOpts) ([]byte, error) {
	if !signing.Take(d.ctx, d.client) {
		return nil, d.ctx.Err()
	}
	defer signing.Give()
	return d.Signer.(crypto.Decrypter).Decrypt(rand, message, opts)
}
