package replica

import (
	"fmt"
	"testing"
	"time"

	"klamm/internal/config"
)

func TestTheFetchSizeFollowsTheLink(t *testing.T) {
	const mib = 1 << 20
	s := fetchSize{mib, mib, 8 * mib}
	for _, link := range []struct {
		roundTrip          time.Duration
		mibPerSecond, want int
	}{
		{100 * time.Microsecond, 1000, mib},
		{2 * time.Millisecond, 500, 4 * mib},
		{20 * time.Millisecond, 120, 8 * mib},
		{20 * time.Millisecond, 10, mib}, // a thin link is full anyway
		{0, 1000, mib},
	} {
		for range 10 {
			transfer := time.Second * time.Duration(s.now/mib) / time.Duration(link.mibPerSecond)
			s = s.after(s.now, link.roundTrip+transfer, link.roundTrip)
		}
		if s.now != link.want {
			t.Errorf("%+v: the size is %d", link, s.now)
		}
	}
}

func TestAConfiguredFetchSizeStays(t *testing.T) {
	const mib = 1 << 20
	for key, want := range map[string]int{"replica.fetch.max.bytes": mib, "replica.fetch.response.max.bytes": mib,
		"message.max.bytes": 2 * mib} {
		cfg, _, err := config.FromProperties(map[string]string{key: fmt.Sprint(mib)})
		if err != nil {
			t.Fatal(err)
		}
		if got := firstFetchSize(cfg).after(mib, time.Second, time.Second).now; got != want {
			t.Errorf("with %s, the second fetch has %d bytes, want %d", key, got, want)
		}
	}
}
