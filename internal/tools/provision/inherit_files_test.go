package provision

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestANewHostGetsTheKeysOfTheBackupThatAllShare(t *testing.T) {
	dir := t.TempDir()
	for _, b := range run(t, options(dir, "a,b,c")).Brokers {
		editSettings(t, dir, b.Host, func(text string) string {
			return text + "bucket.key.file=/etc/klamm/key\nbucket.credentials=${config.dir}/login\n"
		})
		must(t, Write(b.Folder, []File{{"key", []byte("shared"), secret}, {"login", []byte(b.Host), secret}}))
	}
	warnings := run(t, options(dir, "a,b,c,d")).Warnings
	if len(warnings) != 1 || !strings.HasSuffix(warnings[0], "name: bucket.credentials") {
		t.Errorf("the warnings are %q", warnings)
	}
	run(t, Options{Dir: dir, Life: options(dir, "a").Life, Replace: []string{"b=y"}})
	for name, want := range map[string]string{"d/key": "shared", "d/login": "", "y/key": "shared", "y/login": "b"} {
		if got, _ := os.ReadFile(filepath.Join(dir, name)); string(got) != want {
			t.Errorf("%s has %q, want %q", name, got, want)
		}
	}
}
