package ops

import (
	"strings"
	"testing"

	"klamm/internal/base/spelling"
	"klamm/internal/klammapi"
)

func TestSettingsAsPeopleWriteThem(t *testing.T) {
	for _, c := range []struct{ key, text, raw, readable string }{
		{"retention.ms", "7d", "604800000", "7 days"},
		{"retention.ms", "forever", "-1", "forever"},
		{"retention.bytes", "1GiB", "1073741824", "1.1 GB"},
		{"retention.bytes", "-1", "-1", "no limit"},
		{"log.retention.hours", "2 days", "48", "2 days"},
		{"segment.ms", "90m", "5400000", "1 h 30 min"},
		{"cleanup.policy", "compact", "compact", "compact"},
		{"min.insync.replicas", "2", "2", "2"},
	} {
		raw, err := Raw(c.key, c.text)
		if err != nil || raw != c.raw {
			t.Errorf("Raw(%s, %s) = %s, %v, want %s", c.key, c.text, raw, err, c.raw)
		}
		if got := Readable(c.key, raw); got != c.readable {
			t.Errorf("Readable(%s, %s) = %s, want %s", c.key, raw, got, c.readable)
		}
	}
}

func TestNearestKnowsTypingMistakes(t *testing.T) {
	names := []string{"orders", "orders-dlq", "payments"}
	for typed, want := range map[string]string{"ordres": "orders", "paymnts": "payments", "x": "", "clicks": ""} {
		if got := spelling.Nearest(typed, names); got != want {
			t.Errorf("nearest to %q is %q, want %q", typed, got, want)
		}
	}
}

// Rules that deny have priority, and READ implies DESCRIBE.
func TestCheckDecidesAsTheAuthorizer(t *testing.T) {
	rules := []klammapi.Rule{
		{Principal: "User:a", Operation: "read", Kind: "topic", Name: "ord", Prefix: true, Host: "*"},
		{Principal: "User:*", Operation: "write", Kind: "topic", Name: "*", Host: "*"},
		{Principal: "User:a", Operation: "write", Kind: "topic", Name: "orders", Host: "*", Deny: true},
	}
	for _, c := range []struct {
		who, op, topic string
		want           bool
	}{
		{"User:a", "read", "orders", true}, {"User:a", "describe", "orders", true}, {"User:a", "read", "others", false},
		{"User:a", "write", "orders", false}, {"User:a", "write", "x", true}, {"User:b", "write", "orders", true}, {"User:b", "alter", "orders", false},
	} {
		got, err := Check(rules, nil, klammapi.Rule{Principal: c.who, Operation: c.op, Kind: "topic", Name: c.topic, Host: "*"})
		if err != nil || got.Allowed != c.want {
			t.Errorf("%s %s %s: %+v (%v), want %v", c.who, c.op, c.topic, got, err, c.want)
		}
	}
}

// A plan only moves copies that must move, and spreads them over the remaining brokers and racks.
func TestTypedValuesMeanTheSame(t *testing.T) {
	for value, want := range map[string]string{"604800000": "7d", "5400000": "90m", "1500": "1500", "-1": "-1", "9223372036854775807": "9223372036854775807"} {
		if got := Typed("retention.ms", value); got != want {
			t.Errorf("%s is typed as %s, want %s", value, got, want)
		}
	}
}

func TestAValueWithAnotherUnitGetsTheUnitsThatThereAre(t *testing.T) {
	for _, c := range [][3]string{
		{"retention.bytes", "1G", "GiB"}, {"retention.ms", "1h30m", "90m"}, {"retention.ms", "1y", "365d"}, {"log.retention.hours", "90m", "whole number"},
	} {
		_, err := Raw(c[0], c[1])
		if e, ok := err.(*Error); !ok || !strings.Contains(e.Next, c[2]) {
			t.Errorf("%q: %v", c, err)
		}
	}
}
