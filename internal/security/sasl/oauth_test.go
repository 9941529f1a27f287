package sasl

import (
	"errors"
	"strings"
	"testing"
	"time"

	"klamm/internal/testkit/fuzz"
)

func bearer() *oauthExchange {
	return &oauthExchange{validate: func(token string) (BearerToken, error) {
		if token != "good" {
			return BearerToken{}, errors.New("a secret reason")
		}
		return BearerToken{Subject: "alice", Expires: time.Unix(1, 0)}, nil
	}}
}

func TestABearerTokenIsTakenInItsMessage(t *testing.T) {
	for _, message := range []string{
		"n,,\x01auth=Bearer good\x01\x01",
		"n,a=alice,\x01auth=bearer good\x01traceId=7\x01\x01",
		"y,,\x01host=x\x01auth=Bearer good\x01\x01",
	} {
		answer, who, err := bearer().Step([]byte(message))
		if err != nil || who == nil || who.Principal != "User:alice" || who.Expires.IsZero() || len(answer) > 0 {
			t.Errorf("%q: %q, %+v, %v", message, answer, who, err)
		}
	}
	for _, message := range []string{"", "n", "n,,", "n,,\x01", "n,,\x01\x01", "n,,\x01auth=Bearer good", "n,,\x01auth=Bearer good\x01", "n,,\x01auth=Basic good\x01\x01",
		"n,,\x01auth=Bearer \x01\x01", "n,a=bob,\x01auth=Bearer good\x01\x01", "n,bob,\x01auth=Bearer good\x01\x01", "p=x,,\x01auth=Bearer good\x01\x01",
		"n,,\x01auth=Bearer good\x01auth=Bearer good\x01\x01"} {
		if _, who, err := bearer().Step([]byte(message)); err == nil || who != nil {
			t.Errorf("%q is accepted: %+v", message, who)
		}
	}
}

func TestABadTokenIsAnsweredWithTheReasonAndThenRefused(t *testing.T) {
	e := bearer()
	answer, who, err := e.Step([]byte("n,,\x01auth=Bearer bad\x01\x01"))
	if string(answer) != invalidToken || who != nil || err != nil {
		t.Errorf("the first answer is %q, %+v, %v", answer, who, err)
	}
	for _, next := range []string{"\x01", "n,,\x01auth=Bearer good\x01\x01"} {
		if _, who, err := e.Step([]byte(next)); who != nil || err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("after a bad token %q gives %+v, %v", next, who, err)
		}
	}
}

func FuzzBearerMessage(f *testing.F) {
	f.Add("n,a=alice,\x01auth=Bearer good\x01traceId=7\x01\x01")
	f.Fuzz(func(t *testing.T, message string) {
		fuzz.LimitAllocations(t, fuzz.Small, len(message))
		if _, who, err := bearer().Step([]byte(message)); err == nil && who != nil && !strings.Contains(message, "good") {
			t.Errorf("%q logs in", message)
		}
	})
}
