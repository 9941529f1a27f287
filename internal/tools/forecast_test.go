package tools_test

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"klamm/internal/base/vfs"
	"klamm/internal/base/wait"
	"klamm/internal/klammapi"
	"klamm/internal/klammapi/finding"
	"klamm/internal/node"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
)

// smallDisks always have 40 MB free.
type smallDisks struct{ vfs.Disks }

func (smallDisks) Usage(string) (vfs.Usage, error) { return vfs.Usage{Total: 64e6, Usable: 40e6}, nil }

func TestARetentionThatDoesNotFitIsSaidEverywhere(t *testing.T) {
	t.Parallel()
	machine := node.RealMachine()
	machine.Disks = smallDisks{machine.Disks}
	b := testbroker.StartWith(t, node.Options{Machine: machine,
		Config: testbroker.Config(t, t.TempDir(), map[string]string{"web.listen": "127.0.0.1:0"})})
	b.Command(t, "", "topic create events retention.ms=10s", 0)
	b.FillTopic(t, "imported", []string{"once"})
	const preview = "topic alter imported retention.ms=9d --dry-run"
	b.AwaitOutput(t, preview, "The rate is not known")
	if out, _ := b.Command(t, "", "topic describe imported", 0); strings.Contains(out, "forecast") {
		t.Errorf("a topic without a rate has a forecast:\n%s", out)
	}

	ctx, stop := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	defer writing.Wait()
	defer stop()
	producer := b.Client(t, kgo.ProducerBatchCompression(kgo.NoCompression()))
	writing.Go(func() {
		for wait.Sleep(ctx, 100*time.Millisecond) { // up to 300 kB/s
			producer.Produce(ctx, &kgo.Record{Topic: "events", Value: make([]byte, 30_000)}, nil)
		}
	})
	b.AwaitOutput(t, "topic describe events",
		`forecast +At \d+ kB/s \(the rate of the last 30 s\), it levels off .* That fits on`)
	b.AwaitOutput(t, preview, "There is no steady write rate")
	fills := func() bool {
		state, err := b.Ops(t).Examine(t.Context())
		return err == nil && slices.ContainsFunc(state.Findings(), func(f finding.Finding) bool {
			return f.Code == "disk-will-fill" && f.Next == "klamm topic describe events"
		})
	}
	if fills() {
		t.Error("the doctor ignores the retention")
	}

	for change, want := range map[string]string{
		"topic alter events retention.ms=365d": "TB. That does not fit. The disk of broker 1 " +
			"will be full in",
		"topic alter events retention.ms=-1":                       "a day, without a limit. That does not fit.",
		"topic alter events retention.ms=365d retention.bytes=5MB": "levels off at about 7.0 MB. That fits",
		"topic alter events cleanup.policy=compact":                "depends on the keys",
		"config unset topic/events retention.ms":                   "That does not fit.",
		"config set brokers log.retention.bytes=1MB":               "2 topics level off at about 3.0 MB. That fits",
	} {
		if _, stderr := b.Command(t, "", change+" --dry-run", 0); !strings.Contains(stderr, want) {
			t.Errorf("%s says %q, want %q", change, stderr, want)
		}
	}
	plan, err := change.Settings(t.Context(), b.Ops(t), change.SettingsChange{Of: ops.Configurable{Topic: "events"},
		Set: map[string]string{"retention.ms": "365d"}})
	if err != nil || !strings.Contains(strings.Join(plan.AllWarnings(), " "), "That does not fit.") {
		t.Errorf("the console's preview is %+v, %v", plan, err)
	}
	for _, option := range []string{"", " --yes"} {
		if _, stderr := b.Command(t, "", "topic alter events retention.ms=365d"+option, 0); !strings.Contains(stderr, "not fit") {
			t.Errorf("the change%s says %q", option, stderr)
		}
	}
	if !testcluster.Poll(t, fills) {
		t.Error("the doctor does not warn")
	}
	b.AwaitPage(t, "/topics/events", "That does not fit.")
	b.AwaitPage(t, "/brokers/1", "at the rates of the last 30 s")
	b.AwaitPage(t, "/", "Topic events grows most.")
}

// The doctor said "Topics take 156 MB. The largest: events (366 MB)".
func TestHiddenRecordsCountAsTrashInAllFiguresOfADisk(t *testing.T) {
	t.Parallel()
	b := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"log.retention.check.interval.ms": "50",
		"log.initial.task.delay.ms": "0"}))
	b.Command(t, "", "topic create events segment.bytes=1MiB", 0)
	producer := b.Client(t, kgo.ProducerBatchCompression(kgo.NoCompression()))
	for range 4 {
		rec := &kgo.Record{Topic: "events", Value: make([]byte, 900_000)}
		if err := producer.ProduceSync(t.Context(), rec).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	b.Command(t, "", "topic alter events retention.bytes=1 --yes", 0)
	c := b.Ops(t)
	var v klammapi.Volume
	hasTrash := testcluster.Poll(t, func() bool {
		state, err := c.Examine(t.Context())
		if err == nil {
			v = state.Brokers[0].Volumes[0]
		}
		return v.Trash > 0
	})
	if !hasTrash || v.Largest[0].Topic != "events" || v.Largest[0].Bytes > v.Logs {
		t.Error(v.Content())
	}
}

func TestADefaultThatTheUserMayNotReadIsNotShownAsZero(t *testing.T) {
	t.Parallel()
	s := signIn(t)
	s.check(s.admin.AddRules(t.Context(), []klammapi.Rule{{Principal: "User:anna", Operation: "create", Kind: "topic", Name: "new"}}))
	anna, err := ops.Open(t.Context(), s.brokers, kgo.SASL(scram.Auth{User: "anna", Pass: "first"}.AsSha512Mechanism()))
	s.check(err)
	defer anna.Close()
	p, err := change.CreateTopic(t.Context(), anna, ops.NewTopic{Name: "new", Partitions: 3})
	s.check(err)
	if p.Facts[1].Text != "the brokers' default" || p.Command != "klamm topic create new --partitions 3" || p.Warnings != nil {
		t.Errorf("the preview is %+v", p)
	}
}
