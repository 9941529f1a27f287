package main

import (
	"os"
	"runtime/debug"
	"strings"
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
		{"v0.0.0-20261217101112-0123456789ab+dirty", changed, release + " (0123456789ab of 2026-12-17, changed since)"},
		{"v1.4.1-0.20261217101112-0123456789ab", vcs, release + " (0123456789ab of 2026-12-17)"},
		{"(devel)", nil, release + " (commit unknown)"},
		{"v1.4.0", nil, "v1.4.0 (commit unknown)"},
	} {
		if got := versionOf(&debug.BuildInfo{Main: debug.Module{Version: c.module}, Settings: c.settings}); got != c.want {
			t.Errorf("%s is %q, want %q", c.module, got, c.want)
		}
	}
}

func TestTheChangelogBeginsWithThisRelease(t *testing.T) {
	text, err := os.ReadFile("../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	_, releases, _ := strings.Cut(string(text), "\n## ")
	if first, _, _ := strings.Cut(releases, "\n"); first != release {
		t.Errorf("CHANGELOG.md begins with %q, but this is release %s", first, release)
	}
}
