package zkstore

import (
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
