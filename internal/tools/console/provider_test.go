package console

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/oauth2"
)

func TestATokenIsRenewedOrItsPersonMustSignInAgain(t *testing.T) {
	jwt := func(name string) string {
		claims := fmt.Sprintf(`{"exp":%d}`, time.Now().Add(time.Hour).Unix())
		return name + "." + base64.RawURLEncoding.EncodeToString([]byte(claims)) + ".signature"
	}
	withID := func(access, id string) *oauth2.Token {
		return (&oauth2.Token{AccessToken: access, Expiry: time.Now().Add(24 * time.Hour)}).WithExtra(map[string]any{"id_token": id})
	}
	status := func(code int) error { return &oauth2.RetrieveError{Response: &http.Response{StatusCode: code}} }
	for name, c := range map[string]struct {
		kind, refreshToken string
		newID              bool
		failure            error
		want               string // the beginning of the token
		signIn             bool
	}{
		"a new access token":      {kind: accessToken, refreshToken: "r", want: "access2"},
		"a new ID token":          {kind: idToken, refreshToken: "r", newID: true, want: "id2"},
		"no new ID token":         {kind: idToken, refreshToken: "r", signIn: true},
		"no refresh token":        {kind: accessToken, signIn: true},
		"a revoked refresh token": {kind: accessToken, refreshToken: "r", failure: status(http.StatusBadRequest), signIn: true},
		"a provider that is down": {kind: accessToken, refreshToken: "r", failure: status(http.StatusBadGateway)},
	} {
		synctest.Test(t, func(t *testing.T) {
			source := &tokens{kind: c.kind, refresh: func(string) (*oauth2.Token, error) {
				if c.newID {
					return withID("opaque", jwt("id2")), nil
				}
				return withID(jwt("access2"), ""), c.failure
			}}
			first := withID(jwt("access1"), jwt("id1"))
			first.RefreshToken = c.refreshToken
			source.take(first)
			if got, err := source.get(t.Context()); err != nil || got != jwt(c.kind+"1") {
				t.Errorf("%s: at first %q, %v", name, got, err)
			}
			time.Sleep(2 * time.Hour) // fake time
			got, err := source.get(t.Context())
			if errors.Is(err, errSignInAgain) != c.signIn || (c.want == "") != (err != nil) || err == nil && got != jwt(c.want) {
				t.Errorf("%s: later %q, %v", name, got, err)
			}
		})
	}
}
