package console

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"klamm/internal/testkit/fuzz"
)

// The cookie of a sign-in comes from the browser. No content makes the console redirect to another site.
func FuzzSignInCookie(f *testing.F) {
	for _, to := range []string{"/topics/a?tab=records", "//evil.example", `/a/../\evil.example`, "/\t/evil.example", "https://evil.example"} {
		f.Add(attempt{"state", "nonce", "verifier", to}.encode())
	}
	// Browsers read addresses this way (WHATWG URL Standard, "basic URL parser").
	browser := strings.NewReplacer("\t", "", "\n", "", "\r", "", `\`, "/")
	request := httptest.NewRequestWithContext(f.Context(), http.MethodGet, "/login/", nil)
	f.Fuzz(func(t *testing.T, cookie string) {
		fuzz.LimitAllocations(t, fuzz.Small, len(cookie))
		a := decodeAttempt(cookie)
		if again := decodeAttempt(a.encode()); again != a {
			t.Errorf("%q is %q after encoding and decoding", a, again)
		}
		w := httptest.NewRecorder()
		http.Redirect(w, request, a.to, http.StatusSeeOther) // this also cleans the path
		for _, to := range []string{a.to, w.Header().Get("Location")} {
			if read := browser.Replace(to); !strings.HasPrefix(read, "/") || strings.HasPrefix(read, "//") {
				t.Errorf("%q is not an address of the console", to)
			}
		}
	})
}
