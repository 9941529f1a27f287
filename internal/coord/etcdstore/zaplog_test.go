package etcdstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"

	"go.uber.org/zap"
)

// Warnings of etcd that report no problem are dropped. All others are logged, with sorted fields.
func TestOnlyProblemsOfEtcdAreLogged(t *testing.T) {
	var out bytes.Buffer
	plain := func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return a
	}
	log := Logger(slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{ReplaceAttr: plain})))
	log.Info("elected leader")
	log.Warn("bb48f50251b231e7 cannot campaign at term 1 since there are still pending configuration changes to apply")
	log.Warn("prober detected unhealthy status")
	log.Error("failed to revoke lease", zap.Error(errors.New("lease not found")))
	log.Error("unexpected error during readonly txn", zap.Error(fmt.Errorf("applyTxn: failed Range: %w", context.Canceled)))
	log.Warn("failed to lock file", zap.Error(errors.New("fileutil: file already locked")))
	log.Warn("Failed compaction", zap.Error(errors.New("interrupted due to stop signal")))
	log.With(zap.String("b", "2")).Warn("apply request took too long", zap.String("a", "1"))
	log.Error("failed to save Raft hard state and entries", zap.Error(errors.New("disk full")))
	want := `level=WARN msg=etcd message="apply request took too long" a=1 b=2
level=ERROR msg=etcd message="failed to save Raft hard state and entries" error="disk full"
`
	if got := out.String(); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
