// Package tests3 runs gofakes3 on loopback, behind a handler that checks the access key and injects faults.
package tests3

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
)

// The keys that the server accepts. Both have Secret in them, so that tests can search for it.
const (
	Secret = "s3cr3t"
	Keys   = "[default]\naws_access_key_id = id-" + Secret + "\naws_secret_access_key = key-" + Secret + "\n"
)

// Fault handles a request in the place of the server, to which it may pass it on.
type Fault func(w http.ResponseWriter, r *http.Request, server http.Handler)

// Server has one empty bucket.
type Server struct {
	URL         string // for bucket.url
	Credentials string // a file with Keys
	fault       atomic.Pointer[Fault]
}

// Start starts a server for a test.
func Start(t testing.TB) *Server {
	t.Helper()
	s, backend := &Server{Credentials: filepath.Join(t.TempDir(), "credentials")}, s3mem.New()
	if err := errors.Join(backend.CreateBucket("backups"), os.WriteFile(s.Credentials, []byte(Keys), 0o600)); err != nil {
		t.Fatal(err)
	}
	s.Inject(nil)
	s3 := gofakes3.New(backend).Server()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch fault := *s.fault.Load(); {
		case !strings.Contains(r.Header.Get("Authorization"), "=id-"+Secret+"/"):
			Refuse(http.StatusForbidden, "InvalidAccessKeyId")(w, r, s3)
		case fault != nil:
			fault(w, r, s3)
		default:
			s3.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)
	s.URL = "s3://backups/prod?region=eu-1&endpoint=" + server.URL
	return s
}

// Inject sets the fault of all later requests. nil ends it.
func (s *Server) Inject(f Fault) { s.fault.Store(&f) }

// Page responds as a web server does with a file, in the place of S3.
func Page(status int, text string) Fault {
	return func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
		if text != "" {
			w.Header().Set("Etag", `"1"`)
			w.Header().Set("Last-Modified", "Thu, 17 Dec 2026 14:30:00 GMT")
		}
		w.WriteHeader(status)
		fmt.Fprint(w, text)
	}
}

// Refuse responds with an error that repeats the access key, as some servers do.
func Refuse(status int, code string) Fault {
	return func(w http.ResponseWriter, r *http.Request, _ http.Handler) {
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", code, r.Header.Get("Authorization"))
	}
}
