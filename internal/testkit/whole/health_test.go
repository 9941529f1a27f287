package whole

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/klammapi/finding"
	"klamm/internal/protocol/cluster"
	"klamm/internal/tools/ops"
)

// awaitRecovery waits until each broker serves, and knows that all replicas are in sync.
func (w *world) awaitRecovery() {
	for _, m := range w.brokers() {
		w.awaitInSync(m)
	}
	w.note("  all replicas are in sync")
}

func (w *world) awaitInSync(m *machine) {
	client := w.client(kgo.SeedBrokers(m.address()))
	defer client.Close()
	w.await(notRecovered, fmt.Sprint("recovery of broker ", m.id), func(ctx context.Context) error {
		for _, other := range w.brokers() {
			if !other.process.Load().ready.Load() {
				return fmt.Errorf("broker %d is not ready", other.id)
			}
		}
		resp, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, client.SeedBrokers()[0])
		if err != nil {
			return err
		}
		if len(resp.Brokers) != len(w.brokers()) || resp.ControllerID < 0 {
			return fmt.Errorf("it knows %d brokers, and controller %d", len(resp.Brokers), resp.ControllerID)
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if p.Leader < 0 || len(p.ISR) < len(p.Replicas) {
					return fmt.Errorf("%s-%d has leader %d, replicas %v and ISR %v", *t.Topic, p.Partition, p.Leader, p.Replicas, p.ISR)
				}
			}
		}
		return nil
	})
}

// finish checks all that must hold when the faults are over, and ends with a cluster without topics.
func (w *world) finish() {
	w.note("final checks")
	w.awaitRecovery()
	var checks []func()
	for _, t := range w.allTopics() {
		if t.isOutput {
			continue // the checks of its inputs read it
		}
		checks = append(checks, func() {
			t.checkReplicas()
			t.producers.stop()
			t.checkParkedOffset()
			t.commit()
			if len(t.consumers) > 0 {
				t.awaitGroups()
			}
			t.checkLostLeaderAcks()
		})
	}
	w.together(append(checks, w.checkSchemas)...)
	w.emptyTrash()
	loss := ""
	for _, t := range w.allTopics() {
		loss = cmp.Or(loss, t.ledger.reportedLoss())
	}
	findings := w.awaitSilentDoctor()
	w.awaitHealthyClients()
	for _, t := range w.allTopics() {
		t.consumers.stop()
		t.delete()
	}
	w.emptyTrash()
	w.awaitEmptyDisks()
	if loss != "" && !slices.ContainsFunc(findings, func(f finding.Finding) bool { return f.Code == "records-lost" }) {
		w.fail(unreported, "such as %s", loss)
	}
}

func (w *world) emptyTrash() {
	w.command("empty the trash", func(ctx context.Context, tools *ops.Client) error {
		all, err := tools.DeletedTopics(ctx)
		for _, d := range all {
			if err == nil {
				_, err = tools.PurgeTopic(ctx, d.TopicID, false)
			}
		}
		return err
	})
}

// awaitSilentDoctor waits until the doctor has no warning but those that the faults justify, and returns these.
func (w *world) awaitSilentDoctor() (findings []finding.Finding) {
	isJustified := map[string]bool{
		"records-lost":           w.lastBlackout.isSet() || w.mayLackProof.Load(),
		"records-only-in-backup": w.lastBlackout.isSet(),
		"records-set-aside":      w.mayCutRecords.Load(),
		"kept-logs":              w.mayKeepLogs.Load(),
	}
	w.await(falseFinding, "the doctor", w.withTools(func(ctx context.Context, tools *ops.Client) error {
		state, err := tools.Examine(ctx)
		if err != nil {
			return err
		}
		findings = state.Findings()
		for _, f := range findings {
			if !isJustified[f.Code] && !w.explainsByLeaderAcks(f) && !w.explainsByLatest(f) {
				return fmt.Errorf("%s of %s: %s %v", f.Code, f.Subject, f.What, f.Evidence)
			}
		}
		return nil
	}))
	return findings
}

// keepsLogs reports whether the doctor asks a person to decide about logs of a broker.
func (w *world) keepsLogs(m *machine) bool {
	return w.mayKeepLogs.Load() && slices.ContainsFunc(w.awaitSilentDoctor(), func(f finding.Finding) bool {
		return f.Code == "kept-logs" && f.Subject == fmt.Sprint("broker ", m.id)
	})
}

// awaitEmptyDisks waits until only internal topics have directories.
func (w *world) awaitEmptyDisks() {
	brokers := slices.DeleteFunc(w.brokers(), w.keepsLogs)
	w.await(leftBehind, "the removal of all directories", func(context.Context) error {
		for _, m := range brokers {
			for i, d := range m.allDisks() {
				for _, e := range must(d.files.ReadDir(".")) {
					if e.IsDir() && !strings.HasPrefix(e.Name(), "__") && e.Name() != cluster.SchemasTopic+"-0" {
						return fmt.Errorf("broker %d has %s/%s", m.id, logDirs[i], e.Name())
					}
				}
			}
		}
		return nil
	})
}
