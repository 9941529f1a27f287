package admin

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"klamm/internal/base/background"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/replica"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/security/acl"
	"klamm/internal/storage/commitlog"
)

// LogNotes collects the facts about this broker's logs that an operator should know.
type LogNotes struct {
	Broker cluster.BrokerID
	Logs   *commitlog.Manager
	Topics *metadata.Cache
	Strays func() []replica.StrayReplica
	// Transactions returns the oldest open one of each led partition, and TimeoutMax is transaction.max.timeout.ms.
	Transactions func() []replica.OpenTransaction
	TimeoutMax   time.Duration
	// OlderStore returns the evidence that the metadata store was older than the logs, or "". topic is the one that
	// the evidence names, if any.
	OlderStore func() (evidence, topic string)
}

// Report returns the notes about the topics that pass sees. Records that were set aside or lost come in the order of
// their age, the newest first.
func (n LogNotes) Report(sees func(topic string) bool) klammapi.NotedLogs {
	out, image := klammapi.NotedLogs{Broker: int32(n.Broker)}, n.Topics.Image()
	for _, a := range slices.Backward(n.Logs.SetAside()) {
		switch tp := a.TopicPartition(); {
		case !sees(tp.Topic):
		case a.Lost():
			out.Lost.Add(a.Path(), fmt.Sprintf("from offset %d", a.Offset))
		default:
			out.Cut.Add(a.Path(), fmt.Sprintf("%s from offset %d", klammapi.Plural(a.Records, "record"), a.Offset))
			p, exists := image.Partition(tp)
			out.OnlyCopy = out.OnlyCopy || exists && len(p.Replicas) == 1
		}
	}
	for _, b := range n.Logs.BrokenLogs() {
		if sees(b.Topic) {
			first, _, _ := strings.Cut(b.Err.Error(), "\n")
			out.Failed.Add(b.Path, first)
		}
	}
	kept := map[string]bool{}
	for _, k := range n.Logs.Kept() {
		if kept[k.Path] = true; sees(k.Topic) {
			out.Kept.Add(k.Path, "a log of "+k.TopicPartition.String())
		}
	}
	for _, s := range n.Strays() {
		if dir := path.Join(s.Dir, s.TP.String()); sees(s.TP.Topic) && !kept[dir] {
			out.Stray.Add(dir, s.Reason)
		}
	}
	for _, l := range n.Logs.Logs() {
		if held, tp := n.Logs.Retainer().HeldTombstones(l), l.TopicPartition(); held > 0 && sees(tp.Topic) {
			p, exists := image.Partition(tp)
			if !exists { // its topic is being deleted, or the broker has just started
				continue
			}
			behind := slices.IndexFunc(p.Replicas, func(id cluster.BrokerID) bool { return !slices.Contains(p.ISR, id) })
			if behind >= 0 && p.Leader == n.Broker {
				out.Tombstones.Add(tp.String(), fmt.Sprintf("%d tombstones and markers wait for broker %d", held, p.Replicas[behind]))
			}
		}
	}
	out.LateTransactions = n.lateTransactions(sees)
	out.Tasks = failingTasks(n.Logs.Failures().Lasting(), sees)
	evidence, topic := n.OlderStore()
	if out.OlderStore = evidence; topic != "" && !sees(topic) {
		out.OlderStore = "a log has a later leader epoch than the metadata store had"
	}
	return out
}

// failingTasks groups failures, which are sorted, by their task. It hides the names of topics that do not pass sees,
// which errors have, too.
func failingTasks(failures []background.Failure, sees func(topic string) bool) (out []klammapi.FailingTask) {
	for _, f := range failures {
		if len(out) == 0 || out[len(out)-1].Name != f.Name {
			out = append(out, klammapi.FailingTask{Name: f.Name, Effect: f.Effect})
		}
		t := &out[len(out)-1]
		t.GaveUp = t.GaveUp || f.GaveUp
		if f.Topic == "" || sees(f.Topic) {
			first, _, _ := strings.Cut(f.Err.Error(), "\n")
			t.Add(f.Object, strings.TrimSuffix(first, "."))
		} else {
			t.Add("a topic that you may not describe", "the broker's log has the error")
		}
	}
	return out
}

func (s *Server) notedLogs(r *request) (any, error) { return s.noted(r.Sees, r.SeesGroup), nil }

// noted is for clients that may describe the cluster.
func (s *Server) noted(sees, seesGroup func(string) bool) klammapi.NotedLogs {
	out := s.Notes.Report(sees)
	out.Comparison, out.Settings = s.Comparison(), s.Config.Report()
	s.noteLosses(&out, sees, seesGroup)
	out.Schemas, out.UnexaminedSchemas = s.Registry.Troubles(sees)
	caller := func(_ acl.Operation, t acl.ResourceType, name string) bool {
		return t == acl.Cluster || t == acl.Topic && sees(name) || t == acl.Group && seesGroup(name)
	}
	out.Unread, out.Endangered, out.Unasked = s.Undo.Unread(caller), s.Undo.Endangered(caller), s.Undo.Unasked(caller)
	return out
}
