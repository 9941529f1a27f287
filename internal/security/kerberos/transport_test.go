package kerberos

import (
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jcmturner/gokrb5/v8/iana/errorcode"

	"klamm/internal/testkit/fuzz"
)

// serveTCP returns the address of a server that sends the same bytes on each connection.
func serveTCP(t *testing.T, answer string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			_, _ = io.WriteString(c, answer)
			_, _ = io.Copy(io.Discard, c)
			_ = c.Close()
		}
	}()
	return l.Addr().String()
}

// realmAt returns the text of a krb5.conf that allows only TCP.
func realmAt(addrs ...string) string {
	return "[libdefaults]\ndns_lookup_kdc = false\nudp_preference_limit = 1\n[realms]\n" + testRealm + " = {\nkdc = " + strings.Join(addrs, "\nkdc = ") + "\n}\n"
}

// The first four bytes of an answer are its length, and nothing proves who has sent them.
func TestAWrongLengthFromAKDCTakesNoMemory(t *testing.T) {
	addr, dir := serveTCP(t, "HTTP/1.1 400 Bad Request\r\n\r\n"), t.TempDir()
	c := Credentials{Service: "kafka", Principal: "alice@" + testRealm, Keytab: filepath.Join(dir, "keytab")}
	keys, err := keysOf(t, "alice", "secret").Marshal()
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, c.Keytab, keys)
	writeFile(t, filepath.Join(dir, "krb5.conf"), []byte(realmAt(addr)))
	t.Setenv("KRB5_CONFIG", filepath.Join(dir, "krb5.conf"))
	fuzz.LimitAllocations(t, fuzz.Small, 0)
	if _, err := c.requestTicket("broker"); err == nil || !strings.Contains(err.Error(), addr+" over tcp: the answer claims") {
		t.Errorf("the error does not name the KDC and the reason: %v", err)
	}
}

func TestARequestReachesTheKDCThatWorks(t *testing.T) {
	realms := parseRealms(t, realmAt(serveTCP(t, "SSH-2.0"), serveTCP(t, "\x00\x00\x00\x02ok"), serveTCP(t, "\x00\x00\x00\x00")))
	for range 20 { // the order is random
		if got, err := sendToKDC(realms, testRealm, []byte("request")); string(got) != "ok" {
			t.Fatalf("%q, %v", got, err)
		}
	}
}

// serveBoth returns an address that answers "tcp" over TCP, and the datagram over UDP.
func serveBoth(t *testing.T, datagram []byte) string {
	for range 10 { // another program may have the same port of UDP
		addr := serveTCP(t, "\x00\x00\x00\x03tcp")
		c, err := net.ListenPacket("udp", addr)
		if err != nil {
			continue
		}
		t.Cleanup(func() { _ = c.Close() })
		go func() {
			if _, from, err := c.ReadFrom(make([]byte, 100)); err == nil {
				_, _ = c.WriteTo(datagram, from)
			}
		}()
		return addr
	}
	t.Fatal("no port is free for both TCP and UDP")
	return ""
}

func TestLargeMessagesUseTCP(t *testing.T) {
	for i, c := range []struct {
		limit    int
		datagram []byte
		want     string
	}{{100, []byte("udp"), "udp"}, {5, []byte("udp"), "tcp"}, {100, refusalOf(t, errorcode.KRB_ERR_RESPONSE_TOO_BIG, nil), "tcp"}} {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			realms := parseRealms(t, realmAt(serveBoth(t, c.datagram)))
			realms.LibDefaults.UDPPreferenceLimit = c.limit
			if got, err := sendToKDC(realms, testRealm, []byte("request")); string(got) != c.want {
				t.Errorf("%q, %v, want %q", got, err, c.want)
			}
		})
	}
}
