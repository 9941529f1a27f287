package devcontrol

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestSocketsNeedAPrivateDirectory(t *testing.T) {
	dir, link := t.TempDir(), filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(dir, link); err != nil {
		t.Fatal(err)
	}
	for mode, private := range map[os.FileMode]bool{0o700: true, 0o750: false, 0o777: false} {
		if err := os.Chmod(dir, mode); err != nil {
			t.Fatal(err)
		}
		if (checkPrivate(dir) == nil) != private || checkPrivate(link) == nil {
			t.Errorf("mode %v: %v; by a link: %v", mode, checkPrivate(dir), checkPrivate(link))
		}
	}
}

func TestOnlyLocalPortsHaveASocket(t *testing.T) {
	for _, address := range []string{"kafka.example:9092", "127.0.0.1:../x", "127.0.0.1", ""} {
		if path, err := socketOf(address); !errors.Is(err, ErrNoCluster) {
			t.Errorf("%q: %q, %v", address, path, err)
		}
	}
}
