package volume

import (
	"sync"
	"time"

	"klamm/internal/base/vfs"
)

// settling makes a file system show the writes that it otherwise only counts at its next commit.
type settling struct {
	mu       sync.Mutex // held during a sync; taken before Volume.mu
	admitted int64      // before the last sync
	at       time.Time
}

// settlePause is the least time between two syncs for the space of removed files.
const settlePause = 2 * time.Second

// settle syncs such a volume when the writes since the last sync may have taken half of a class's room, which is rare
// unless it is almost full. It also does so while producers wait for the space of removed files.
func (v *Volume) settle(c Class) {
	t := &v.settling
	t.mu.Lock()
	defer t.mu.Unlock()
	s, admitted := v.Status(), v.admitted.Load()
	isStale := admitted-t.admitted > max(s.Room[c]/2, mib)
	isAwaited := s.Full && s.Pending > 0 && time.Since(t.at) > settlePause
	if !s.CountsLate || !isStale && !isAwaited {
		return
	}
	v.mu.Lock()
	dirs := v.guarded
	v.mu.Unlock()
	if len(dirs) > 0 {
		vfs.Settle(dirs[0])
	}
	t.admitted, t.at = admitted, time.Now()
	v.Refresh()
}

// NoteCopy counts bytes that were written to a directory which shares the volume's space. It may wait for the disk.
func (v *Volume) NoteCopy(bytes int64) {
	v.admitted.Add(bytes)
	v.settle(Copy)
	v.Refresh()
}
