package commitlog

import (
	"maps"
	"slices"
	"sync"

	"klamm/internal/config"
)

// activeLogs has the logs that may have to be settled or flushed by time. The work of each second visits only these, so
// idle logs cost nothing.
type activeLogs struct {
	mu   sync.Mutex // guards the fields below; a leaf lock
	logs map[*Log]struct{}
	most int // the largest size of the map, which keeps its memory
}

func (a *activeLogs) add(l *Log) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.logs == nil {
		a.logs = map[*Log]struct{}{}
	}
	a.logs[l] = struct{}{}
	a.most = max(a.most, len(a.logs))
}

// adopt adds a loaded log if it has work. Loading cannot add it, because no other goroutine may use the log then.
func (a *activeLogs) adopt(l *Log) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.isActive = l.hasWork(); l.isActive {
		a.add(l)
	}
}

// dropIfIdle removes a log without work. The caller holds the log's mu.
func (a *activeLogs) dropIfIdle(l *Log) {
	if l.hasWork() {
		return
	}
	l.isActive = false
	a.mu.Lock()
	defer a.mu.Unlock()
	if delete(a.logs, l); len(a.logs) < a.most/4 {
		a.logs, a.most = maps.Collect(maps.All(a.logs)), len(a.logs)
	}
}

func (a *activeLogs) list() []*Log {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Collect(maps.Keys(a.logs))
}

// hasWork reports whether the log belongs in activeLogs. The caller holds mu.
func (l *Log) hasWork() bool {
	return l.usable() == nil && l.onDisk.Load() && (l.touched || l.hasFlushPending())
}

// hasFlushPending reports whether the log has records that flushIfDue applies to.
func (l *Log) hasFlushPending() bool {
	cfg, end := l.cfg.Load(), l.LogEndOffset()
	return cfg.FlushMs != config.Forever && l.RecoveryPoint() < end || l.needsFlush(end, cfg)
}

// activate adds the log to activeLogs. The caller holds mu.
func (l *Log) activate() {
	if !l.isActive {
		l.isActive = true
		l.m.active.add(l)
	}
}

// setConfig replaces the configuration. New limits for flushes also apply to the records of an idle log.
func (l *Log) setConfig(cfg *config.LogConfig) {
	if l.cfg.Store(cfg); l.hasFlushPending() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.activate()
	}
}
