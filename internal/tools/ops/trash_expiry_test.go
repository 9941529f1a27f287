package ops

import (
	"strings"
	"testing"
	"time"
)

func TestARestorationWarnsOfRecordsThatExpiredInTheTrash(t *testing.T) {
	now := time.Now()
	for _, c := range []struct {
		away, retention time.Duration
		bytes           Bytes
		want            string
	}{
		{3 * time.Hour, time.Hour, 1, "All its records"},
		{3 * time.Hour, 48 * time.Hour, 1, "Its records have aged by 3 h"},
		{time.Second, time.Hour, 1, ""},
		{3 * time.Hour, -time.Millisecond, 1, ""},
		{3 * time.Hour, time.Hour, 0, ""},
	} {
		d := DeletedTopic{DeletedAt: now.Add(-c.away), Bytes: c.bytes, On: map[int32]Bytes{1: c.bytes}}
		if got := expiry(&d, c.retention, now); !strings.HasPrefix(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

func TestARestorationDoesNotWarnOfRecordsThatAreYoungerThanTheRetention(t *testing.T) {
	now := time.Now()
	for age, warns := range map[time.Duration]bool{10 * time.Minute: false, 73 * time.Hour: true} {
		d := DeletedTopic{DeletedAt: now.Add(-5 * time.Minute), OldestAt: now.Add(-age), Bytes: 1}
		if got := expiry(&d, 72*time.Hour, now); (got != "") != warns {
			t.Errorf("records of %s: %q", age, got)
		}
	}
}
