package volume

import (
	"context"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"

	"klamm/internal/base/vfs"
)

// Set has the volumes of a broker. It is safe for concurrent use.
type Set struct {
	disks    vfs.Disks
	settings func() Settings
	log      *slog.Logger

	mu      sync.Mutex // guards the fields below; not held during IO
	members []*member
	running context.Context // that of Run
}

type member struct {
	*Volume
	stop context.CancelFunc
	work sync.WaitGroup
}

// NewSet returns an empty set.
func NewSet(disks vfs.Disks, settings func() Settings, log *slog.Logger) *Set {
	return &Set{disks: disks, settings: settings, log: log}
}

// AddLogDir returns the owner of a log dir's volume. The first directory on a volume has the reserve, in a file of the
// given name. Nothing is written before Run.
func (s *Set) AddLogDir(dir, reserveName string) (*Volume, error) {
	return s.open(dir, reserveName, s.settings)
}

// Add does the same for other directories, after the log dirs. The configured floor is not meant for their volumes,
// which may be much smaller.
func (s *Set) Add(dir, reserveName string) (*Volume, error) {
	return s.open(dir, reserveName, func() Settings {
		settings := s.settings()
		settings.Floor = -1
		return settings
	})
}

func (s *Set) open(dir, reserveName string, settings func() Settings) (*Volume, error) {
	device, err := s.disks.Device(dir)
	if err != nil {
		return nil, err
	}
	m := &member{stop: func() {}}
	m.Volume = New(dir, func() (vfs.Usage, error) { return s.disks.Usage(dir) }, settings)
	m.device, m.log = device, s.log
	m.reserve.disks, m.reserve.path = s.disks, filepath.Join(dir, reserveName)
	m.reserve.measure()
	v := s.add(m)
	v.Refresh()
	return v, nil
}

func (s *Set) add(m *member) *Volume {
	holders := slices.DeleteFunc(s.All(), func(v *Volume) bool { return !v.Holds(m.Name()) })
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, known := range s.members {
		if slices.Contains(holders, known.Volume) {
			known.dirs.Store(new(append(known.Dirs(), m.Name())))
			return known.Volume
		}
	}
	s.members = append(s.members, m)
	if s.running != nil {
		m.start(s.running)
	}
	return m.Volume
}

func (m *member) start(ctx context.Context) {
	ctx, m.stop = context.WithCancel(ctx)
	m.reserve.waits.Store(true)
	m.work.Go(func() { m.watchSpace(ctx) })
	m.work.Go(func() { m.watchPulse(ctx, m.probe) })
}

// Remove takes back an Add. A volume leaves the set with its last directory, and its reserve file stays.
func (s *Set) Remove(dir string) {
	if m := s.remove(dir); m != nil {
		m.reserve.waits.Store(false)
		m.stop()
		m.work.Wait()
	}
}

func (s *Set) remove(dir string) (ended *member) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, m := range s.members {
		dirs := m.Dirs()
		switch at := slices.Index(dirs, dir); {
		case at < 0:
		case len(dirs) > 1:
			m.dirs.Store(new(slices.Delete(dirs, at, at+1)))
		default:
			s.members = slices.Delete(s.members, i, i+1)
			return m
		}
	}
	return nil
}

// All returns the volumes in the order in which they were added. A nil set has none.
func (s *Set) All() (all []*Volume) {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range s.members {
		all = append(all, m.Volume)
	}
	return all
}

// Hung returns a volume that hangs, or nil.
func (s *Set) Hung() *Volume {
	for _, v := range s.All() {
		if v.Hangs() {
			return v
		}
	}
	return nil
}

// Steady reports whether all volumes are.
func (s *Set) Steady() bool {
	return !slices.ContainsFunc(s.All(), func(v *Volume) bool { return !v.Steady() })
}

// EndWaits makes writes fail that wait for space, now and later. A broker calls it when it begins to stop.
func (s *Set) EndWaits() {
	for _, v := range s.All() {
		v.reserve.waits.Store(false)
	}
}

// Run watches the volumes and keeps their reserves until ctx ends.
func (s *Set) Run(ctx context.Context) error {
	s.mu.Lock()
	s.running = ctx
	for _, m := range s.members {
		m.start(ctx)
	}
	s.mu.Unlock()
	<-ctx.Done()
	s.mu.Lock()
	s.running = nil
	members := slices.Clone(s.members)
	s.mu.Unlock()
	s.EndWaits()
	for _, m := range members {
		m.work.Wait()
	}
	return nil
}
