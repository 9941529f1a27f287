package loglevel

import (
	"sync"
	"time"
)

// Some lines report the work of clients, such as the changes of a group. A client could fill the disk with them. So
// the number of lines with the same message is limited. Lines below the level INFO are not limited: somebody asked for
// them.
const (
	linesAtOnce    = 1000
	linesPerSecond = 10 // after that
	// messagesMax limits the messages that are counted. There are fewer in the code.
	messagesMax = 10_000
)

// floods counts the lines of each message. It is safe for concurrent use.
type floods struct {
	mu sync.Mutex
	of map[string]*messageLines
}

type messageLines struct {
	left       float64 // lines that may be written now
	at         time.Time
	suppressed int
}

func newFloods() *floods { return &floods{of: map[string]*messageLines{}} }

// take reports whether a line may be written, and how many were left out since the last one.
func (f *floods) take(message string, now time.Time) (suppressed int, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.of[message]
	if m == nil {
		if len(f.of) >= messagesMax {
			clear(f.of)
		}
		m = &messageLines{left: linesAtOnce, at: now}
		f.of[message] = m
	}
	m.left = min(m.left+now.Sub(m.at).Seconds()*linesPerSecond, linesAtOnce)
	m.at = now
	if m.left < 1 {
		m.suppressed++
		return 0, false
	}
	m.left--
	suppressed, m.suppressed = m.suppressed, 0
	return suppressed, true
}
