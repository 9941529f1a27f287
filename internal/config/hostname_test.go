package config

import (
	"context"
	"strings"
	"testing"
)

// zone has the addresses of names, and the names of addresses.
type zone map[string]string

func (z zone) LookupHost(_ context.Context, host string) ([]string, error) {
	return strings.Fields(z[host]), nil
}

func (z zone) LookupAddr(ctx context.Context, addr string) ([]string, error) {
	return z.LookupHost(ctx, addr)
}

func TestTheCanonicalNameOfAHost(t *testing.T) {
	for name, c := range map[string]struct {
		zone zone
		want string
	}{
		"a full name":      {zone{"k1": "10.0.0.1", "10.0.0.1": "k1.test. k1", "k1.test": "10.0.0.1"}, "k1.test"},
		"IPv4 comes first": {zone{"k1": "fd00::1 10.0.0.1", "10.0.0.1": "k1.test.", "k1.test": "10.0.0.1"}, "k1.test"},
		"Debian's hosts":   {zone{"k1": "127.0.1.1", "127.0.1.1": "k1.test. k1", "k1.test": "127.0.1.1"}, "k1.test"},
		"a stale PTR":      {zone{"k1": "10.0.0.1", "10.0.0.1": "old.test.", "old.test": "10.0.0.9"}, "k1"},
		"no PTR":           {zone{"k1": "10.0.0.1"}, "k1"},
		"localhost":        {zone{"k1": "127.0.0.1", "127.0.0.1": "localhost k1", "localhost": "127.0.0.1"}, "k1"},
		"no address":       {zone{}, "k1"},
	} {
		if got, err := canonicalName(t.Context(), c.zone, "k1"); got != c.want || err != nil {
			t.Errorf("%s: %s, %v; want %s", name, got, err, c.want)
		}
	}
}
