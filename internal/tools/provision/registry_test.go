package provision

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"klamm/internal/config"
)

func registryOptions(dir, hosts string) Options {
	o := options(dir, hosts)
	o.Registry = true
	return o
}

// wantRegistries checks the address of each host of a plan, and that a broker would start with its file.
func wantRegistries(t *testing.T, p *Plan, want ...string) {
	t.Helper()
	var got []string
	for _, b := range p.Brokers {
		settings, doubts, err := config.ReadProperties(filepath.Join(b.Folder, settingsFile))
		must(t, err)
		_, err = config.CheckElsewhere(filepath.Join(b.Folder, settingsFile))
		if got = append(got, settings[registryKey]); err != nil || len(doubts) > 0 {
			t.Errorf("%s: %v, %v", b.Host, doubts, err)
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("the addresses are %q, want %q", got, want)
	}
}

func TestLaterAndReplacedHostsGetTheRegistry(t *testing.T) {
	dir := t.TempDir()
	wantRegistries(t, run(t, registryOptions(dir, "127.0.0.1")), "127.0.0.1:8081")
	wantRegistries(t, run(t, options(dir, "127.0.0.1,127.0.0.2,::1")), "127.0.0.1:8081", "127.0.0.2:8081", "[::1]:8081")
	replaced := run(t, Options{Dir: dir, Life: options(dir, "").Life, Replace: []string{"127.0.0.2=127.0.0.5"}})
	wantRegistries(t, replaced, "127.0.0.1:8081", "127.0.0.5:8081", "[::1]:8081")
}

func TestAnExistingClusterGetsTheRegistryOnce(t *testing.T) {
	dir := t.TempDir()
	wantRegistries(t, run(t, options(dir, "a,b,c")), "", "", "")
	editSettings(t, dir, "a", strings.TrimSpace)
	editSettings(t, dir, "b", strings.NewReplacer(":8080", ":8081").Replace)
	wantRefusal(t, registryOptions(dir, "a,b,c"), "has port 8081")
	editSettings(t, dir, "b", func(text string) string { return text + registryKey + "=0.0.0.0:8085\n" })

	p := run(t, registryOptions(dir, "a,b,c,d"))
	wantRegistries(t, p, "0.0.0.0:8081", "0.0.0.0:8085", "0.0.0.0:8081", "0.0.0.0:8081")
	if !slices.Equal(p.GetRegistry, []string{"a", "c"}) || p.Brokers[0].State != "changed" {
		t.Errorf("%q get it, and the hosts are %v", p.GetRegistry, p.Brokers)
	}
	if again := run(t, registryOptions(dir, "a,b,c,d")); len(again.Files) > 0 {
		t.Errorf("a second run writes %s", again.Files[0].Name)
	}
}

func TestARegistryThatWasRemovedOnlyReturnsWithTheOption(t *testing.T) {
	dir := t.TempDir()
	run(t, registryOptions(dir, "a"))
	editSettings(t, dir, "a", strings.NewReplacer(registryLines("a"), "").Replace)
	wantRegistries(t, run(t, options(dir, "a,b")), "", "")
	wantRegistries(t, run(t, registryOptions(dir, "a,b,c")), "0.0.0.0:8081", "0.0.0.0:8081", "0.0.0.0:8081")
}

func TestASecondHostDoesNotGetTheRegistryAddressOfTheFirst(t *testing.T) {
	dir := t.TempDir()
	run(t, options(dir, "127.0.0.1"))
	editSettings(t, dir, "127.0.0.1", func(text string) string { return text + registryKey + "=127.0.0.1:8081\n" })
	wantRegistries(t, run(t, options(dir, "127.0.0.1,127.0.0.2")), "127.0.0.1:8081", "")
}
