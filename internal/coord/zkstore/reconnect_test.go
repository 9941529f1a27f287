package zkstore

import (
	"context"
	"net"
	"net/netip"
	"testing"
	"time"

	"klamm/internal/coord"
)

// sessionInOutage opens a session with a timeout of 9 s, and then stops the servers.
func sessionInOutage(t *testing.T, f *fakeServer) coord.Session {
	t.Helper()
	s := f.open(t, Options{})
	t.Cleanup(func() { _ = s.Close() })
	sess, err := s.OpenSession(t.Context(), 9*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	f.set(func() { f.down = true })
	f.cut()
	return sess
}

// endsWithin waits until the session has ended or the time has passed, and reports whether it has ended.
func endsWithin(sess coord.Session, d time.Duration) bool {
	select {
	case <-sess.Done():
		return true
	case <-time.After(d):
		return false
	}
}

func TestASessionSurvivesAnOutageOfAlmostItsTimeout(t *testing.T) {
	// The local clock ends the session after 8.55 s.
	for outage := 7 * time.Second; outage < 8500*time.Millisecond; outage += 70 * time.Millisecond {
		inBubble(t, func(t *testing.T, f *fakeServer) {
			sess := sessionInOutage(t, f)
			time.Sleep(outage) // fake time
			f.set(func() { f.down = false })
			if endsWithin(sess, time.Minute) {
				t.Errorf("an outage of %v ended the session", outage)
			}
		})
	}
}

func TestALongOutageCausesAboutOneAttemptASecond(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fakeServer) {
		sessionInOutage(t, f)
		time.Sleep(time.Minute) // fake time
		f.set(func() {
			if each := f.dials / 2; each > 75 {
				t.Errorf("%d attempts for each server in a minute", each)
			}
		})
	})
}

func TestAResumedSessionEndsByTheTimeoutOfItsNewServer(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fakeServer) {
		const shorter = 2 * time.Second
		sess := sessionInOutage(t, f)
		time.Sleep(shorter) // fake time
		f.set(func() { f.down, f.sessions[sess.ID()] = false, shorter })
		if endsWithin(sess, time.Second) {
			t.Fatal("the session was not resumed")
		}
		f.set(func() { f.down = true })
		f.cut()
		if !endsWithin(sess, shorter) {
			t.Error("the server may have ended the session, but the client still uses it")
		}
	})
}

// A server outside the quorum accepts connections and then closes them.
func TestEveryAddressOfANameIsTried(t *testing.T) {
	addresses := []string{"192.0.2.1", "192.0.2.2", "192.0.2.3"}
	for _, healthy := range addresses {
		inBubble(t, func(t *testing.T, f *fakeServer) {
			s, err := Open(t.Context(), Options{
				Connect: "zookeeper:2181",
				Resolve: func(context.Context, string) (ips []netip.Addr, _ error) {
					for _, a := range addresses {
						ips = append(ips, netip.MustParseAddr(a))
					}
					return ips, nil
				},
				Dial: func(ctx context.Context, addr string) (net.Conn, error) {
					if addr == healthy+":2181" {
						return f.dial(ctx, addr)
					}
					client, server := net.Pipe()
					return client, server.Close()
				},
			})
			if err != nil {
				t.Fatalf("only %s works: %v", healthy, err)
			}
			_ = s.Close()
		})
	}
}
