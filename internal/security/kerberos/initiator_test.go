package kerberos

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
)

// issue returns alice's ticket for the broker. It is valid for an hour.
func issue(t testing.TB) (ticket, error) {
	name, _ := types.ParseSPNString("alice")
	to, _ := types.ParseSPNString(service)
	now := time.Now().UTC().Truncate(time.Second)
	ends := now.Add(time.Hour)
	sealed, key, err := messages.NewTicket(name, testRealm, to, testRealm, types.NewKrbFlags(), keysOf(t, service, "secret"), cipher, 1, now, now, ends, ends)
	return ticket{Ticket: sealed, key: key, client: name, clientRealm: testRealm, ends: ends}, err
}

func TestAClientAcceptsOnlyTheAnswerToItsOwnLogin(t *testing.T) {
	i, server := &Initiator{request: func(string) (ticket, error) { return issue(t) }}, acceptor(t).Begin()
	login, first, err := i.Begin(t.Context(), "broker:9092")
	if err != nil {
		t.Fatal(err)
	}
	offer, _, err := server.Step(first)
	if err != nil {
		t.Fatal(err)
	}
	last, err := login.Finish(offer)
	if err != nil {
		t.Fatal(err)
	}
	if _, user, err := server.Step(last); user != "alice" {
		t.Errorf("logged in as %q: %v", user, err)
	}
	next, _, _ := i.Begin(t.Context(), "broker:9092")
	for n := range len(offer) + 1 {
		if _, err := next.Finish(offer[:n]); err == nil {
			t.Errorf("the next login accepts %d bytes of the recorded answer", n)
		}
	}
}

func TestLoginsDoNotWaitForTheKDCWhileTheTicketIsValid(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests atomic.Int32
		down := errors.New("the KDC does not answer")
		i := &Initiator{request: func(string) (ticket, error) {
			if requests.Add(1) == 1 {
				return issue(t)
			}
			time.Sleep(10 * time.Second)
			return ticket{}, down
		}}
		for _, step := range []struct {
			pause    time.Duration
			requests int32
			err      error
		}{{0, 1, nil}, {time.Second, 1, nil}, {refreshAfter, 2, nil}, {time.Second, 2, nil}, {time.Hour, 3, down}} {
			time.Sleep(step.pause)
			began := time.Now()
			_, _, err := i.Begin(t.Context(), "broker:9092")
			if synctest.Wait(); !errors.Is(err, step.err) || requests.Load() != step.requests || err == nil && time.Since(began) > 0 {
				t.Errorf("%+v: %v after %v and %d requests", step, err, time.Since(began), requests.Load())
			}
		}
	})
}
