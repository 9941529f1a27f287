package web

import (
	"maps"
	"slices"
	"strings"

	"klamm/internal/cluster"
	"klamm/internal/commitlog"
	"klamm/internal/metadata"
	"klamm/internal/ops"
)

// Storage returns a summary of this broker's partitions. It only names topics that pass sees.
func (s *Resources) Storage(logs *commitlog.Manager, sees func(topic string) bool) (out ops.Storage) {
	sizes := map[string]ops.Bytes{}
	for t := range s.Topics.Image().Topics() {
		visible := sees(t.Name)
		for _, p := range t.Partitions {
			log, here := logs.Get(cluster.TopicPartition{Topic: t.Name, Partition: p.Index})
			if !here {
				continue
			}
			size := ops.Bytes(log.Size())
			if sizes[log.Dir()] += size; visible {
				out.Add(ops.StoredPartition{Topic: t.Name, Partition: p.Index, Bytes: size}, p.Leader == s.Broker)
			}
		}
	}
	out.Finish()
	arriving := map[string]int{}
	for _, log := range logs.Futures() {
		arriving[log.Dir()]++
		sizes[log.Dir()] += ops.Bytes(log.Size())
	}
	for _, d := range logs.Dirs() {
		dir := ops.LogDir{Broker: int32(s.Broker), Dir: d.Path, Partitions: d.Logs, Bytes: sizes[d.Path], Free: ops.Bytes(d.Usage.Usable), Arriving: arriving[d.Path]}
		if d.Err != nil {
			dir.Error, dir.Bytes = d.Err.Error(), -1
		}
		out.Dirs = append(out.Dirs, dir)
	}
	slices.SortFunc(out.Dirs, func(a, b ops.LogDir) int { return strings.Compare(a.Dir, b.Dir) })
	return out
}

// LedSizes returns the bytes in the partitions that this broker leads, for the topics with records that pass sees.
func (s *Resources) LedSizes(logs *commitlog.Manager, sees func(topic string) bool) map[string]ops.Bytes {
	image, sizes := s.Topics.Image(), map[string]ops.Bytes{}
	for _, log := range logs.Logs() {
		tp := log.TopicPartition()
		if size := log.Size(); size > 0 {
			if p, known := image.Partition(tp); known && p.Leader == s.Broker {
				sizes[tp.Topic] += ops.Bytes(size)
			}
		}
	}
	maps.DeleteFunc(sizes, func(topic string, _ ops.Bytes) bool { return !sees(topic) })
	return sizes
}

// waitingFor returns the partitions that wait for a broker, of the topics that pass sees.
func waitingFor(image *metadata.Image, broker cluster.BrokerID, sees func(topic string) bool) (w ops.Waiting) {
	for t := range image.Topics() {
		if !sees(t.Name) {
			continue
		}
		for _, p := range t.Partitions {
			if inSync := slices.Contains(p.ISR, broker); inSync && p.Leader == cluster.NoBroker {
				w.Offline.Add(t.Name, p.Index)
			} else if !inSync && slices.Contains(p.Replicas, broker) {
				w.Behind.Add(t.Name, p.Index)
			}
		}
	}
	return w
}
