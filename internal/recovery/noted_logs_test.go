package recovery_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"klamm/internal/klammapi/finding"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/ops"
)

// wantFinding checks that klamm doctor reports one directory of a broker with this code, on etcd and from any machine.
func (s *storeCopies) wantFinding(code string, severity finding.Severity, pattern string) finding.State {
	s.t.Helper()
	client, err := ops.Open(s.t.Context(), s.c.Bootstrap)
	if err != nil {
		s.t.Fatal(err)
	}
	defer client.Close()
	var state finding.State
	dirs, _ := filepath.Glob(filepath.Join(s.dir, pattern))
	// A busy broker may answer too late for one examination.
	if len(dirs) != 1 || !testcluster.Poll(s.t, func() bool {
		state, err = client.Examine(s.t.Context())
		return err == nil && slices.ContainsFunc(state.FindingsWithInfo(), func(f finding.Finding) bool {
			return f.Code == code && f.Severity == severity && len(f.Evidence) == 1 && f.Evidence[0].Where == dirs[0]
		})
	}) {
		s.t.Errorf("no %s %s names %v: %+v, %v", severity, code, dirs, state.FindingsWithInfo(), err)
	}
	return state
}

func hasFinding(s finding.State, code string) bool {
	return slices.ContainsFunc(s.Findings(), func(f finding.Finding) bool { return f.Code == code })
}

func TestRecordsThatWereCutOffNeedAnOperatorOnlyWithoutAnotherReplica(t *testing.T) {
	t.Parallel()
	for brokers, severity := range map[int]finding.Severity{1: finding.Warning, 2: finding.Info} {
		s := newSegmented(t, brokers)
		segments, _ := filepath.Glob(filepath.Join(s.dir, "broker-1", "t-0", "*.log"))
		last := segments[len(segments)-1]
		data, err := os.ReadFile(last)
		if err == nil {
			err = os.WriteFile(last, append(data, "not a batch"...), 0o600)
		}
		if err == nil {
			err = os.Remove(filepath.Join(s.dir, "broker-1", ".kafka_cleanshutdown"))
		}
		if err != nil {
			t.Fatal(err)
		}
		s.start()
		state := s.wantFinding("records-set-aside", severity, "broker-1/t-0/cut-*")
		if alerts := hasFinding(state, "records-set-aside"); alerts != (brokers == 1) {
			t.Errorf("with %d replicas, the console and the metrics have the finding: %v", brokers, alerts)
		}
		s.stop()
	}
}
