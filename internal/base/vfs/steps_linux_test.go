package vfs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

const largeFile = 3*removalStep + 5

// freedSizes is a Guard that only notes removals.
type freedSizes struct {
	Guard
	sizes []int64
}

func (g *freedSizes) Remove(size func() int64, remove func() error) error {
	g.sizes = append(g.sizes, size())
	return remove()
}

func withLargeFile(t *testing.T) (dir *OS, path string) {
	path = filepath.Join(t.TempDir(), "large")
	dir, err := OpenOS(filepath.Dir(path))
	if err := errors.Join(err, os.WriteFile(path, nil, FilePerm), os.Truncate(path, largeFile)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = dir.Close() })
	return dir, path
}

func TestALargeFileLosesItsNameAndThenItsPieces(t *testing.T) {
	for pauses, want := range map[int][]int64{1: {5, 3 * removalStep}, 9: {5, removalStep, removalStep, removalStep}} {
		dir, path := withLargeFile(t)
		freed := &freedSizes{}
		dir.SetGuard(freed)
		err := RemoveInSteps(dir, "large", func() bool {
			if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("a part of the file has a name: %v", err)
			}
			return len(freed.sizes) < pauses
		})
		if err != nil || !slices.Equal(freed.sizes, want) {
			t.Errorf("freed %v, want %v; error: %v", freed.sizes, want, err)
		}
	}
}

func TestARemovedFileStaysWholeForItsReader(t *testing.T) {
	dir, path := withLargeFile(t)
	reader, err := os.Open(path)
	if err := errors.Join(err, RemoveInSteps(dir, "large", func() bool { return true })); err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	if _, err := reader.ReadAt(make([]byte, 1), largeFile-1); err != nil {
		t.Error(err)
	}
}

func TestARemovedFileStaysWholeUnderItsOtherName(t *testing.T) {
	for _, link := range []func(from, to string) error{os.Link, os.Symlink} {
		dir, path := withLargeFile(t)
		t.Chdir(dir.Path())
		if err := errors.Join(link("large", "link"), RemoveInSteps(dir, "link", func() bool { return true })); err != nil {
			t.Fatal(err)
		}
		if info, err := os.Stat(path); err != nil || info.Size() != largeFile {
			t.Errorf("left: %+v, %v", info, err)
		}
	}
}
