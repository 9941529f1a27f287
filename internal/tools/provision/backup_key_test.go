package provision

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"klamm/internal/config"
	"klamm/internal/storage/archive"
)

func TestTheBackupOfANewClusterHasOneKeyThatNoLaterRunReplaces(t *testing.T) {
	dir := t.TempDir()
	keyOf := func(host string) archive.KeyID {
		t.Helper()
		c, _, err := config.Load(filepath.Join(dir, host, settingsFile), []string{"bucket.url=s3://backups"}, nil)
		must(t, err)
		must(t, c.Refusals())
		keys, err := archive.ReadKeyring(c.Bucket.KeyFile)
		must(t, err)
		return keys.IDs[0]
	}
	run(t, options(dir, "a,b,c"))
	kept, err := archive.ReadKeyring(filepath.Join(dir, BackupKeyFile))
	must(t, err)
	run(t, options(dir, "a,b,c,d"))
	run(t, Options{Dir: dir, Life: options(dir, "a").Life, Replace: []string{"b=y"}, Renew: true})
	for _, host := range []string{"a", "c", "d", "y"} {
		if id := keyOf(host); id != kept.IDs[0] || id == archive.Unencrypted {
			t.Errorf("%s has the key %s, want %s", host, id, kept.IDs[0])
		}
	}

	must(t, os.RemoveAll(filepath.Join(dir, "b")))
	for _, host := range []string{"a", "c", "d", "y"} {
		must(t, Write(dir, []File{{host + "/" + BackupKeyFile, []byte(strings.Repeat("5a", 32)), secret}}))
	}
	if run(t, options(dir, "a,c,d,y,e")); keyOf("e") != keyOf("a") || keyOf("a") == kept.IDs[0] {
		t.Error("a changed key was replaced, or the new host lacks it")
	}
	must(t, os.Remove(filepath.Join(dir, "a", BackupKeyFile)))
	if warnings := run(t, options(dir, "a,c,d,y,e,f")).Warnings; !strings.Contains(strings.Join(warnings, ""), "f also needs the backup.key") {
		t.Errorf("with a missing key, the warnings are %q", warnings)
	}
}
