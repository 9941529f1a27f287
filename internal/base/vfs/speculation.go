package vfs

import (
	"cmp"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"sync"
	"syscall"
	"time"
)

// Speculative returns the space that the file system has taken beyond the ends of a tree's growing files. XFS takes up
// to a file's size for later writes. Usage counts that as used, but any write that needs it gets it. The call costs
// one system call for each file that was recently open for writing, and none on other file systems.
func Speculative(fsys FS) int64 {
	if o, ok := fsys.(*OS); ok && o.writers != nil {
		return o.writers.speculative(o.path)
	}
	return 0
}

// speculationLasts is how long a closed file may keep that space. XFS frees it every five minutes.
const speculationLasts = 10 * time.Minute

// writers knows the files of a tree that are open for writing, or recently were. A nil value ignores all calls.
type writers struct {
	mu     sync.Mutex                     // guards the fields below, and those of each written; not held during IO
	dirs   map[string]map[string]*written // by directory, so that its rename is cheap
	pruned time.Time
}

type written struct {
	handles int
	closed  time.Time
}

// handle is one opening of a written file. A nil value ignores close.
type handle struct {
	of   *writers
	file *written // nil after close
}

func (w *writers) opened(name string, flag int) *handle {
	if w == nil || flag&(os.O_WRONLY|os.O_RDWR) == 0 {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Since(w.pruned) > speculationLasts {
		w.pruneLocked()
	}
	dir, base := path.Dir(name), path.Base(name)
	if w.dirs[dir] == nil {
		w.dirs[dir] = map[string]*written{}
	}
	f := cmp.Or(w.dirs[dir][base], &written{})
	w.dirs[dir][base] = f
	f.handles++
	return &handle{w, f}
}

func (h *handle) close() {
	if h == nil {
		return
	}
	h.of.mu.Lock()
	defer h.of.mu.Unlock()
	if f := h.file; f != nil {
		f.handles, f.closed, h.file = f.handles-1, time.Now(), nil
	}
}

// renamed follows the files of a directory to its new name.
func (w *writers) renamed(oldName, newName string) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if files := w.dirs[oldName]; files != nil {
		delete(w.dirs, oldName)
		w.dirs[newName] = files
	}
}

func (w *writers) pruneLocked() {
	w.pruned = time.Now()
	for dir, files := range w.dirs {
		maps.DeleteFunc(files, func(_ string, f *written) bool {
			return f.handles == 0 && w.pruned.Sub(f.closed) > speculationLasts
		})
		if len(files) == 0 {
			delete(w.dirs, dir)
		}
	}
}

func (w *writers) names() (all []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for dir, files := range w.dirs {
		for base := range files {
			all = append(all, path.Join(dir, base))
		}
	}
	return all
}

// forget drops a file that has been closed since before a time.
func (w *writers) forget(name string, since time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	files := w.dirs[path.Dir(name)]
	if f := files[path.Base(name)]; f != nil && f.handles == 0 && f.closed.Before(since) {
		delete(files, path.Base(name))
	}
}

func (w *writers) speculative(root string) (bytes int64) {
	const rounding = 16 << 10 // the file's last block, and those with its extents
	began := time.Now()
	for _, name := range w.names() {
		if info, err := os.Lstat(filepath.Join(root, name)); err == nil && taken(info) > info.Size()+rounding {
			bytes += taken(info) - info.Size() - rounding
		} else {
			w.forget(name, began)
		}
	}
	return bytes
}

// taken returns the disk space of a real file.
func taken(info fs.FileInfo) int64 { return info.Sys().(*syscall.Stat_t).Blocks * 512 }
