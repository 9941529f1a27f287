package certs

import (
	"crypto/x509"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"klamm/internal/config"
	"klamm/internal/testkit/testcluster"
)

func TestOnlyCertificatesThatMatterAreWatched(t *testing.T) {
	ca := testcluster.NewCA(t)
	own, clients := ca.Issue("broker"), testcluster.NewCA(t).CertPEM
	for trusted, want := range map[string]string{
		"":                   "[own]",
		own.CertPEM:          "[own]",
		clients + ca.CertPEM: "[own issuer trusted]",
		ca.CertPEM + strings.Repeat(clients, bundleSize): "[own issuer]",
	} {
		found, err := Inspect(&config.TLS{KeyStore: config.Store{Location: own.KeyStore}, Trusted: trusted}, "")
		var roles []string
		for _, c := range found {
			roles = append(roles, c.Role)
		}
		if fmt.Sprint(roles) != want || err != nil {
			t.Errorf("%v, %v; want %s", roles, err, want)
		}
	}
}

func TestACertificateIsDueInItsLastMonthOrQuarter(t *testing.T) {
	const day = 24 * time.Hour
	for _, c := range []struct {
		life, left time.Duration
		due        bool
	}{
		{365 * day, 31 * day, false}, {365 * day, 29 * day, true}, {90 * day, 29 * day, false}, {90 * day, 20 * day, true},
		{day, 8 * time.Hour, false}, {day, 5 * time.Hour, true}, {day, -time.Hour, true},
	} {
		end := time.Now().Add(c.left)
		cert := testcluster.NewCA(t).Sign(&x509.Certificate{NotBefore: end.Add(-c.life), NotAfter: end})
		use := Use{Name: "etcd", Stores: config.TLS{KeyStore: config.Store{Location: cert.CertFile}}, KeyFile: cert.KeyFile}
		var log strings.Builder
		w := Watch{Uses: func() []Use { return []Use{use} }, Log: slog.New(slog.NewTextHandler(&log, nil))}
		w.Look()
		if err := os.Remove(cert.CertFile); err != nil { // it stays known, and is logged once
			t.Fatal(err)
		}
		w.Look()
		got := w.Certificates()[0]
		if got.Due != c.due || got.Expired != (c.left < 0) || (strings.Count(log.String(), "\n") == 1) != c.due {
			t.Errorf("%+v: %#v\n%s", c, got, &log)
		}
	}
}
