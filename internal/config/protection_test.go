package config

import (
	"testing"
	"time"
)

func TestProtectionEndsAtTheTimeInTheTopicsSettings(t *testing.T) {
	now := time.UnixMilli(1000)
	b := Default()
	b.ProtectedTopics = []string{"vault-*"}
	for _, c := range []struct {
		topic string
		set   map[string]string
		want  string
	}{
		{"a", nil, ""},
		{"a", map[string]string{DeletionProtectionKey: "true"}, DeletionProtectionKey},
		{"a", map[string]string{DeletionProtectionKey: "true", ProtectionEndsKey: "1001"}, DeletionProtectionKey},
		{"a", map[string]string{DeletionProtectionKey: "true", ProtectionEndsKey: "1000"}, ""},
		{"a", map[string]string{DeletionProtectionKey: "true", ProtectionEndsKey: "0"}, DeletionProtectionKey},
		{"a", map[string]string{DeletionProtectionKey: "true", ProtectionSuspendedKey: "1001"}, ""},
		{"a", map[string]string{DeletionProtectionKey: "true", ProtectionSuspendedKey: "1000"}, DeletionProtectionKey},
		{"vault-a", map[string]string{DeletionProtectionKey: "true", ProtectionEndsKey: "1000"}, ProtectedTopicsKey},
		{"vault-a", map[string]string{DeletionProtectionKey: "false"}, ""},
	} {
		if got := b.Protection(c.topic, c.set, now); got != c.want {
			t.Errorf("%s with %v is protected by %q, want %q", c.topic, c.set, got, c.want)
		}
	}
}
