package tools_test

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/node"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/cli"
)

// stuckRig has a topic t with two partitions, and a history of groups in which the test passes the time.
type stuckRig struct {
	*testing.T
	*testbroker.Broker
	sample   func(context.Context)
	producer *kgo.Client

	mu        sync.Mutex
	processed []string // the values of partition 0
}

func newStuckRig(t *testing.T) *stuckRig { return newStuckRigWith(t, nil) }

func newStuckRigWith(t *testing.T, more map[string]string) *stuckRig {
	r := &stuckRig{T: t}
	settings := map[string]string{
		"num.partitions": "2", "transaction.state.log.num.partitions": "1",
		"transaction.state.log.replication.factor": "1", "transaction.state.log.min.isr": "1",
		"group.consumer.heartbeat.interval.ms": "100", "group.consumer.min.heartbeat.interval.ms": "100",
		"web.access": "full",
	}
	maps.Copy(settings, more)
	cfg := testbroker.Config(t, t.TempDir(), settings)
	r.Broker = testbroker.StartWith(t, node.Options{Config: cfg,
		SampleGroups: func(sample func(context.Context)) { r.sample = sample }})
	r.producer = r.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	r.check(testbroker.CreateTopic(t, kadm.NewClient(r.producer), "t", nil))
	return r
}

func (r *stuckRig) check(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *stuckRig) produce(partition int32, values ...string) {
	for _, v := range values {
		r.check(r.producer.ProduceSync(r.Context(), &kgo.Record{Topic: "t", Partition: partition, Value: []byte(v)}).FirstErr())
	}
}

func (r *stuckRig) begin(id, value string) *kgo.Client {
	return r.BeginTransaction(r.T, id, value, time.Now(), kgo.RecordPartitioner(kgo.ManualPartitioner()))
}

// consume runs an application that commits each record, and gives up a partition at the value "poison" until it is
// assigned again.
func (r *stuckRig) consume(opts ...kgo.Opt) {
	var blocked sync.Map
	unblock := func(_ context.Context, _ *kgo.Client, revoked map[string][]int32) {
		for _, p := range revoked["t"] {
			blocked.Delete(p)
		}
	}
	cl := r.Client(r.T, append(opts, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit(),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.HeartbeatInterval(100*time.Millisecond),
		kgo.FetchMaxWait(100*time.Millisecond), kgo.OnPartitionsRevoked(unblock))...)
	ctx := r.Context()
	go func() {
		for ctx.Err() == nil {
			for _, rec := range cl.PollFetches(ctx).Records() {
				if _, is := blocked.Load(rec.Partition); is || string(rec.Value) == "poison" {
					blocked.Store(rec.Partition, true)
					continue
				}
				if r.mu.Lock(); rec.Partition == 0 {
					r.processed = append(r.processed, string(rec.Value))
				}
				r.mu.Unlock()
				_ = cl.CommitRecords(ctx, rec) // the test waits for the offsets
			}
		}
	}()
}

func (r *stuckRig) awaitOffset(partition int32, offset int) {
	r.Helper()
	r.AwaitOutput(r.T, "group describe g", fmt.Sprintf(` t %d %d `, partition, offset))
}

func (r *stuckRig) findings() (text string) {
	state, err := r.Ops(r.T).Examine(r.Context())
	r.check(err)
	for _, f := range state.FindingsWithInfo() {
		if strings.HasPrefix(f.Code, "group-") {
			text += fmt.Sprintf("%s: %s %s\n%s\n", f.Code, f.What, f.Why(), f.Next)
		}
	}
	return text
}

func (r *stuckRig) wants(text string, parts ...string) {
	r.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			r.Fatalf("want %q in:\n%s", part, text)
		}
	}
}

// run runs the command that a text has after a label.
func (r *stuckRig) run(text, label, options string) string {
	r.Helper()
	command := regexp.MustCompile(label + `: klamm (.*)`).FindStringSubmatch(text)
	if command == nil {
		r.Fatalf("no command after %q in:\n%s", label, text)
	}
	out, _ := r.Command(r.T, "", command[1]+options, 0)
	return out
}

