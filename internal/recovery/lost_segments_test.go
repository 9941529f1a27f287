package recovery_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/compat/zkdoctor"
	"klamm/internal/klammapi/finding"
	"klamm/internal/testkit/testbroker"
)

// newSegmented returns a stopped cluster whose topic t has 100 records in several segments on each broker.
func newSegmented(t *testing.T, brokers int) *storeCopies {
	s := newStores(t, brokers)
	size := "1000"
	if _, err := kadm.NewClient(s.client()).CreateTopic(t.Context(), 1, int16(brokers), map[string]*string{"segment.bytes": &size}, "t"); err != nil {
		t.Fatal(err)
	}
	s.produce("t", 100)
	s.stop()
	return s
}

func (s *storeCopies) removeSegment(broker, index int) {
	s.t.Helper()
	names, _ := filepath.Glob(filepath.Join(s.dir, fmt.Sprintf("broker-%d", broker), "t-0", "*.log"))
	if len(names) < index+2 {
		s.t.Fatalf("only the segments %v", names)
	}
	if err := os.Remove(names[index]); err != nil {
		s.t.Fatal(err)
	}
}

// A replica with a missing segment led, and its readers skipped records that the other replica had.
func TestALostSegmentIsCopiedFromAnotherReplica(t *testing.T) {
	t.Parallel()
	s := newSegmented(t, 2)
	want := s.bytes(1, "t-0")
	for i, broker := range []int{1, 2} {
		s.removeSegment(broker, i)
		s.start()
		adm := kadm.NewClient(s.client())
		s.await("the copying", func(ctx context.Context) bool {
			topics, err := adm.ListTopics(ctx, "t")
			aside, _ := filepath.Glob(filepath.Join(s.dir, fmt.Sprintf("broker-%d", broker), "t-0", "cut-*", "about.txt"))
			return err == nil && len(topics["t"].Partitions[0].ISR) == 2 && len(aside) == 1 && s.bytes(broker, "t-0") == want
		})
		s.stop()
	}
}

func TestTheOnlyReplicaLeadsWithoutALostSegment(t *testing.T) {
	t.Parallel()
	s := newSegmented(t, 1)
	s.removeSegment(1, 1)
	s.start()
	if end := s.end("t"); end != 100 {
		t.Errorf("the partition ends at %d, want 100", end)
	}
	if _, body := (&testbroker.Broker{Web: s.c.Web}).Get(t, "/readyz"); !strings.Contains(body, "segment files were missing, most recently in t-0") {
		t.Errorf("/readyz does not report the loss:\n%s", body)
	}
	s.wantFinding("records-lost", finding.Error, "broker-1/t-0/lost-*")
	for _, e := range zkdoctor.ReadLogDirs([]string{filepath.Join(s.dir, "broker-1")})[0].Entries {
		if want := e.Name == "t-0"; (len(e.Lost) == 1) != want {
			t.Errorf("the doctor reads the losses %v in %s", e.Lost, e.Name)
		}
	}
}
