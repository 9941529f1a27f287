package testcluster

import (
	"bufio"
	"io"
	"math"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

// Log is the output of all processes that a node has had. It is safe for concurrent use.
type Log struct {
	// ExpectedPanic is the message of a panic that does not fail the test, or "".
	ExpectedPanic string

	path string

	mu     sync.Mutex
	offset int64 // of the first byte that is not in lines
	lines  []string
	latest int // index of the first line of the latest process
}

// Lines returns all complete lines. The caller must not change them.
func (l *Log) Lines() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.refresh()
	return l.lines
}

// Latest returns the output of the latest process.
func (l *Log) Latest() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.refresh()
	return strings.Join(l.lines[l.latest:], "\n")
}

func (l *Log) beginProcess() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.refresh()
	l.latest = len(l.lines)
}

func (l *Log) refresh() {
	f, err := os.Open(l.path)
	if err != nil {
		return // no process has started yet
	}
	defer f.Close()
	r := bufio.NewReader(io.NewSectionReader(f, l.offset, math.MaxInt64))
	for {
		line, err := r.ReadString('\n')
		if err != nil {
			return
		}
		l.offset += int64(len(line))
		l.lines = append(l.lines, strings.TrimSuffix(line, "\n"))
	}
}

// Tail returns the last n lines.
func (l *Log) Tail(n int) string {
	lines := l.Lines()
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}

// Contains reports whether any line has the text.
func (l *Log) Contains(text string) bool {
	return slices.ContainsFunc(l.Lines(), func(line string) bool { return strings.Contains(line, text) })
}

// Said returns the time of klamm's first line since a moment that has all the words, or zero.
func (l *Log) Said(since time.Time, words ...string) (first time.Time) {
	for _, line := range slices.Backward(l.Lines()) {
		stamp, rest, _ := strings.Cut(line, " ")
		at, err := time.Parse("time=2006-01-02T15:04:05.000Z07:00", stamp)
		switch {
		case err != nil:
			continue
		case at.Before(since.Truncate(time.Millisecond)):
			return first
		}
		if !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(" "+rest+" ", " "+w+" ") }) {
			first = at
		}
	}
	return first
}

// crash returns the start of the first report of a panic or a fatal error of Go's runtime, or "".
func (l *Log) crash() string {
	lines := l.Lines()
	for i, line := range lines {
		if l.ExpectedPanic != "" && line == "panic: "+l.ExpectedPanic {
			continue
		}
		if strings.HasPrefix(line, "panic: ") || strings.HasPrefix(line, "fatal error: ") {
			return strings.Join(lines[i:min(i+30, len(lines))], "\n")
		}
	}
	return ""
}