func TestThePrintedStepsShowAndSkipOnlyThePoisonRecord(t *testing.T) {
	for name, opts := range map[string][]kgo.Opt{"classic": nil, "consumer": {kgo.ServerSideBalancer()}, "console": nil} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newStuckRig(t)
			// The group's offset is that of a marker, and an aborted record follows. A shift by one would miss the poison.
			r.check(r.begin("a", "first").EndTransaction(t.Context(), kgo.TryCommit))
			r.AwaitOutput(t, "txn list", "CompleteCommit")
			r.check(r.begin("b", "aborted").EndTransaction(t.Context(), kgo.TryAbort))
			r.AwaitOutput(t, "txn list", "CompleteAbort")
			r.produce(0, "poison", "second", "third")
			r.consume(opts...)
			r.awaitOffset(0, 1)
			for i := range 11 {
				if got := r.findings(); got != "" {
					t.Fatalf("after %d samples: %s", i, got)
				}
				r.produce(1, "other")
				r.awaitOffset(1, i+1)
				r.sample(t.Context())
			}
			const verdict, skip = "t-0 has been stuck at offset 4 for 5 min", "--topic t:0 --to-offset 5 --live"
			r.wants(r.findings(), "group-stuck", "stuck at offset 4 of t-0 for 5 min", skip)
			out, steps := r.Command(t, "", "group describe g", 0)
			r.wants(out, verdict)
			if got := r.run(steps, "Show it", " --format %s"); got != "poison" {
				t.Errorf("the record is %q", got)
			}
			if name == "console" {
				b := r.Browser(t)
				_, page := r.AwaitPage(t, "/groups/g", verdict)
				b.Shows(b.Follow(page, "Show the record"), "poison")
				b.Press(b.Follow(page, "Skip it"), "Reset while running")
			} else {
				r.wants(r.run(steps, "Skip it", " --yes"), "Its members continue")
			}
			r.awaitOffset(0, 7)
			if got := r.findings(); strings.Contains(got, "group-stuck") {
				t.Errorf("after the skip: %s", got)
			}
			r.mu.Lock()
			defer r.mu.Unlock()
			if !slices.Equal(r.processed, []string{"first", "second", "third"}) {
				t.Errorf("the application has processed %q", r.processed)
			}
		})
	}
}

func TestAGroupBehindAMarkerMovesAndBehindATransactionNamesIt(t *testing.T) {
	r := newStuckRig(t)
	r.check(r.begin("done", "first").EndTransaction(t.Context(), kgo.TryCommit))
	r.consume()
	r.awaitOffset(0, 1)
	for range 30 {
		r.sample(t.Context())
	}
	if out, _ := r.Command(t, "", "group describe g", 0); strings.Contains(out, "why") || r.findings() != "" {
		t.Fatalf("with only a marker left: %s%s", out, r.findings())
	}
	r.begin("pay-1", "open")
	out, steps := r.Command(t, "", "group describe g", 0)
	r.wants(out, "t-0 waits at offset 2 for transaction pay-1")
	r.wants(r.run(steps, "Show it", ""), "pay-1")
	out, _ = r.Command(t, "", "group describe g -o json", 0)
	r.wants(out, `"motion": "waits-for-transaction"`)
}

func TestAResetOfAGroupWithMembersIsRefusedBeforeItsQuestion(t *testing.T) {
	r := newStuckRig(t)
	r.produce(0, "first")
	r.consume()
	r.awaitOffset(0, 1)
	var out strings.Builder
	env := cli.Env{Stdin: strings.NewReader("y\n"), Stdout: &out, Stderr: &out, Interactive: true, Now: time.Now,
		Getenv: func(string) string { return "" }}
	code := cli.Main(t.Context(), strings.Fields("group reset-offsets g --shift-by -1 -b "+r.Addr), env, "test")
	if code == 0 || !strings.Contains(out.String(), "Add --live") || strings.Contains(out.String(), "Reset the offsets?") {
		t.Errorf("exit code %d: %s", code, &out)
	}
}

