package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestChangesNameWhatFormerBrokersHaveKept(t *testing.T) {
	load := func(settings string) *Broker {
		b, _, err := Load("", strings.Fields(settings), nil)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	for _, c := range []struct {
		first, now string
		all        map[string]string
		want       string
	}{
		{"log.retention.hours=720", "", nil, "log.retention.ms=2592000000 true"},
		{"log.retention.hours=720", "log.retention.ms=2592000000", nil, ""},
		{"log.retention.hours=720", "", map[string]string{"log.retention.ms": "5"}, ""},
		{"log.retention.hours=720", "log.retention.ms=-1", nil, "log.retention.ms=2592000000 false"},
		{"log.retention.hours=1", "", nil, ""}, // the second broker kept more
		{"", "log.retention.bytes=5", nil, "log.retention.bytes=-1 true"},
		{"", "log.cleanup.policy=compact,delete", nil, "log.cleanup.policy=delete true"},
		{"log.cleaner.enable=false", "", nil, "log.cleaner.enable=false true"},
		{"offsets.retention.minutes=99999", "", nil, "offsets.retention.minutes=99999 true"},
		{"log.trash.locked=true", "", nil, "log.trash.locked=true false"},
	} {
		got, former := "", Peers{1: {load(c.first).Shared(), Shared{}}, 2: {load("").Shared(), Shared{}}}
		for _, change := range former.Changes(c.all, load(c.now).SharedWith(c.all)) {
			got += fmt.Sprint(change.Key, "=", change.Was, " ", change.KeepsLess)
		}
		if got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
