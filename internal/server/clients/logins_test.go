package clients

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"math/big"
	"net"
	"strings"
	"testing"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/certs"
)

// openSSLConn sends the first write of a client, which is its hello. In place of the others it sends the unencrypted
// alert unknown_ca, as OpenSSL does.
type openSSLConn struct {
	net.Conn
	greeted bool
}

func (c *openSSLConn) Write(b []byte) (int, error) {
	if !c.greeted {
		c.greeted = true
		return c.Conn.Write(b)
	}
	go io.Copy(io.Discard, c.Conn) // a pipe has no buffer for what the server still writes
	_, err := c.Conn.Write([]byte{21, 3, 3, 0, 2, 2, 48})
	return 0, errors.Join(err, net.ErrClosed)
}

func TestOpenSSLsAlertMeansThatItDistrustsTheBroker(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	cert, err := x509.CreateCertificate(nil, &x509.Certificate{SerialNumber: big.NewInt(1)}, &x509.Certificate{}, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	near, far := net.Pipe()
	defer near.Close()
	go tls.Client(&openSSLConn{Conn: far}, &tls.Config{ServerName: "kafka", RootCAs: x509.NewCertPool()}).Handshake()
	err = tls.Server(near, &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{cert}, PrivateKey: key}}}).Handshake()
	cause, detail := causeOfHandshake(errors.Join(wire.ErrHandshake, err))
	if cause != klammapi.CertificateDistrust || strings.Contains(detail, "MAC") {
		t.Errorf("the error %q has the cause %q: %s", err, cause, detail)
	}
}

// renew gives listener "tls" a new certificate.
func (r *rig) renew(life time.Duration) {
	id, err := r.ca.Issue(certs.Request{CommonName: "broker", Host: "tls", Life: life})
	r.check(err)
	r.certificate.Store(id)
}

func (r *rig) keyPair(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	id := r.certificate.Load()
	return &tls.Certificate{Certificate: [][]byte{id.Chain[0].Raw}, PrivateKey: id.Key}, nil
}

func (r *rig) certificatesOf(listener string) []klammapi.Certificate {
	if listener != "tls" {
		return nil
	}
	c := r.certificate.Load().Chain[0]
	return []klammapi.Certificate{{Role: klammapi.CertificateOwn, Subject: c.Subject.String(),
		Serial: c.SerialNumber.Text(16), NotAfter: c.NotAfter}}
}

// greet connects to listener "tls" as one of klamm's tools, or with a proof as a broker. Then a second passes.
func (r *rig) greet(trusted []*x509.Certificate, proof func() []byte) error {
	defer r.pass(time.Second)
	config := &tls.Config{ServerName: "tls", RootCAs: x509.NewCertPool()}
	for _, c := range trusted {
		config.RootCAs.AddCert(c)
	}
	dial := func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := r.network.Dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		r.t.Cleanup(func() { _ = conn.Close() })
		encrypted := tls.Client(conn, config)
		return encrypted, encrypted.HandshakeContext(ctx)
	}
	conn, err := wire.Dial(r.t.Context(), "tls:1", wire.ClientConfig{Dial: dial, Proof: proof})
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = conn.NegotiateVersions(r.t.Context())
	return err
}

func TestAnExpiredCertificateOfTheBrokerIsNamedAndEndsWithItsRenewal(t *testing.T) {
	withRig(t, func(r *rig) {
		r.pass(48 * time.Hour)
		if r.greet(r.ca.Chain, nil) == nil {
			t.Fatal("the client has accepted an expired certificate")
		}
		r.wantProblem(`the certificate "CN=broker" for listener tls expired on`, "Renew")
		r.renew(time.Hour)
		r.wantNoProblem("after the renewal")
		if r.greet(nil, nil) == nil {
			t.Fatal("the client has accepted an unknown CA")
		}
		r.wantProblem("Give the client the CA")
	})
}

func TestAFailedHandshakeEndsWhenABrokerConnectsFromItsAddress(t *testing.T) {
	withRig(t, func(r *rig) {
		if r.greet(nil, nil) == nil {
			t.Fatal("the client has accepted an unknown CA")
		}
		r.check(r.greet(r.ca.Chain, nil))
		r.wantProblem("It rejects the certificate") // a developer's tools run beside the application
		r.check(r.greet(r.ca.Chain, func() []byte { return []byte("proof") }))
		r.wantNoProblem("after the broker has connected")
	})
}
