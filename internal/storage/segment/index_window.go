package segment

import (
	"slices"
	"sort"
)

// A consumer that catches up asks for one index entry after the other, and a search in the file takes up to ten reads.
// So an index keeps a window of the entries that follow its last search.
const windowEntries = 32

// indexWindow has consecutive stored entries. The index's mutex guards it.
type indexWindow struct {
	entries []indexEntry
	drops   int // a search that overlaps a drop may have read outdated entries
}

func (w *indexWindow) drop() { w.entries, w.drops = nil, w.drops+1 }

// floorInWindow is like floor. ok is false unless the window has that entry and its successor.
func (x *index) floorInWindow(key int64) (e indexEntry, ok bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	entries := x.window.entries
	n := sort.Search(len(entries), func(i int) bool { return entries[i].key > key })
	if n == 0 || n == len(entries) {
		return indexEntry{}, false
	}
	return entries[n-1], true
}

// moveWindow returns the stored entry i, and lets the window begin there.
func (v *indexView) moveWindow(i int) (indexEntry, error) {
	x := v.x
	b := v.buf[:min(windowEntries, v.stored-i)*x.width]
	if err := v.read(b, i); err != nil {
		return indexEntry{}, err
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if w := &x.window; w.drops == v.drops {
		w.entries = w.entries[:0]
		for entry := range slices.Chunk(b, x.width) {
			w.entries = append(w.entries, x.get(entry))
		}
	}
	return x.get(b), nil
}
