// Package remains searches a broker's disks and the backup for records that were deleted. It reads the files, and
// changes nothing. docs/internals/erasure.md has the design.
package remains

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"net/http"
	"slices"

	"klamm/internal/base/objstore"
	"klamm/internal/broker/metadata"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/recovery/bucket"
	"klamm/internal/storage/commitlog"
)

// Broker has the parts of a broker that a search reads.
type Broker struct {
	ID           cluster.BrokerID
	IsController bool
	Store        coord.Store
	Image        *metadata.Image
	Logs         *commitlog.Manager
	Leads        func(cluster.TopicPartition) bool
	Bucket       *bucket.Service // may be nil
	KeyMemory    int64           // limits the bytes for the keys of a compacted partition
}

// Query is a request with what the broker knows about it.
type Query struct {
	klammapi.RemainsRequest
	Topic        string
	Erasure      *coord.Erasure // of the topic's last purge, or nil
	ShowsLogDirs bool
}

// search is the state of one call of Search.
type search struct {
	Broker
	Query
	id      cluster.TopicID // of the topic that has the name now
	exists  bool
	dirs    map[int32][]commitlog.StoredDir   // by partition
	journal map[int32][]commitlog.StoredEntry // by partition
	backup  *backup                           // nil if there is none to search
	out     klammapi.BrokerRemains
}

// Search returns what this broker finds. The responses of all brokers together cover the cluster and its backup.
func Search(ctx context.Context, b Broker, q Query) (klammapi.BrokerRemains, error) {
	s := &search{Broker: b, Query: q}
	s.out = klammapi.BrokerRemains{Controls: b.IsController, Replicas: map[int32]klammapi.SearchedReplica{}}
	if t, ok := b.Image.Topic(q.Topic); ok {
		s.id, s.exists = t.ID, true
		s.out.TopicID, s.out.Partitions = t.ID.String(), t.Partitions[len(t.Partitions)-1].Index+1
		for _, p := range t.Partitions {
			for _, id := range p.Replicas {
				s.expect(id)
			}
		}
	}
	if q.LastPurge && s.exists && q.Erasure == nil {
		return s.out, &klammapi.Refusal{Status: http.StatusUnprocessableEntity,
			Text: fmt.Sprintf("the cluster knows no purge of %s. Purge its deleted records: %s", q.Topic, s.purgeCommand())}
	}
	if err := s.expectKnownBrokers(ctx); err != nil {
		return s.out, err
	}
	s.listDirs()
	s.openBackup(ctx)
	defer s.listJournals()()
	partitions := slices.AppendSeq(slices.Collect(maps.Keys(s.dirs)), maps.Keys(s.journal))
	for p := range s.out.Partitions {
		partitions = append(partitions, p)
	}
	slices.Sort(partitions)
	for _, p := range slices.Compact(partitions) {
		s.searchPartition(ctx, cluster.TopicPartition{Topic: q.Topic, Partition: p})
	}
	s.searchRestOfBackup(ctx)
	return s.out, ctx.Err()
}

func (s *search) expect(id cluster.BrokerID) {
	if !slices.Contains(s.out.Brokers, int32(id)) {
		s.out.Brokers = append(s.out.Brokers, int32(id))
	}
}

// expectKnownBrokers adds those without a replica, because they may have had one.
func (s *search) expectKnownBrokers(ctx context.Context) error {
	names, err := coord.List(ctx, s.Store, coord.KlammBrokersPath)
	if err != nil {
		return fmt.Errorf("list the brokers: %w", err)
	}
	var reads coord.Reads
	nodes := map[cluster.BrokerID]*coord.Found[coord.KlammBroker]{}
	for _, name := range names {
		if id, ok := coord.ParseBrokerName(name); ok {
			nodes[id] = coord.Read(&reads, coord.KlammBrokerPath(id), coord.DecodeKlammBroker)
		}
	}
	if err := reads.Do(ctx, s.Store); err != nil {
		return fmt.Errorf("read the brokers: %w", err)
	}
	for id, node := range nodes {
		if !node.Value.Forgotten { // also if the node is damaged
			s.expect(id)
		}
	}
	return nil
}

