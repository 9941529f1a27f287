package kafkatool

import (
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestEveryErrorCodeHasKafkasException(t *testing.T) {
	text, err := os.ReadFile("testdata/exceptions-3.9.1.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range strings.Split(strings.TrimSpace(string(text)), "\n")[1:] {
		var code int16
		var want string
		if _, err := fmt.Sscan(line, &code, &want); err != nil {
			t.Fatal(line, err)
		}
		e := kerr.TypedErrorForCode(code)
		if got := exception(e, "why"); got != want+": why" {
			t.Errorf("%s: got %s, want %s", e.Message, got, want)
		}
	}
}

func TestARefusedCertificateIsNoTimeout(t *testing.T) {
	err := fmt.Errorf("unable to dial: %w", &tls.CertificateVerificationError{Err: errors.New("unknown authority")})
	if got, want := exception(err, ""), kafkaErrors+"SslAuthenticationException: SSL handshake failed: unknown authority"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestTheErrorOfEachBrokerIsPrintedOnce(t *testing.T) {
	unmapped := kadm.ShardError{Broker: kadm.BrokerDetail{NodeID: -1}, Err: errors.New("no metadata")}
	got := errorText(&kadm.ShardErrors{Name: "ListGroups", Errs: []kadm.ShardError{
		unmapped,
		{Broker: kadm.BrokerDetail{NodeID: 2}, Err: kerr.RequestTimedOut},
		{Broker: kadm.BrokerDetail{NodeID: 0}, Err: errors.New("connection reset")},
		unmapped,
	}})
	const want = `ListGroups failed at broker 0: connection reset
ListGroups failed at broker 2: org.apache.kafka.common.errors.TimeoutException: The request timed out.
no metadata`
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
