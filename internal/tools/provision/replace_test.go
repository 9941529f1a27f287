package provision

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"klamm/internal/config"
)

func TestOtherHostsKeepTheIDsTheSettingsAndTheAdmin(t *testing.T) {
	dir := t.TempDir()
	for _, b := range run(t, options(dir, "a,b,c")).Brokers {
		editSettings(t, dir, b.Host, func(text string) string {
			return strings.ReplaceAll(text, ":2380", ":2381") + "log.retention.hours=720\nbroker.rack=" + b.Host + "\n"
		})
	}
	read := func(name string) map[string]string {
		all, _, err := config.ReadProperties(filepath.Join(dir, name))
		must(t, err)
		return all
	}
	admin := read(AdminFile)
	wantRefusal(t, options(dir, "x,y,z"), "--replace")
	for pairs, want := range map[string]string{"x": "former and the new", "d=x": "not one of the hosts", "a=x,a=y": "twice",
		"a=x,b=x": "twice", "a=b": "broker 2", "a=x:1": "neither"} {
		wantRefusal(t, replacing(dir, pairs), want)
	}

	if p := run(t, replacing(dir, "c=z,a=x,b=y")); len(p.Warnings) > 0 {
		t.Error(p.Warnings)
	}
	got := read("y/" + settingsFile)
	if got["broker.id"] != "2" || got["broker.rack"] != "b" || got["log.retention.hours"] != "720" ||
		got["etcd.cluster"] != "1@x:2381,2@y:2381,3@z:2381" || !strings.Contains(got["advertised.listeners"], "//y:9092") {
		t.Errorf("y has %v", got)
	}
	admin["bootstrap.servers"] = "x:9092,y:9092,z:9092"
	if !maps.Equal(admin, read(AdminFile)) {
		t.Errorf("the admin has %v", read(AdminFile))
	}
	if again := run(t, replacing(dir, "c=z,a=x,b=y")); len(again.Files) > 0 {
		t.Errorf("a repeat changes %s", again.Files[0].Name)
	}
}

func replacing(dir, pairs string) Options {
	return Options{Dir: dir, Life: options(dir, "a").Life, Replace: strings.Split(pairs, ",")}
}

func settingsOf(t *testing.T, dir, host string) map[string]string {
	t.Helper()
	all, _, err := config.ReadProperties(filepath.Join(dir, host, settingsFile))
	must(t, err)
	return all
}

func TestHostsThatAreReplacedOneByOneFindTheRunningMembers(t *testing.T) {
	dir := t.TempDir()
	run(t, options(dir, "a,b,c"))
	editSettings(t, dir, "a", func(text string) string { return "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n") })
	for _, step := range []struct{ former, host, members string }{
		{"c", "z", "1@a:2380,2@b:2380,3@z:2380"}, {"b", "y", "1@a:2380,2@y:2380,3@z:2380"},
		{"a", "x", "1@x:2380,2@y:2380,3@z:2380"}, {"z", "c2", "1@x:2380,2@y:2380,3@c2:2380"},
	} {
		p := run(t, replacing(dir, step.former+"="+step.host))
		if p.Loss != MinorityLost || len(p.Warnings) > 0 || settingsOf(t, dir, step.host)[rejoinKey] != "true" {
			t.Errorf("%s: loss %d, warnings %q, settings %v", step.host, p.Loss, p.Warnings, settingsOf(t, dir, step.host))
		}
		for _, b := range p.Brokers {
			if got := settingsOf(t, dir, b.Host)[membersKey]; got != step.members {
				t.Errorf("after %s, %s has the members %s", step.host, b.Host, got)
			}
		}
		must(t, os.RemoveAll(filepath.Join(dir, step.former)))
	}
}

func TestAMachineWithTheFormerNameOnlyGetsTheSettingToRejoin(t *testing.T) {
	dir := t.TempDir()
	run(t, options(dir, "a,b,c"))
	editSettings(t, dir, "c", func(text string) string { return text + rejoinKey + " = false\nbroker.rack=r" })
	want := settingsOf(t, dir, "c")
	want[rejoinKey] = "true"
	p := run(t, replacing(dir, "c=c"))
	if got := settingsOf(t, dir, "c"); len(p.Files) != 1 || !maps.Equal(got, want) {
		t.Errorf("%d files have changed, and c has %v", len(p.Files), got)
	}
	if again := run(t, replacing(dir, "c=c")); len(again.Files) > 0 {
		t.Errorf("a repeat changes %s", again.Files[0].Name)
	}
	editSettings(t, dir, "c", func(text string) string { return strings.Replace(text, "broker.rack=r", "", 1) })
	if p := run(t, options(dir, "a,b,c,d")); len(p.Warnings) > 0 {
		t.Errorf("a further host gets the warnings %q", p.Warnings)
	}
}

func TestTheLossDependsOnTheMembersThatAreLeft(t *testing.T) {
	for _, c := range []struct {
		hosts, pairs string
		want         Loss
	}{
		{"a,b,c,d", "d=x", MinorityLost}, {"a,b,c,d", "a=x,d=y", MinorityLost}, {"a,b,c", "a=x,b=y", QuorumLost},
		{"a,b,c,d", "a=x,b=y,c=z", MetadataLost}, {"a,b", "a=x", MetadataLost}, {"a,b", "b=x", MinorityLost},
	} {
		dir := t.TempDir()
		run(t, options(dir, c.hosts))
		p := run(t, replacing(dir, c.pairs))
		if rejoins := settingsOf(t, dir, "x")[rejoinKey] != ""; p.Loss != c.want || rejoins == (c.want == MetadataLost) {
			t.Errorf("%s of %s: the loss is %d, and x rejoins: %t", c.pairs, c.hosts, p.Loss, rejoins)
		}
	}
}

func TestAHostForARestoreIsWarnedOfADecommissionedMember(t *testing.T) {
	dir := t.TempDir()
	run(t, options(dir, "a,b,c,d"))
	must(t, os.RemoveAll(filepath.Join(dir, "a")))
	p := run(t, Options{Dir: dir, Life: options(dir, "a").Life, Replace: []string{"b=x", "c=y", "d=z"}})
	if len(p.Warnings) != 3 || !strings.HasPrefix(p.Warnings[0], "etcd.cluster of x names a, which has no folder") {
		t.Errorf("the warnings are %q", p.Warnings)
	}
}