func (s *search) add(place klammapi.Place, where, next string) {
	s.out.Remnants = append(s.out.Remnants, klammapi.Remnant{Broker: int32(s.ID), Place: place, Where: where, Next: next})
}

func (s *search) addFailure(where string, err error) {
	next := "The search has failed. Repeat it, with an ACL that allows DESCRIBE on the cluster to see why."
	if s.ShowsLogDirs || errors.Is(err, errTooManyKeys) { // errors have paths and URLs
		next = fmt.Sprintf("The search has failed: %v.", err)
	}
	s.add(klammapi.InUnknown, where, next)
}

func (s *search) purgeCommand() string { return klammapi.PurgeCommand(s.Topic) }

// tries limits the attempts of a search whose files or objects go away under it.
const tries = 4

func isOvertaken(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, objstore.ErrNotFound)
}

func (s *search) searchPartition(ctx context.Context, tp cluster.TopicPartition) {
	for try := 1; ctx.Err() == nil; try++ {
		before := len(s.out.Remnants)
		deleted, err := s.deletedIn(ctx, tp)
		if err == nil {
			err = s.searchDirs(ctx, tp.Partition, deleted)
		}
		if err == nil && len(s.out.Remnants) == before { // otherwise it has copies of what was found
			err = s.searchJournals(ctx, tp.Partition, deleted)
		}
		switch {
		case isOvertaken(err) && try < tries:
			s.out.Remnants = s.out.Remnants[:before]
			s.listDirs()
			continue
		case err != nil:
			s.addFailure(tp.String(), err)
		case s.out.Replicas[tp.Partition].Leads:
			s.searchCopy(ctx, tp, deleted)
		}
		return
	}
}

// deletedIn returns what is deleted by the last purge or in this broker's replica. Without one, that is everything.
func (s *search) deletedIn(ctx context.Context, tp cluster.TopicPartition) (f *filter, err error) {
	l, ok := s.Logs.Get(tp)
	if !ok || !s.isReplica(l) {
		return s.everything(), nil
	}
	purged := s.purgedBelow(l)
	r := klammapi.SearchedReplica{Leads: s.Leads(tp), Start: max(l.LogStartOffset(), purged), End: l.LogEndOffset()}
	if _, end, isNoted := s.Erasure.Offsets(tp.Partition); isNoted && s.LastPurge {
		r.Start, r.End = purged, min(r.End, end)
	}
	f = &filter{below: r.Start}
	switch {
	case s.Key != nil:
		f = s.everything()
	case l.Config().Compact:
		f.keys, err = readKeys(ctx, l, r.End, s.KeyMemory)
		r.Deletions = f.keys.deletions
	}
	s.out.Replicas[tp.Partition] = r
	return f, err
}

// purgedBelow returns the start that the last purge asks of a log, which may have missed it.
func (s *search) purgedBelow(l *commitlog.Log) int64 {
	partition := l.TopicPartition().Partition
	if p := s.Erasure.Purge(partition); p.Start > 0 {
		return l.PurgedBelow(p)
	}
	start, _, _ := s.Erasure.Offsets(partition) // without an epoch, newer records at these offsets count, too
	return start
}

func (s *search) isReplica(l *commitlog.Log) bool {
	tp := l.TopicPartition()
	p, ok := s.Image.Partition(tp)
	return ok && tp.Topic == s.Topic && l.TopicID() == s.id && slices.Contains(p.Replicas, s.ID)
}

// everything returns the filter for a place whose offsets mean nothing any more.
func (s *search) everything() *filter {
	return &filter{below: math.MaxInt64, key: s.Key, sawTombstone: &s.out.Tombstones}
}

// isRenamed reports whether a topic that had the name lives on under another one.
func (s *search) isRenamed(id cluster.TopicID) bool {
	_, lives := s.Image.TopicName(id)
	return lives && id != s.id && !id.IsZero()
}
