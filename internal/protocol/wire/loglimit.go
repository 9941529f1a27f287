package wire

import (
	"sync"
	"time"
)

const (
	logInterval    = 10 * time.Second // at most one line per subject in this time
	logSubjectsMax = 1024
)

// logLimiter prevents a client that repeats an error from filling the log. It limits lines by address, listener and
// reason. Clients may share an address, behind a NAT or on a developer's machine, and the errors of one must not hide
// those of another.
type logLimiter struct {
	mu struct {
		sync.Mutex
		subjects map[logSubject]*loggedSubject
	}
}

// logSubject identifies similar log lines. The reason is one of a few constants and never contains data of a client.
type logSubject struct{ host, listener, reason string }

type loggedSubject struct {
	last       time.Time
	suppressed int
}

func newLogLimiter() *logLimiter {
	l := &logLimiter{}
	l.mu.subjects = map[logSubject]*loggedSubject{}
	return l
}

// allow reports whether a line about the subject may be logged now. It returns the number of lines suppressed since the
// last one.
func (l *logLimiter) allow(about logSubject, now time.Time) (suppressed int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.mu.subjects[about]
	if r == nil {
		if len(l.mu.subjects) >= logSubjectsMax {
			l.forgetLocked(now)
		}
		l.mu.subjects[about] = &loggedSubject{last: now}
		return 0, true
	}
	if now.Sub(r.last) < logInterval {
		r.suppressed++
		return 0, false
	}
	suppressed = r.suppressed
	*r = loggedSubject{last: now}
	return suppressed, true
}

// forgetLocked removes subjects whose interval has ended, or all if there are none.
func (l *logLimiter) forgetLocked(now time.Time) {
	for about, r := range l.mu.subjects {
		if now.Sub(r.last) >= logInterval {
			delete(l.mu.subjects, about)
		}
	}
	if len(l.mu.subjects) >= logSubjectsMax {
		clear(l.mu.subjects)
	}
}
