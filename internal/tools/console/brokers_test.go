package console

import (
	"testing"
	"time"

	"klamm/internal/klammapi"
)

func TestOnlyAHealthyBrokerHasAGreenDot(t *testing.T) {
	for want, b := range map[string]klammapi.Broker{"": {}, "warn": {Silent: true}, "bad": {Dirs: "/disk2/log"}} {
		if got := (brokerCard{Broker: b}).Dot(); got != want {
			t.Errorf("%+v has the class %q, want %q", b, got, want)
		}
	}
}

func TestTheBrokersPageShowsTheBackupAndCertificatesOrThatTheyAreUnknown(t *testing.T) {
	p := brokersPage{Brokers: make([]brokerCard, 1)}
	wantText(t, rendered(t, "brokers", p, true), "Not known. Not all brokers", "Some may be missing", "not known now")

	day := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	p.Backup = &klammapi.Bucket{URL: "s3://backups/shop", Point: day, Age: 5000, Error: "access denied"}
	p.Backup.BucketHealth = klammapi.BucketHealth{Stored: 7, Measured: day, Damage: "is missing", CheckError: "no list"}
	p.Brokers[0].Certificates = []klammapi.Certificate{
		{Use: "listener SSL", Role: klammapi.CertificateOwn, Subject: "CN=kafka1", NotAfter: day, Expired: true},
	}
	wantText(t, rendered(t, "brokers", p, true),
		"s3://backups/shop", "s old", "access denied", "7 B", "is missing", "no list", "CN=kafka1", "expired", "2026-03-01")
}
