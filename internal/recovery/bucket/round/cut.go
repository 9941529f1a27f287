package round

import (
	"context"
	"io"
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
)

// Step is a step of a cut. All brokers finish one before any begins the next.
type Step int

// While no commit marker is written, a transaction is committed in all its partitions or in none. Records are noted
// after the offsets that refer to them, and schemas after the records.
const (
	PauseCommits Step = iota
	NoteOffsets
	NoteRecords
	NoteSchemas
	ResumeCommits // returns the marks
)

// StepOf returns the step that notes the partitions of a topic. Those of the transaction log only get a mark if their
// coordinator has had no commit under way since the pause began.
func StepOf(topic string) Step {
	switch topic {
	case cluster.GroupOffsetsTopic, cluster.ShareStateTopic:
		return NoteOffsets
	case "_schemas":
		return NoteSchemas
	case cluster.TransactionStateTopic:
		return ResumeCommits
	}
	return NoteRecords
}

// CutRequest asks a broker for a step of a cut.
type CutRequest struct {
	Cut  uint64
	Step Step
}

// Leadership identifies a term of a partition's leader.
type Leadership struct {
	cluster.TopicPartition
	TopicID string
	Epoch   cluster.LeaderEpoch
}

// Mark is a leader's log at the cut.
type Mark struct {
	Leadership
	// These are the log start offset, the last stable offset and the high watermark.
	Start, Stable, End int64
	Base, Bytes        int64 // the first offset and the size of the segments
	Epochs             []logfile.EpochStart

	// These are 0 unless the log is compacted.
	CompactedBelow                    int64         `json:",omitempty"`
	MaxCompactionLag, DeleteRetention time.Duration `json:",omitempty"`

	// HoleMs is when the leader last gave up lost segments, and Hole their first offset.
	// A former leader reports only these, in a mark with cluster.NoLeaderEpoch.
	HoleMs, Hole int64 `json:",omitempty"`

	lostIn cluster.LeaderEpoch // from Topic.LostIn
}

func (m *Mark) isCompacted() bool { return m.MaxCompactionLag > 0 || m.CompactedBelow > 0 }

// bytesFrom estimates the size of the batches from an offset on.
func (m *Mark) bytesFrom(offset int64) int64 {
	return int64(float64(m.Bytes) * float64(m.End-offset) / float64(max(m.End-m.Base, 1)))
}

// State is the content of the metadata store.
type State struct {
	Topics []Topic
	Sum    string // changes with the output of Write
	Write  func(io.Writer) error
}

// Topic is a topic in the State.
type Topic struct {
	Name    string
	ID      cluster.TopicID
	Leaders []Leader // by partition
	// Skipped is set if only the offsets are saved.
	Skipped bool
	// LostIn has the last leader epoch that each partition began with a log that may have lost its end.
	LostIn map[int32]cluster.LeaderEpoch
}

// Leader is the leader of a partition, or cluster.NoBroker.
type Leader struct {
	Broker cluster.BrokerID
	Epoch  cluster.LeaderEpoch
}

func (t *Topic) leadership(partition int) Leadership {
	tp := cluster.TopicPartition{Topic: t.Name, Partition: int32(partition)}
	return Leadership{tp, t.ID.String(), t.Leaders[partition].Epoch}
}

// cut is the state and the marks of one moment. The state is read last, so a mark with the state's leader epoch is
// from the true leader, and covers every record that was acknowledged before the cut began.
type cut struct {
	State
	began time.Time
	marks map[cluster.BrokerID]map[Leadership]*Mark
	err   error // of a broker without marks
}

func (c *cut) mark(t *Topic, partition int) *Mark {
	return c.marks[t.Leaders[partition].Broker][t.leadership(partition)]
}

func (w *Writer) takeCut(ctx context.Context) (*cut, error) {
	c := &cut{began: w.Now(), marks: map[cluster.BrokerID]map[Leadership]*Mark{}}
	id, brokers := w.Random(), w.Cluster.Brokers()
	marks, errs := make([][]Mark, len(brokers)), make([]error, len(brokers))
	for step := range ResumeCommits + 1 {
		w.each(len(brokers), len(brokers), func(i int) {
			if errs[i] == nil {
				marks[i], errs[i] = w.Cluster.Cut(ctx, brokers[i], CutRequest{id, step})
			}
		})
	}
	for i, broker := range brokers {
		if errs[i] != nil {
			c.err = errs[i]
			continue
		}
		c.marks[broker] = make(map[Leadership]*Mark, len(marks[i]))
		for j, m := range marks[i] {
			c.marks[broker][m.Leadership] = &marks[i][j]
		}
	}
	var err error
	c.State, err = w.Cluster.State(ctx)
	c.addLosses()
	return c, err
}

// addLosses gives the leaders' marks what the state and former leaders know.
func (c *cut) addLosses() {
	holes := map[Leadership]Mark{}
	for _, marks := range c.marks {
		for id, m := range marks {
			if id.Epoch == cluster.NoLeaderEpoch && m.HoleMs > holes[id].HoleMs {
				holes[id] = *m
			}
		}
	}
	for _, t := range c.Topics {
		for n := range t.Leaders {
			m := c.mark(&t, n)
			if m == nil {
				continue
			}
			m.lostIn = t.LostIn[m.Partition]
			if h := holes[Leadership{m.TopicPartition, m.TopicID, cluster.NoLeaderEpoch}]; h.HoleMs > m.HoleMs {
				m.HoleMs, m.Hole = h.HoleMs, h.Hole
			}
		}
	}
}
