package cluster

import "testing"

func TestAnAddressHasBracketsAroundIPv6(t *testing.T) {
	for host, want := range map[string]string{"b0": "b0:1", "127.0.0.1": "127.0.0.1:1", "::1": "[::1]:1"} {
		if got := (Endpoint{Host: host, Port: 1}).Addr(); got != want {
			t.Errorf("%s: %s, want %s", host, got, want)
		}
	}
}
