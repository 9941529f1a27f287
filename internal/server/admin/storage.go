package admin

import (
	"slices"
	"strconv"
	"strings"

	"klamm/internal/broker/metadata"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// storage returns a summary of this broker's partitions. It only names topics that the client sees.
func (s *Server) storage(r *request) (any, error) {
	var out klammapi.Storage
	dirs := s.Logs.Dirs()
	for _, d := range dirs {
		out.Dirs = append(out.Dirs, klammapi.LogDir{Broker: int32(s.Broker.ID), Dir: d.Path, Partitions: d.Logs, Free: klammapi.Bytes(d.Usage.Usable)})
	}
	dirOf := func(log *commitlog.Log) *klammapi.LogDir {
		at := 0
		for out.Dirs[at].Dir != log.Dir() {
			at++
		}
		return &out.Dirs[at]
	}
	s.eachLog(r.Sees, func(log *commitlog.Log, leads, visible bool) {
		tp, size := log.TopicPartition(), klammapi.Bytes(log.Size())
		if dirOf(log).Bytes += size; visible {
			out.Add(klammapi.StoredPartition{Topic: tp.Topic, Partition: tp.Partition, Bytes: size}, leads)
		}
	})
	out.Finish()
	for _, log := range s.Logs.Futures() {
		dirOf(log).Arriving++
		dirOf(log).Bytes += klammapi.Bytes(log.Size())
	}
	for i, d := range dirs {
		if d.Err != nil {
			out.Dirs[i].Error, out.Dirs[i].Bytes = d.Err.Error(), -1
		}
	}
	slices.SortFunc(out.Dirs, func(a, b klammapi.LogDir) int { return strings.Compare(a.Dir, b.Dir) })
	return out, nil
}

// ledSizes returns the bytes in the partitions that this broker leads, for the topics with records.
func (s *Server) ledSizes(r *request) (any, error) {
	sizes := make(klammapi.TopicSizes, 0, s.Topics.Image().TopicCount())
	s.eachLog(r.Sees, func(log *commitlog.Log, leads, visible bool) {
		if size := log.VisibleSize(); size > 0 && leads && visible {
			sizes = sizes.Add(log.TopicPartition().Topic, klammapi.Bytes(size))
		}
	})
	return sizes, nil
}

// eachLog visits the logs of the known partitions, in order. Both lists are sorted, so it needs no lookups.
func (s *Server) eachLog(sees func(topic string) bool, visit func(log *commitlog.Log, leads, visible bool)) {
	left := s.Logs.Logs()
	for t := range s.Topics.Image().Topics() {
		visible := sees(t.Name)
		for ; len(left) > 0 && left[0].TopicPartition().Topic <= t.Name; left = left[1:] {
			tp := left[0].TopicPartition()
			if p, known := t.Partition(tp.Partition); known && tp.Topic == t.Name {
				visit(left[0], p.Leader == s.Broker.ID, visible)
			}
		}
	}
}

func (s *Server) waiting(r *request) (any, error) {
	id, err := strconv.ParseInt(r.args["broker"], 10, 32)
	if err != nil {
		return nil, noResource(r.Path)
	}
	return waitingFor(s.Topics.Image(), cluster.BrokerID(id), r.Sees), nil
}

// waitingFor returns the partitions that wait for a broker, of the topics that pass sees.
func waitingFor(image *metadata.Image, broker cluster.BrokerID, sees func(topic string) bool) (w klammapi.Waiting) {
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
