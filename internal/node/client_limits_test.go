package node

import (
	"log/slog"
	"math"
	"strings"
	"syscall"
	"testing"

	"klamm/internal/config"
)

func TestConnectionsLeaveFilesForLogs(t *testing.T) {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		t.Fatal(err)
	}
	load := func(extra ...string) int {
		c, _, err := config.Load("", append([]string{"broker.id=1"}, extra...), nil)
		if err != nil {
			t.Fatal(err)
		}
		return maxConnections(c, fileSharesOf(c, 1))
	}
	if got := load(); got > int(min(files.Cur, math.MaxInt32)/2) {
		t.Errorf("%d connections with %d open files, want at most half", got, files.Cur)
	}
	if got := load("max.connections=7"); got != 7 {
		t.Errorf("%d connections where 7 are set", got)
	}
}

func TestASmallBrokerHoldsAnOrdinaryFleetAndTheRecordsThatItsSettingsAllow(t *testing.T) {
	for process, warns := range map[int64]bool{512 << 20: false, 256 << 20: false, 128 << 20: true} {
		c, _, err := config.Load("", []string{"broker.id=1", "message.max.bytes=104857600"}, nil)
		if err != nil {
			t.Fatal(err)
		}
		var log strings.Builder
		m := memoryLimitsOf(c, process)
		warnOfLargeRecords(slog.New(slog.NewTextHandler(&log, nil)), c, m)
		if strings.Contains(log.String(), "message.max.bytes") != warns || !warns && m.connections < 5000 {
			t.Errorf("%d MiB: %+v, and the log is %q", process>>20, m, &log)
		}
	}
}

func TestARequestThatIsTooLargeDoesNotMakeALimitReached(t *testing.T) {
	if isReached(30, 1000, true) || !isReached(990, 1000, true) || isReached(990, 1000, false) || !isReached(1000, 1000, false) {
		t.Error("a limit must count as reached if it is full, or if it is near and has refused a request")
	}
}
