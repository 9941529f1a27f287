package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"klamm/internal/base/shell"
)

// startPatience is the longest wait of "systemctl start". The recovery or download of logs can take hours.
const startPatience = 30 * time.Second

// unit tells systemd how the broker's start goes. systemctl fails if the process ends before it is ready, so that is
// reported as late as possible. But it must not wait for other hosts, which a script may start after this one.
type unit struct {
	notify   func(state string)
	patience *time.Timer
}

func newUnit(notify func(state string)) unit {
	return unit{notify, time.AfterFunc(startPatience, func() { notify(daemon.SdNotifyReady) })}
}

func (u unit) starting(step string, waitsForOthers bool) {
	u.notify("STATUS=starting: " + shell.Clean(step))
	if waitsForOthers {
		u.notify(daemon.SdNotifyReady)
	}
}

func (u unit) serving() {
	u.notify("STATUS=started")
	u.notify(daemon.SdNotifyReady)
}

func (u unit) ended() {
	u.patience.Stop()
	u.notify("STATUS=")
}

// systemdNotifier returns a function that sends a state of sd_notify(3), if systemd has asked for that.
func systemdNotifier(log *slog.Logger) func(state string) {
	return func(state string) {
		if _, err := daemon.SdNotify(false, state); err != nil {
			log.Warn("cannot reach systemd at NOTIFY_SOCKET, so systemctl may keep waiting", "err", err)
		}
	}
}

// isJournal reports whether w leads to systemd's journal. The variable alone may be inherited from a parent process.
func isJournal(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	if err != nil {
		return false
	}
	stat := info.Sys().(*syscall.Stat_t)
	return os.Getenv("JOURNAL_STREAM") == fmt.Sprintf("%d:%d", stat.Dev, stat.Ino)
}

// journalWriter begins each line with a level, in the form of sd-daemon(3). Each write must have whole lines.
type journalWriter struct {
	to    io.Writer
	mu    sync.Mutex // a journalHandler holds it from setting the level until its record is written
	level slog.Level
}

func (w *journalWriter) Write(text []byte) (int, error) {
	prefix := "<7>"
	switch {
	case w.level >= slog.LevelError:
		prefix = "<3>"
	case w.level >= slog.LevelWarn:
		prefix = "<4>"
	case w.level >= slog.LevelInfo:
		prefix = "<6>"
	}
	var lines []byte
	for line := range bytes.Lines(text) {
		lines = append(append(lines, prefix...), line...)
	}
	if _, err := w.to.Write(lines); err != nil {
		return 0, err
	}
	return len(text), nil
}

// journalHandler passes the level of each record to the journalWriter of its Handler.
type journalHandler struct {
	slog.Handler
	out *journalWriter
}

func (h journalHandler) Handle(ctx context.Context, r slog.Record) error {
	h.out.mu.Lock()
	defer h.out.mu.Unlock()
	h.out.level = r.Level
	return h.Handler.Handle(ctx, r)
}

func (h journalHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return journalHandler{h.Handler.WithAttrs(attrs), h.out}
}

func (h journalHandler) WithGroup(name string) slog.Handler {
	return journalHandler{h.Handler.WithGroup(name), h.out}
}
