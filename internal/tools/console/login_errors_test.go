package console

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"klamm/internal/tools/ops"
)

func TestThePasswordIsOnlyBlamedIfABrokerHasRefusedIt(t *testing.T) {
	const tlsError = "x509: certificate signed by unknown authority"
	for _, c := range []struct {
		method, path string
		err          error
		want         string
	}{
		{http.MethodPost, "/login", &ops.Error{Cause: kerr.SaslAuthenticationFailed}, "the password is wrong"},
		{http.MethodPost, "/login", &ops.Error{Text: tlsError}, tlsError},
		{http.MethodGet, "/", errors.New(tlsError), tlsError},
	} {
		connect := func(context.Context, Login) (*ops.Client, error) { return nil, c.err }
		s, page := newTestServer(t, Options{NeedsLogin: c.path == "/login", Connect: connect}), httptest.NewRecorder()
		s.ServeHTTP(page, httptest.NewRequest(c.method, c.path, nil))
		wantText(t, page.Body.String(), c.want)
	}
}
