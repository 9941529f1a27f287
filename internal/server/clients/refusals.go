package clients

import (
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/registry/validation"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// This file turns the errors of Kafka's protocol into the refusals of a streak.

// causes names the errors that klamm has words for, in finding.explainStreak. The first row counts whose text is in
// the error's message. Any other error is reported with its code and its message.
var causes = []struct {
	code  cluster.ErrorCode
	text  string
	cause klammapi.Cause
}{
	{cluster.KafkaStorageError, "is full", klammapi.DiskFull},
	{cluster.KafkaStorageError, "bytes.max", klammapi.OverBudget},
	{cluster.KafkaStorageError, "", klammapi.DiskFails},
	{cluster.NotEnoughReplicas, validation.Unavailable, klammapi.RegistryUnavailable},
	{cluster.NotEnoughReplicas, "", klammapi.TooFewReplicas},
	{cluster.NotEnoughReplicasAfterAppend, "", klammapi.TooFewReplicas},
	{cluster.RequestTimedOut, "", klammapi.TimesOut},
	{cluster.NotLeaderOrFollower, "", klammapi.WrongLeader},
	{cluster.UnknownTopicID, "", klammapi.OldTopicID},
	{cluster.CoordinatorNotAvailable, "", klammapi.NoCoordinator},
	{cluster.CoordinatorLoadInProgress, "", klammapi.NoCoordinator},
	{cluster.NotCoordinator, "", klammapi.NoCoordinator},
}

func (w *watch) refusalOf(a attempt, code cluster.ErrorCode, message string) refusal {
	r := refusal{attempt: a, cause: klammapi.OtherRefusal, code: code.String(), detail: message, host: w.conn.RemoteHost()}
	for _, row := range causes {
		if row.code == code && strings.Contains(message, row.text) {
			r.cause = row.cause
			break
		}
	}
	return r
}

func isRetriable(code cluster.ErrorCode) bool {
	known, ok := errors.AsType[*kerr.Error](kerr.ErrorForCode(int16(code)))
	return ok && known.Retriable || code == cluster.ConcurrentTransactions
}

// atPartition returns the attempt of a request at a partition.
func atPartition(key kmsg.Key, topic string, partition int32) attempt {
	return attempt{resource: "topic", subject: topic, request: key.Name(), partition: partition}
}

// noteRefusedPartition notes the error of a partition. A topic that does not exist is a symptom of its own.
func (w *watch) noteRefusedPartition(s *seen, r refusal, now moment) {
	tp := cluster.TopicPartition{Topic: r.subject, Partition: r.partition}
	p, exists := w.g.o.Topics.Image().Partition(tp)
	if !exists {
		return
	}
	switch {
	case p.Leader == cluster.NoBroker:
		r.cause = klammapi.NoLeader
	case p.Leader != w.g.o.Broker:
		r.misled = w.id
	case r.cause == klammapi.WrongLeader: // the leader does not serve it yet
		r.cause = klammapi.OtherRefusal
	case r.cause == klammapi.TooFewReplicas:
		least := min(w.g.o.Config.MinISR(w.g.o.Config.LogConfig(tp.Topic), len(p.Replicas)), len(p.Replicas))
		if r.inSync, r.minInSync = int32(len(p.ISR)), int32(least); r.inSync >= r.minInSync {
			r.cause = klammapi.OtherRefusal // all producers retry after this code, so transactions use it, too
		}
	}
	if r.request == kmsg.Produce.Name() || p.Leader == cluster.NoBroker { // a consumer may also read from a follower
		r = w.g.leading(r, tp)
	}
	s.addRefusal(r, now, w.g.holds)
}

// finalErrors are those of coordinators that no retry cures, and that are no symptom of another kind.
var finalErrors = []cluster.ErrorCode{cluster.InconsistentGroupProtocol, cluster.InvalidSessionTimeout,
	cluster.GroupMaxSizeReached, cluster.UnsupportedAssignor, cluster.InvalidTransactionTimeout,
	cluster.OffsetMetadataTooLarge, cluster.PolicyViolation}

// noteCoordination notes the outcome of a request that concerns a coordinator. Any other error than a retriable or a
// final one shows that the coordinator works.
func (w *watch) noteCoordination(s *seen, req *wire.Request, resource, name string, code cluster.ErrorCode, now moment) {
	a := attempt{resource: resource, subject: name, request: kmsg.NameForKey(req.Key)}
	isFinal := slices.Contains(finalErrors, code)
	if code == cluster.None || !isFinal && !isRetriable(code) {
		s.streaks.succeed(a, now)
		return
	}
	r := w.refusalOf(a, code, "")
	r.isFinal = isFinal
	s.addRefusal(r, now, w.g.holds)
}
