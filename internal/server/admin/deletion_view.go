package admin

import (
	"time"

	"klamm/internal/controller"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// deletionView returns a deletion as the web API, the console and the command line show it.
func deletionView(d controller.DeletionExplanation) klammapi.Deletion {
	v := klammapi.Deletion{Topic: d.Name, Phase: string(d.Phase), QueuedAt: wallClock(d.QueuedAt), Attempts: d.Attempts, LastError: d.LastError,
		RetryAt: moment(d.RetryAt), Reasons: []klammapi.DeletionReason{}, Replicas: []klammapi.ReplicaDeletion{}}
	if !d.ID.IsZero() {
		v.TopicID = d.ID.String()
	}
	for _, r := range d.Reasons {
		v.Reasons = append(v.Reasons, reasonView(r))
	}
	for _, r := range d.Replicas {
		rv := klammapi.ReplicaDeletion{Partition: r.Partition, Broker: int32(r.Replica), State: r.State.String(), Since: wallClock(r.Since), Attempts: r.Attempts}
		if r.LastError != cluster.None {
			rv.LastError = r.LastError.String()
		}
		if r.WaitsFor != nil {
			w := reasonView(*r.WaitsFor)
			rv.WaitsFor = &w
		}
		v.Replicas = append(v.Replicas, rv)
	}
	return v
}

func reasonView(r controller.DeletionReason) klammapi.DeletionReason {
	v := klammapi.DeletionReason{WaitsFor: string(r.Kind), LiftedBy: r.LiftedBy, RetryAt: moment(r.RetryAt), Detail: r.Detail}
	if r.Broker != cluster.NoBroker {
		id := int32(r.Broker)
		v.Broker = &id
	}
	return v
}

func wallClock(t controller.Time) time.Time { return time.UnixMilli(int64(t)).UTC() }

// moment returns the wall-clock time of t; nil if t is 0, which means that it is not set.
func moment(t controller.Time) *time.Time {
	if t == 0 {
		return nil
	}
	at := wallClock(t)
	return &at
}