// awaitRead waits until an application of g has got records.
func (r *stuckRig) awaitRead() {
	r.AwaitOutput(r.T, "client describe app", `reads: t \(`)
}

func TestAGroupThatFailsAtItsFirstRecordIsStuck(t *testing.T) {
	for name, opts := range map[string][]kgo.Opt{"classic": nil, "consumer": {kgo.ServerSideBalancer()}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newStuckRig(t)
			r.produce(0, "poison", "second")
			r.consume(append(opts, kgo.ClientID("app"))...)
			r.awaitRead()
			for range 21 {
				r.sample(t.Context())
			}
			const verdict = "t-0 has been stuck at offset 0 for 10 min"
			out, steps := r.Command(t, "", "group describe g", 0)
			r.wants(out, verdict, "has never committed")
			r.wants(r.findings(), "group-stuck", "stuck at offset 0 of t-0 for 10 min")
			r.AwaitPage(t, "/groups/g", verdict, "Skip it")
			r.wants(r.output("group reset-offsets g --to-latest --live --dry-run", 0), "starts there")
			r.run(steps, "Skip it", " --yes")
			testcluster.Await(t, "the application has processed the next record", func() (bool, string) {
				r.mu.Lock()
				defer r.mu.Unlock()
				return slices.Equal(r.processed, []string{"second"}), fmt.Sprint(r.processed)
			})
			if out := r.findings(); strings.Contains(out, "group-stuck") {
				t.Errorf("after the skip: %s", out)
			}
		})
	}
}

func TestAPartitionWithoutACommitIsOnlyStuckIfItsConsumerHasBegunAtItsStart(t *testing.T) {
	for start, want := range map[kgo.Offset]bool{kgo.NewOffset().AtStart(): true, kgo.NewOffset().AtEnd(): false} {
		r := newStuckRig(t)
		r.produce(0, "poison")
		r.consume(kgo.ClientID("app"), kgo.ConsumeResetOffset(start))
		r.AwaitOutput(t, "client describe app", `reads: t`)
		testcluster.Await(t, "the consumer has begun in partition 1", func() (bool, string) {
			r.produce(1, "early")
			out := r.output("group describe g", 0)
			return regexp.MustCompile(`t +1 +\d`).MatchString(out), out
		})
		for range 12 {
			done := r.producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Partition: 1})
			r.check(done.FirstErr())
			r.awaitOffset(1, int(done[0].Record.Offset)+1)
			r.sample(t.Context())
		}
		if got := r.findings(); strings.Contains(got, "stuck at offset 0 of t-0") != want {
			t.Errorf("from %v: got %q", start, got)
		}
	}
}

func TestAGroupWhoseConsumerCrashesInALoopAtItsFirstRecordIsStuck(t *testing.T) {
	r := newStuckRig(t)
	r.produce(0, "poison", "second")
	for i := range 30 {
		if i%4 == 0 { // it has left when the coordinator looks
			cl := r.Client(t, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit(),
				kgo.FetchMaxWait(100*time.Millisecond))
			r.check(cl.PollFetches(t.Context()).Err())
			cl.Close()
		}
		r.sample(t.Context())
	}
	r.wants(r.findings(), "group-stuck", "stuck at offset 0 of t-0", "keep restarting", "--topic t:0 --to-offset 1")
	r.wants(r.output("group reset-offsets g --to-latest --dry-run", 0), "starts there")
	b := r.Browser(t)
	_, page := r.AwaitPage(t, "/groups/g", "t-0 has been stuck at offset 0")
	_, steps := r.Command(t, "", "group describe g", 0)
	r.wants(r.run(steps, "skip it", " --dry-run"), "starts there")
	b.Press(b.Follow(page, "Skip it"), "Reset offsets")
	r.AwaitOutput(t, "group describe g", ` t 0 1 2 1 .* t 1 - `)
	if got := r.findings(); got != "" {
		t.Errorf("after the skip: %s", got)
	}
}
