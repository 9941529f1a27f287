package web

import (
	"fmt"
	"slices"

	"klamm/internal/commitlog"
	"klamm/internal/ops"
)

// NotedLogs returns this broker's directories that an operator should look at, of the topics that pass sees. Records
// that were set aside or lost come in the order of their age, the newest first.
func (s *Resources) NotedLogs(logs *commitlog.Manager, sees func(topic string) bool) ops.NotedLogs {
	out, image := ops.NotedLogs{Broker: int32(s.Broker)}, s.Topics.Image()
	for _, a := range slices.Backward(logs.SetAside()) {
		switch tp := a.TopicPartition(); {
		case !sees(tp.Topic):
		case a.Lost():
			out.Lost.Add(a.Path(), fmt.Sprintf("from offset %d", a.Offset))
		default:
			out.Cut.Add(a.Path(), fmt.Sprintf("%s from offset %d", ops.Plural(a.Records, "record"), a.Offset))
			p, _ := image.Partition(tp)
			out.OnlyCopy = out.OnlyCopy || len(p.Replicas) == 1
		}
	}
	for _, k := range logs.Kept() {
		if sees(k.Topic) {
			out.Kept.Add(k.Path, "a log of "+k.TopicPartition.String())
		}
	}
	return out
}
