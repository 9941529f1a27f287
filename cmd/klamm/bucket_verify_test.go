package main

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"klamm/internal/testkit/tests3"
)

func TestVerifyWaitsOutErrorsOfTheBucket(t *testing.T) {
	t.Parallel()
	s3 := tests3.Start(t)
	var requests atomic.Int32
	s3.Inject(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if requests.Add(1) <= 10 {
			tests3.Refuse(http.StatusServiceUnavailable, "SlowDown")(w, r, server)
		} else {
			server.ServeHTTP(w, r)
		}
	})
	out := command(t, 1, "bucket", "verify", s3.URL, "--credentials", s3.Credentials)
	if !strings.Contains(out, "Waiting for the bucket") || !strings.Contains(out, "no backup of klamm") {
		t.Error(out)
	}
}
