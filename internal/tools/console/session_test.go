package console

import (
	"testing"
	"time"
)

// Any user can sign in a thousand times, without a permission.
func TestOneUserCannotKeepOthersFromSigningIn(t *testing.T) {
	s := &newTestServer(t, Options{NeedsLogin: true}).sessions
	used := time.Now()
	signIn := func(user string) (string, *session, error) {
		se := &session{user: user}
		used = used.Add(time.Second)
		se.mu.used = used
		return s.add(se)
	}
	mira, _, _ := signIn("mira")
	oldest, _, _ := signIn("mallory")
	for range 2 * maxSessions {
		if _, _, err := signIn("mallory"); err != nil {
			t.Fatal(err)
		}
	}
	if _, replaced, err := signIn("noor"); err != nil || replaced.user != "mallory" {
		t.Fatalf("another user replaces %v: %v", replaced, err)
	}
	if s.mu.byKey[mira] == nil || s.mu.byKey[oldest] != nil || len(s.mu.byKey) != maxSessions {
		t.Errorf("%d sessions; mira's: %v, the oldest of mallory: %v", len(s.mu.byKey), s.mu.byKey[mira], s.mu.byKey[oldest])
	}
}
