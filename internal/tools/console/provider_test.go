package console

import (
	"testing"

	"golang.org/x/oauth2"
)

func TestTheBrokerGetsATokenThatItCanCheck(t *testing.T) {
	opaque := &oauth2.Token{AccessToken: "opaque"}
	for name, tc := range map[string]struct {
		token *oauth2.Token
		want  string
	}{
		"a JWT":                          {&oauth2.Token{AccessToken: "a.b.c"}, "a.b.c"},
		"opaque, with a new ID token":    {opaque.WithExtra(map[string]any{"id_token": "new"}), "new"},
		"opaque, without a new ID token": {opaque, "first"},
	} {
		if got := tokenForBroker(tc.token, "first"); got != tc.want {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
	}
}
