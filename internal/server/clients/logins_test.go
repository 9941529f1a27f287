package clients

import (
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"math/big"
	"net"
	"strings"
	"testing"

	"klamm/internal/protocol/klammapi"
	"klamm/internal/protocol/wire"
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
