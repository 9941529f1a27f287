// Package loglevel holds the levels of a broker's loggers. Clients can read and change them while the broker runs
// (Kafka: Log4jController). All loggers have the same output. A logger without a level uses that of the root logger.
package loglevel

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// The loggers, by Kafka's names.
const (
	Root        = "root"
	Authorizer  = "kafka.authorizer.logger" // refused operations
	Controller  = "kafka.controller"
	StateChange = "state.change.logger" // every transition of a partition or replica, at debug
)

// belowRoot are the other loggers.
var belowRoot = []string{Authorizer, Controller, StateChange}

// IsLogger reports whether a logger has the name.
func IsLogger(name string) bool { return name == Root || slices.Contains(belowRoot, name) }

// Trace and Fatal are levels of Kafka that slog does not have. No line has one of them: a logger at Trace writes all
// lines, and one at Fatal writes none.
const (
	Trace = slog.LevelDebug - 4
	Fatal = slog.LevelError + 4
)

// names of the levels, the lowest first.
var names = []struct {
	level slog.Level
	name  string
}{{Trace, "TRACE"}, {slog.LevelDebug, "DEBUG"}, {slog.LevelInfo, "INFO"}, {slog.LevelWarn, "WARN"}, {slog.LevelError, "ERROR"}, {Fatal, "FATAL"}}

// Valid lists the names of the levels, the lowest first.
func Valid() []string {
	var out []string
	for _, n := range names {
		out = append(out, n.name)
	}
	return out
}

// Parse parses the name of a level in capitals, as Kafka requires.
func Parse(name string) (slog.Level, error) {
	for _, n := range names {
		if n.name == name {
			return n.level, nil
		}
	}
	return 0, fmt.Errorf("%q is no log level: want one of %s", name, strings.Join(Valid(), ", "))
}

// Temporary returns the value with which a client asks for a level for some time: "DEBUG for 10m0s". Kafka refuses it.
func Temporary(level string, d time.Duration) string { return level + " for " + d.String() }

// ParseChange parses the name of a level, or a result of Temporary. lasts is 0 for a name.
func ParseChange(value string) (level slog.Level, lasts time.Duration, err error) {
	name, text, isTemporary := strings.Cut(value, " for ")
	if lasts, err = time.ParseDuration(text); !isTemporary || err != nil || lasts <= 0 {
		name, lasts = value, 0
	}
	level, err = Parse(name)
	return level, lasts, err
}

// nameOf returns the name of a level, or of the next lower one with a name.
func nameOf(level slog.Level) string {
	out := names[0].name
	for _, n := range names {
		if level >= n.level {
			out = n.name
		}
	}
	return out
}

// Levels holds the loggers of one broker. It is safe for concurrent use.
type Levels struct {
	to      slog.Handler
	floods  *Limiter[string]
	loggers []*logger // by name, root included
}

// logger is one logger's level.
type logger struct {
	name string
	root *logger
	own  atomic.Pointer[slog.Level] // nil: the root's; never nil of the root logger
	// temporary counts instead of the others until its end; nil for none.
	temporary atomic.Pointer[temporaryLevel]
}

type temporaryLevel struct {
	level slog.Level
	end   time.Time
}

// Level implements slog.Leveler.
func (l *logger) Level() slog.Level {
	if t := l.temporary.Load(); t != nil {
		if time.Now().Before(t.end) {
			return t.level
		}
		l.temporary.CompareAndSwap(t, nil)
	}
	if own := l.own.Load(); own != nil {
		return *own
	}
	return l.root.Level()
}

// New returns loggers that write to a handler. Levels below that of the handler have no effect.
func New(to slog.Handler, root slog.Level) *Levels {
	l := &Levels{to: to, floods: &Limiter[string]{Burst: linesAtOnce, Every: time.Second / linesPerSecond}}
	l.loggers = []*logger{{name: Root}}
	l.Set(Root, root)
	for _, name := range belowRoot {
		l.loggers = append(l.loggers, &logger{name: name, root: l.loggers[0]})
	}
	slices.SortFunc(l.loggers, func(a, b *logger) int { return strings.Compare(a.name, b.name) })
	return l
}

func (l *Levels) find(name string) *logger {
	for _, g := range l.loggers {
		if g.name == name {
			return g
		}
	}
	return nil
}

// Logger returns the logger with a name. It must exist.
func (l *Levels) Logger(name string) *slog.Logger {
	return slog.New(handler{l.to, l.find(name), l.floods})
}

// Names returns the names of the loggers in order.
func (l *Levels) Names() []string {
	var out []string
	for _, g := range l.loggers {
		out = append(out, g.name)
	}
	return out
}

// Level returns the name of a logger's effective level. The logger must exist.
func (l *Levels) Level(name string) string { return nameOf(l.find(name).Level()) }

// Set sets the level of a logger. The logger must exist.
func (l *Levels) Set(name string, level slog.Level) {
	l.find(name).own.Store(&level)
	l.find(name).temporary.Store(nil)
}

// SetFor is Set for some time, after which the logger has its former level again.
func (l *Levels) SetFor(name string, level slog.Level, d time.Duration) {
	l.find(name).temporary.Store(&temporaryLevel{level, time.Now().Add(d)})
}

// Unset removes the level of a logger, which then uses that of the root. It does not change the root. The logger must
// exist.
func (l *Levels) Unset(name string) {
	if name != Root {
		l.find(name).own.Store(nil)
		l.find(name).temporary.Store(nil)
	}
}

// Some lines report the work of clients, such as the changes of a group. So the number of lines with the same message
// is limited. Lines below the level INFO are not limited: somebody asked for them.
const (
	linesAtOnce    = 1000
	linesPerSecond = 10 // after that
)

// handler drops lines below the level of its logger.
type handler struct {
	slog.Handler
	at     slog.Leveler
	floods *Limiter[string]
}

// Enabled implements slog.Handler.
func (h handler) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= h.at.Level() && h.Handler.Enabled(ctx, level)
}

// Handle implements slog.Handler.
func (h handler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelInfo {
		suppressed, ok := h.floods.Allow(r.Message, time.Now())
		if !ok {
			return nil
		}
		if suppressed != nil {
			r = r.Clone()
			r.Add(suppressed...)
		}
	}
	return h.Handler.Handle(ctx, clipAll(r))
}

// WithAttrs implements slog.Handler.
func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	attrs = slices.Clone(attrs)
	for i := range attrs {
		attrs[i], _ = clip(attrs[i])
	}
	return handler{h.Handler.WithAttrs(attrs), h.at, h.floods}
}

// WithGroup implements slog.Handler.
func (h handler) WithGroup(name string) slog.Handler {
	return handler{h.Handler.WithGroup(name), h.at, h.floods}
}
