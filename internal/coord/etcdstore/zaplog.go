package etcdstore

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.etcd.io/raft/v3"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// zapLogger passes etcd's warnings and errors to slog. It is a zapcore.Core.
type zapLogger struct {
	log    *slog.Logger
	fields []zapcore.Field
}

// Logger returns a logger for etcd's clients and servers. It panics on fatal messages instead of calling os.Exit, so
// that a start can convert them to errors.
func Logger(log *slog.Logger) *zap.Logger {
	return zap.New(&zapLogger{log: log}, zap.WithFatalHook(zapcore.WriteThenPanic))
}

// noise contains the beginnings of messages that etcd logs as warnings or errors although nothing is wrong.
var noise = []string{
	"setting up serving from embedded etcd failed", "stopped", "stopping", "server has been stop", // at every Close
	"Failed to detect schema version", "failed to update storage version", // at the first start
	"check file permission",     // the owner of klamm's directories chooses their modes
	"retrying of unary invoker", // for each attempt of a client; its caller reports the result
	"simple token is not ",      // authentication is off
	"failed to find", "bbolt: ", // peers of a single member; progress of the database
	// The message "peer became inactive" reports an absent member once. These repeat it, some of them every few
	// seconds.
	"lost TCP streaming", "closed TCP streaming", "prober ", "failed to reach the peer URL", "failed to get version", "dropped internal Raft message",
	"failed to connect to remote peer", "failed to write out of order", "health check for peer", "waiting for ReadIndex response",
}

// campaignLater is part of a message of raft, after a member's id. It means that an election was due while the member
// was still applying the entry that added it. The member retries a moment later. This happens in one of twenty first
// starts of a single member.
const campaignLater = " cannot campaign at term "

// IsScanOfCompacted reports whether a message is raft's panic about an election at a bad moment. Before an election,
// raft looks for changes of membership in the entries that it believes unapplied. etcd 3.7 compacts applied entries a
// moment before it tells raft that they are applied.
func IsScanOfCompacted(message string) bool {
	return strings.HasPrefix(message, "error scanning unapplied entries") && strings.HasSuffix(message, raft.ErrCompacted.Error())
}

// harmless contains the ends of errors that are not logged.
var harmless = []string{
	context.Canceled.Error(),
	"lease not found",                // a session that has already ended is ended
	fileutil.ErrLocked.Error(),       // every 30 s, while the oldest file of the raft log is needed until the next snapshot
	"interrupted due to stop signal", // a compaction, which the next start continues
}

// Enabled implements zapcore.Core.
func (z *zapLogger) Enabled(l zapcore.Level) bool { return l >= zapcore.WarnLevel }

// With implements zapcore.Core.
func (z *zapLogger) With(fields []zapcore.Field) zapcore.Core {
	return &zapLogger{z.log, append(slices.Clip(z.fields), fields...)}
}

// Check implements zapcore.Core.
func (z *zapLogger) Check(e zapcore.Entry, ce *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if !z.Enabled(e.Level) {
		return ce
	}
	return ce.AddCore(e, z)
}

// Write implements zapcore.Core.
func (z *zapLogger) Write(e zapcore.Entry, fields []zapcore.Field) error {
	if slices.ContainsFunc(noise, func(n string) bool { return strings.HasPrefix(e.Message, n) }) || strings.Contains(e.Message, campaignLater) || IsScanOfCompacted(e.Message) {
		return nil
	}
	level := slog.LevelWarn
	if e.Level > zapcore.WarnLevel {
		level = slog.LevelError
	}
	enc := zapcore.NewMapObjectEncoder()
	for _, f := range append(slices.Clip(z.fields), fields...) {
		f.AddTo(enc)
	}
	text, _ := enc.Fields["error"].(string)
	if slices.ContainsFunc(harmless, func(end string) bool { return strings.HasSuffix(text, end) }) {
		return nil
	}
	// A starting member repeats this without a pause until it has applied the first entry of its log.
	if strings.HasPrefix(e.Message, "failed to publish local member") && strings.HasSuffix(text, "too many requests") {
		time.Sleep(100 * time.Microsecond) // or it takes a whole processor while the log waits for the disk
		return nil
	}
	attrs := []slog.Attr{slog.String("message", e.Message)}
	for k, v := range enc.Fields {
		attrs = append(attrs, slog.Any(k, v))
	}
	slices.SortFunc(attrs[1:], func(a, b slog.Attr) int { return strings.Compare(a.Key, b.Key) })
	z.log.LogAttrs(context.Background(), level, "etcd", attrs...)
	return nil
}

// Sync implements zapcore.Core.
func (z *zapLogger) Sync() error { return nil }
