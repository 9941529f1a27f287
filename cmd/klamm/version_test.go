package main

import (
	"runtime/debug"
	"testing"
)

func TestVersionNamesReleaseCommitAndDate(t *testing.T) {
	vcs := []debug.BuildSetting{{Key: "vcs.revision", Value: "0123456789abcdef0123"}, {Key: "vcs.time", Value: "2026-12-17T10:11:12Z"}}
	changed := append(vcs[:2:2], debug.BuildSetting{Key: "vcs.modified", Value: "true"})
	for _, c := range []struct {
		module   string
		settings []debug.BuildSetting
		want     string
	}{
		{"v1.4.0", vcs, "v1.4.0 (0123456789ab of 2026-12-17)"},
		{"v0.0.0-20261217101112-0123456789ab+dirty", changed, "devel (0123456789ab of 2026-12-17, changed since)"},
		{"v1.4.1-0.20261217101112-0123456789ab", vcs, "devel (0123456789ab of 2026-12-17)"},
		{"(devel)", nil, "devel (commit unknown)"},
		{"v1.4.0", nil, "v1.4.0 (commit unknown)"},
	} {
		if got := versionOf(&debug.BuildInfo{Main: debug.Module{Version: c.module}, Settings: c.settings}); got != c.want {
			t.Errorf("%s is %q, want %q", c.module, got, c.want)
		}
	}
}
