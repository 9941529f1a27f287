package volume

import (
	"log/slog"
	"testing"

	"klamm/internal/base/vfs"
)

type place struct {
	device        vfs.Device
	total, usable int64
}

type places struct {
	vfs.Disks
	of map[string]place
}

func (p places) Allocated(string) int64                { return 0 }
func (p places) Device(dir string) (vfs.Device, error) { return p.of[dir].device, nil }
func (p places) Usage(dir string) (vfs.Usage, error) {
	return vfs.Usage{Total: p.of[dir].total, Usable: p.of[dir].usable}, nil
}

func TestADeviceIsNotAPoolOfSpace(t *testing.T) {
	first := place{vfs.Device{Number: 1}, 2 * gib, gib}
	for name, c := range map[string]struct {
		place
		owners int
		shares bool
	}{
		"a neighbour":      {first, 1, true},
		"a subvolume":      {place{vfs.Device{Number: 2}, 2 * gib, gib}, 2, true},
		"another disk":     {place{vfs.Device{Number: 2}, 2 * gib, gib + mib}, 2, false},
		"a project quota":  {place{vfs.Device{Number: 1, Project: 7}, 2 * gib, 0}, 2, false},
		"a server's quota": {place{first.device, gib, 0}, 2, false},
	} {
		disks := places{of: map[string]place{"/a": first, "/b": c.place}}
		s := NewSet(disks, func() Settings { return defaults }, slog.New(slog.DiscardHandler))
		a, _ := s.AddLogDir("/a", "reserve")
		b, _ := s.AddLogDir("/b", "reserve")
		if len(s.All()) != c.owners || a.SharesSpaceWith("/b") != c.shares || b.Status().Usable != c.usable {
			t.Errorf("%s: %d owners, shared %v, %+v", name, len(s.All()), a.SharesSpaceWith("/b"), b.Status())
		}
	}
}
