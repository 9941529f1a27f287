package kafkatool

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestTheFirstConnectionWaitsForOneOfTheSeeds(t *testing.T) {
	refusal := &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	for name, c := range map[string]struct {
		err                  error
		aStarts, bStarts     time.Duration
		waits                time.Duration
		connects, printsNote bool
	}{
		"running":         {refusal, 0, time.Hour, 0, true, false},
		"starting":        {refusal, time.Second, time.Hour, 1500 * time.Millisecond, true, true},
		"another runs":    {refusal, time.Hour, 0, 0, false, false},
		"another starts":  {refusal, time.Hour, time.Second, 1500 * time.Millisecond, false, true},
		"none starts":     {refusal, time.Hour, time.Hour, 59500 * time.Millisecond, false, true},
		"unknown name":    {&net.OpError{Op: "dial", Err: &net.DNSError{IsNotFound: true}}, time.Hour, time.Hour, 0, false, false},
		"bad certificate": {&tls.CertificateVerificationError{}, time.Hour, time.Hour, 0, false, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			began, noted := time.Now(), false
			dial := awaitingStart(func(_ context.Context, _, addr string) (net.Conn, error) {
				if time.Since(began) < map[string]time.Duration{"a": c.aStarts, "b": c.bStarts}[addr] {
					return nil, c.err
				}
				conn, _ := net.Pipe()
				return conn, nil
			}, []string{"a", "b"}, time.Minute, func(string, error) { noted = true })
			_, err := dial(t.Context(), "tcp", "a")
			_, _ = dial(t.Context(), "tcp", "b") // does not wait again
			if waited := time.Since(began); waited != c.waits || (err == nil) != c.connects || noted != c.printsNote {
				t.Errorf("%s: waited %v, connected %v, printed a note %v", name, waited, err == nil, noted)
			}
		})
	}
}

func TestAdminToolsWaitForABrokerButHealthChecksDoNot(t *testing.T) {
	for command, want := range map[string]string{
		"kafka-consumer-groups --list": "; retrying",
		"kafka-broker-api-versions":    "Cannot reach a broker",
	} {
		ctx, end := context.WithCancelCause(t.Context())
		words := strings.Fields(command + " --bootstrap-server 127.0.0.1:1")
		Main(ctx, words[0], words[1:], nil, io.Discard, firstLine(end))
		if text := context.Cause(ctx); text == nil || !strings.Contains(text.Error(), want) {
			t.Errorf("%s: %v", command, text)
		}
	}
}
