package loglevel

import (
	"maps"
	"sync"
	"time"
)

// subjectsMax limits the subjects that a Limiter remembers.
const subjectsMax = 4096

// Limiter keeps clients from filling the disk with log lines. It limits the lines about each subject, so that the
// errors of one client do not hide those of another. It is safe for concurrent use.
type Limiter[Subject comparable] struct {
	Burst int           // lines at once, after a quiet time
	Every time.Duration // between the lines after that

	mu       sync.Mutex
	subjects map[Subject]loggedLines
}

type loggedLines struct {
	paidAt     time.Time // when the lines so far no longer count
	suppressed int
}

// Allow reports whether a line may be written. If lines were left out since the last one, args has their number as an
// attribute.
func (l *Limiter[Subject]) Allow(about Subject, now time.Time) (args []any, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	lines, known := l.subjects[about]
	if !known && len(l.subjects) >= subjectsMax {
		maps.DeleteFunc(l.subjects, func(_ Subject, old loggedLines) bool { return !old.paidAt.After(now) })
		if len(l.subjects) >= subjectsMax/2 {
			l.subjects = nil
		}
	}
	if l.subjects == nil {
		l.subjects = map[Subject]loggedLines{}
	}
	owed := max(lines.paidAt.Sub(now), 0)
	if owed > time.Duration(l.Burst-1)*l.Every {
		lines.suppressed++
		l.subjects[about] = lines
		return nil, false
	}
	l.subjects[about] = loggedLines{paidAt: now.Add(owed + l.Every)}
	if lines.suppressed > 0 {
		args = []any{"suppressed", lines.suppressed}
	}
	return args, true
}
