package provision

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"klamm/internal/config"
)

func editSettings(t *testing.T, dir, host string, edit func(string) string) {
	t.Helper()
	path := filepath.Join(dir, host, settingsFile)
	text, err := os.ReadFile(path)
	must(t, err)
	must(t, os.WriteFile(path, []byte(edit(string(text))), secret))
}

func TestANewHostGetsTheSettingsThatTheOthersShare(t *testing.T) {
	dir := t.TempDir()
	for _, b := range run(t, options(dir, "a,b,c")).Brokers {
		editSettings(t, dir, b.Host, func(text string) string {
			return strings.NewReplacer("auto.create.topics.enable=false\n", "", "web.access=full", "web.access=read").Replace(text) +
				"log.retention.hours = 720\nbucket.url=s3://backup/\\\n  prod\nbucket.credentials=/etc/aws\nbroker.rack=one\n" +
				`ssl.keystore.password=s\\é` + "\nssl.key.password=secret-" + b.Host + "\n"
		})
	}
	editSettings(t, dir, "b", func(text string) string { return text + "log.retention.bytes=5\n" })
	p := run(t, options(dir, "a,b,c,d"))
	got, doubts, err := config.ReadProperties(filepath.Join(dir, "d", settingsFile))
	must(t, err)
	for key, want := range map[string]string{
		"log.retention.hours": "720", "bucket.url": "s3://backup/prod", "web.access": "read", "ssl.keystore.password": `s\é`, "broker.id": "4",
		"auto.create.topics.enable": "", "broker.rack": "", "ssl.key.password": "", "log.retention.bytes": "",
	} {
		if got[key] != want {
			t.Errorf("%s is %q, want %q", key, got[key], want)
		}
	}
	if len(doubts) > 0 || len(p.Warnings) != 2 || !strings.HasSuffix(p.Warnings[1], ": bucket.credentials") ||
		!strings.Contains(p.Warnings[0], ": broker.rack, log.retention.bytes, ssl.key.password. ") {
		t.Errorf("the warnings are %q and %v", p.Warnings, doubts)
	}
	if again := run(t, options(dir, "a,b,c,d")); len(again.Warnings)+len(again.Inherited) > 0 {
		t.Errorf("without a new host: %q, %q", again.Warnings, again.Inherited)
	}
}

func TestASecondHostDoesNotGetTheAddressesOfTheFirst(t *testing.T) {
	dir := t.TempDir()
	run(t, options(dir, "one"))
	editSettings(t, dir, "one", strings.NewReplacer("0.0.0.0", "one", "9092", "19092").Replace)
	if p := run(t, options(dir, "one,two")); len(p.Inherited) > 0 {
		t.Errorf("it gets %q", p.Inherited)
	}
	editSettings(t, dir, "one", func(text string) string { return text + `x=\u1` })
	wantRefusal(t, options(dir, "one,two"), "would not start")
	renewal := options(dir, "one,two")
	renewal.Renew = true
	if p := run(t, renewal); !strings.Contains(p.Warnings[0], "would not start") {
		t.Errorf("a renewal has the warnings %q", p.Warnings)
	}
	renewal.Hosts = append(renewal.Hosts, "three")
	wantRefusal(t, renewal, "needs the settings of the others")
}

func TestTheFactorsOfASingleHostGoWhenTheClusterGrows(t *testing.T) {
	for name, c := range map[string]struct {
		lines string
		stay  bool
	}{
		"as release 0.6.0 wrote them": {replicationLines(1, 1), false},
		"saved on Windows":            {strings.ReplaceAll(replicationLines(1, 1), "\n", "\r\n"), false},
		"of the operator":             {"default.replication.factor=1\n", true},
	} {
		dir := t.TempDir()
		run(t, options(dir, "a"))
		file, err := os.ReadFile(filepath.Join(dir, "a", settingsFile))
		must(t, err)
		must(t, os.WriteFile(filepath.Join(dir, "a", settingsFile), append(file, c.lines...), secret))
		run(t, options(dir, "a,b,c"))
		for _, host := range []string{"a", "b", "c"} {
			settings, _, err := config.ReadProperties(filepath.Join(dir, host, settingsFile))
			must(t, err)
			if _, isSet := settings[config.DefaultFactorKey]; isSet != c.stay || settings[config.OffsetsFactorKey] != "" {
				t.Errorf("%s: %s has %v", name, host, settings)
			}
		}
	}
}

func TestTheThirdHostBringsThreeEtcdMembers(t *testing.T) {
	dir := t.TempDir()
	run(t, options(dir, "a"))
	const one, three = "1@a:2380", "1@a:2380,2@b:2380,3@c:2380"
	for _, step := range []struct{ hosts, members string }{{"a,b", one}, {"a,b,c", three}, {"a,b,c,d", three}} {
		run(t, options(dir, step.hosts))
		for host := range strings.SplitSeq(step.hosts, ",") {
			c, _, err := config.Load(filepath.Join(dir, host, settingsFile), nil, nil)
			must(t, err)
			joins := step.members == three && (host == "b" || host == "c")
			if got, _ := c.Get(membersKey); got != step.members || c.Etcd.Replace != joins {
				t.Errorf("with %s, %s has the members %s, and adds its own: %t", step.hosts, host, got, c.Etcd.Replace)
			}
		}
	}
}
