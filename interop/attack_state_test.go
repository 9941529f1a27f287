//go:build interop

package interop

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/protocol/record"
)

func isLongAttack() bool { return os.Getenv("KLAMM_ATTACK") == "long" }

// Small requests create state that stays after the attack. The broker limits it and stays within its memory, also after
// a restart. The long form reaches the default limits, and the short form sets lower ones.
func TestLastingStateIsLimited(t *testing.T) {
	limits := []string{"klamm.partitions.max=1000", "klamm.small.segments.max=300", "klamm.state.memory.max=10000000"}
	if isLongAttack() {
		limits = nil
	}
	for name, attack := range map[string]func(*target, *kadm.Client){
		"large topics":   func(x *target, adm *kadm.Client) { x.createUntilRefused(adm, 1, x.partitionsMax()/10) },
		"small topics":   func(x *target, adm *kadm.Client) { x.createUntilRefused(adm, x.partitionsMax()/10, 1) },
		"deleted topics": (*target).overflowTrash,
		"settings":       (*target).rewriteLargeSettings,
		"offsets":        (*target).commitUntilRefused,
		"segments":       (*target).startSegments,
	} {
		t.Run(name, func(t *testing.T) {
			x := startTarget(t, limits...)
			attack(x, kadm.NewClient(x.client("mallory", "m", kgo.RequestTimeoutOverhead(time.Minute))))
			x.wantUnharmed("the attack")
			x.tester.stop()
			x.Kill()
			x.Start()
			x.tester = x.startOrdinaryClient()
			x.wantUnharmed("the start")
		})
	}
}

func (x *target) wantUnharmed(by string) {
	x.t.Helper()
	x.alive()
	if took := x.tester.latencies(0); took[0] >= stalled {
		x.t.Errorf("the other client is not served after %s", by)
	}
	peak := x.peakMiB()
	if x.t.Logf("%s took %d MiB", by, peak); peak > attackMemory>>20 {
		x.t.Errorf("the broker may use %d MiB", attackMemory>>20)
	}
}

func (x *target) partitionsMax() int { return int(x.metric("klamm_partitions_max")) }

func (x *target) wantReached(setting string) {
	x.t.Helper()
	if _, text := x.Get("/readyz"); !strings.Contains(text, setting) {
		x.t.Errorf("/readyz does not name %s: %s", setting, text)
	}
}

// createUntilRefused creates topics with the longest names in rounds.
func (x *target) createUntilRefused(adm *kadm.Client, topics, partitions int) {
	adm.SetTimeoutMillis(60_000)
	for round := range 100 {
		names := make([]string, topics)
		for i := range names {
			names[i] = fmt.Sprintf("mallory-%0240d", round*topics+i)
		}
		made, err := adm.CreateTopics(x.t.Context(), int32(partitions), 1, nil, names...)
		if err = errors.Join(err, made.Error()); errors.Is(err, kerr.PolicyViolation) {
			x.wantReached("klamm.partitions.max")
			return
		}
		if err != nil {
			x.t.Fatal(err)
		}
	}
	x.t.Error("no creation was refused")
}

// overflowTrash deletes twice the partitions that the trash can hold, so that the oldest give way.
func (x *target) overflowTrash(adm *kadm.Client) {
	adm.SetTimeoutMillis(60_000)
	for round := range 32 {
		name := fmt.Sprintf("mallory-%0240d", round)
		_, err := adm.CreateTopic(x.t.Context(), int32(x.partitionsMax()/4), 1, nil, name)
		if err == nil {
			_, err = adm.DeleteTopic(x.t.Context(), name)
		}
		if err != nil {
			x.t.Fatal(err)
		}
	}
}

// rewriteLargeSettings writes a long list again and again, in the long form until the broker delays the client.
func (x *target) rewriteLargeSettings(adm *kadm.Client) {
	const partitions = 800
	if _, err := adm.CreateTopic(x.t.Context(), partitions, 1, nil, "mallory-large"); err != nil {
		x.t.Fatal(err)
	}
	list := "0:" + strings.Repeat("0", 40*partitions) // just below the limit of 32,767 bytes
	both := []kadm.AlterConfig{{Name: "leader.replication.throttled.replicas", Value: &list}, {Name: "follower.replication.throttled.replicas", Value: &list}}
	rewrite := func(adm *kadm.Client) {
		if got, err := adm.AlterTopicConfigs(x.t.Context(), both, "mallory-large"); err != nil || got[0].Err != nil {
			x.t.Fatal(err, got)
		}
	}
	for n := 0; n < 600 || isLongAttack() && !x.Log.Contains("delaying requests of a client"); n++ {
		if rewrite(adm); n == 20_000 {
			x.t.Fatal("the client is not delayed")
		}
	}
}

// commitUntilRefused commits offsets with long metadata for ever new groups.
func (x *target) commitUntilRefused(adm *kadm.Client) {
	offsets := kadm.Offsets{}
	for p := range int32(100) {
		offsets.Add(kadm.Offset{Topic: "mallory", Partition: p, Metadata: strings.Repeat("m", 4000)})
	}
	for i := range 10_000 {
		if err := adm.CommitAllOffsets(x.t.Context(), fmt.Sprint("mallory-", i), offsets); errors.Is(err, kerr.PolicyViolation) {
			x.wantReached("klamm.state.memory.max")
			return
		} else if err != nil {
			x.t.Fatal(err)
		}
	}
	x.t.Error("no commit was refused")
}

// startSegments writes records whose timestamps are further apart than segment.ms. The topic's owner can allow them.
func (x *target) startSegments(adm *kadm.Client) {
	unlimited := []kadm.AlterConfig{{Name: "message.timestamp.after.max.ms", Value: new("9223372036854775807")}}
	if got, err := adm.AlterTopicConfigs(x.t.Context(), unlimited, "mallory"); err != nil || got[0].Err != nil {
		x.t.Fatal(err, got)
	}
	most := int(x.metric("klamm_log_small_segments_max"))
	frames := make([][]byte, 3*most)
	// New segments also have a rate, so the default limit takes minutes.
	for sent, began := 0, time.Now(); int(x.metric("klamm_log_small_segments")) < most; sent += len(frames) {
		for i := range frames {
			frames[i] = produceFrame("mallory", int32(i%20), batchAt(time.Now().AddDate(0, 0, 8*(sent+i))))
		}
		if answers, _, _ := x.ask(10*time.Minute-time.Since(began), frames...); int(answers) != len(frames) {
			x.t.Fatalf("%d of %d requests were answered", answers, len(frames))
		}
	}
	x.wantReached("klamm.small.segments.max")
	if segments, err := filepath.Glob(filepath.Join(x.Dir, "data", "mallory-*", "*.log")); err != nil || len(segments) > most+100 {
		x.t.Errorf("the topic has %d segments (%v), and the limit is %d", len(segments), err, most)
	}
}

// batchAt returns a batch with one short record.
func batchAt(timestamp time.Time) []byte {
	b := record.NewBuilder(record.BuilderOptions{})
	b.Append(timestamp.UnixMilli(), nil, []byte("v"))
	batch, err := b.Build()
	if err != nil {
		panic(err)
	}
	return batch
}
