package provision

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"klamm/internal/protocol/config"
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
	replacing := func(pairs string) Options {
		return Options{Dir: dir, Life: options(dir, "a").Life, Replace: strings.Split(pairs, ",")}
	}
	admin := read(AdminFile)
	wantRefusal(t, options(dir, "x,y,z"), "--replace")
	for pairs, want := range map[string]string{"x": "former and the new", "d=x": "none of the hosts", "a=x,a=y": "twice",
		"a=x,b=x": "twice", "a=b": "broker 2", "a=x:1": "neither"} {
		wantRefusal(t, replacing(pairs), want)
	}

	if p := run(t, replacing("c=z,a=x,b=y")); len(p.Warnings) > 0 {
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
	if again := run(t, replacing("c=z,a=x,b=y")); len(again.Files) > 0 {
		t.Errorf("a repeat changes %s", again.Files[0].Name)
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
