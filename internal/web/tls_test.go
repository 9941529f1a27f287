package web

import (
	"bytes"
	"crypto/tls"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/security/certs"
)

func TestOtherMachinesGetTheConsoleOnlyWithTLS(t *testing.T) {
	pages := withTLSOnly(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	for _, c := range []struct {
		method, address, from string
		status                int
		location              string
	}{
		{http.MethodGet, "https://kafka:8080/topics", "192.0.2.1:1", http.StatusOK, ""},
		{http.MethodGet, "http://kafka:8080/topics", "127.0.0.1:1", http.StatusOK, ""},
		{http.MethodGet, "http://kafka:8080/topics?filter=a", "192.0.2.1:1", http.StatusTemporaryRedirect, "https://kafka:8080/topics?filter=a"},
		{http.MethodPost, "http://kafka:8080/login", "192.0.2.1:1", http.StatusForbidden, ""},
	} {
		rec, r := httptest.NewRecorder(), httptest.NewRequest(c.method, c.address, nil)
		r.RemoteAddr = c.from
		if pages.ServeHTTP(rec, r); rec.Code != c.status || rec.Header().Get("Location") != c.location {
			t.Errorf("%+v: status %d, %v", c, rec.Code, rec.Header())
		}
	}
}

func TestARenewedCertificateIsUsedAndABrokenOneIsNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		issue := func() (cert, key string) {
			authority, err := certs.OpenAuthority(t.TempDir())
			if err == nil {
				cert, err = authority.Issue("kafka")
			}
			if err != nil {
				t.Fatal(err)
			}
			return cert, strings.TrimSuffix(cert, ".pem") + ".key"
		}
		cert, key := issue()
		c, err := openCertificate(cert, key, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		first, _ := c.get(&tls.ClientHelloInfo{})
		newCert, newKey := issue()
		for i, files := range [][2]string{{newCert, cert}, {newKey, key}} { // in between, the files do not match
			if err := os.Rename(files[0], files[1]); err != nil {
				t.Fatal(err)
			}
			time.Sleep(certificateCheck) // fake time
			if now, err := c.get(&tls.ClientHelloInfo{}); err != nil || bytes.Equal(now.Certificate[0], first.Certificate[0]) != (i == 0) {
				t.Errorf("wrong certificate after %d files were replaced, error %v", i+1, err)
			}
		}
	})
}
