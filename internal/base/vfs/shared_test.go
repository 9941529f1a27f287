package vfs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestStoresToASharedArrayAreReadBack(t *testing.T) {
	for name, s := range map[string]Shared{"files": SharedDir(t.TempDir()), "memory": &MemShared{}} {
		t.Run(name, func(t *testing.T) {
			first, err := s.Extend("a")
			must(t, err)
			second, err := s.Extend("a")
			must(t, err)
			must(t, s.Rename("a", "b"))
			_, err = s.Extend("a")
			must(t, errors.Join(err, s.Rename("b", "a")))
			first[1].Store(-7)
			second[0].Store(1 << 40)
			got, err := s.Read("a")
			if err != nil || len(got) != 2*len(first) || got[0] != 0 || got[1] != -7 || got[len(first)] != 1<<40 {
				t.Errorf("%v, %v", got, err)
			}
			must(t, errors.Join(s.Remove("a"), s.Remove("a")))
			first[1].Store(1)
			if _, err := s.Read("a"); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("after the removal: %v", err)
			}
		})
	}
}

func TestASharedArrayIsNoFileThatAnotherAccountHasPlaced(t *testing.T) {
	dir, victim := t.TempDir(), filepath.Join(t.TempDir(), "victim")
	must(t, os.WriteFile(victim, nil, 0o600))
	must(t, errors.Join(os.Symlink(victim, filepath.Join(dir, "symlink")), os.Link(victim, filepath.Join(dir, "link")),
		syscall.Mkfifo(filepath.Join(dir, "pipe"), 0o600)))
	for _, name := range []string{"symlink", "link", "pipe"} {
		_, readErr := SharedDir(dir).Read(name)
		if _, err := SharedDir(dir).Extend(name); err == nil || readErr == nil {
			t.Errorf("%s: read: %v, extend: %v", name, readErr, err)
		}
	}
}
