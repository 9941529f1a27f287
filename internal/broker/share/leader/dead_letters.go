package leader

import (
	"bytes"
	"errors"
	"fmt"

	"klamm/internal/base/background"
	"klamm/internal/broker/replica"
	"klamm/internal/broker/share"
	"klamm/internal/broker/share/deadletter"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

const (
	// lettersMax is the maximum number of dead letters in one batch.
	lettersMax = 1000
	// letterBytesMax limits the size of the copied records in one batch. The last record may exceed it.
	letterBytesMax = 1 << 20
	// letterPause is the time between a failed attempt and the next one.
	letterPause share.Time = 1000
)

var deadLetterTask = background.Task{Name: "write to a dead letter topic",
	Effect: "The records wait, and count for share.partition.max.record.locks. At that limit the group gets no more records."}

// startLettersLocked starts an attempt to send dead letters, if there are some and none is running.
func (p *partition) startLettersLocked() {
	if p.sending || !p.core.HasDeadLetters() {
		return
	}
	p.sending = true
	letters := p.core.DeadLetters(lettersMax, p.config())
	send := func(code cluster.ErrorCode) { go p.sendLetters(letters, code) }
	if !p.core.Await(send) {
		send(cluster.None)
	}
}

// sendLetters sends dead letters after the result of storing their state.
func (p *partition) sendLetters(letters []share.DeadLetter, stored cluster.ErrorCode) {
	sent := 0
	if stored == cluster.None {
		var err error
		sent, err = p.writeLetters(letters)
		task := deadLetterTask.Of(fmt.Sprintf("group %s in %s", p.key.Group, p.tp), p.tp.Topic)
		p.m.o.Failures.NoteUntil(task, err, p.isDropped)
		if err != nil && !errors.Is(err, deadletter.ErrJustCreated) {
			p.warn("cannot write dead letters, retrying", "err", err)
		}
	}
	p.change(func(core *share.Partition, _ share.Config) {
		core.Archive(letters[:sent])
		p.sending = false
		if sent == 0 {
			p.sendAt = now() + letterPause
		}
	})
}

func (p *partition) isDropped() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.dropped
}

// writeLetters writes the first of some dead letters, and returns their number.
func (p *partition) writeLetters(dead []share.DeadLetter) (int, error) {
	g := p.m.o.Config.Group(p.key.Group)
	if g.DeadLetterTopic == "" {
		p.warn("a share group skips records, because it has no dead letter topic any more", "first_offset", dead[0].Offset)
		return len(dead), nil
	}
	letters := make([]deadletter.Letter, len(dead))
	for i, d := range dead {
		letters[i].DeadLetter = d
	}
	if g.DeadLettersCopyRecords {
		copied := 0
		for room := letterBytesMax; copied < len(letters) && room > 0; {
			n, err := p.copyRecords(letters[copied:], &room)
			if err != nil {
				return 0, fmt.Errorf("read offset %d: %w", letters[copied].Offset, err)
			}
			copied += n
		}
		letters = letters[:copied]
	}
	n, err := p.m.o.DeadLetters.Write(g.DeadLetterTopic, deadletter.Source{Group: p.key.Group, TopicPartition: p.tp}, letters)
	p.m.deadLetters.Add(int64(n))
	return n, err
}

// copyRecords fills in the letters whose records are in the batch of the first one, while there is room. It returns
// their number, which is at least 1. A letter stays empty if retention or compaction has removed its record.
func (p *partition) copyRecords(letters []deadletter.Letter, room *int) (int, error) {
	found := p.fetch(letters[0].Offset, 1, false, replica.ReadUncommitted)
	switch {
	case found.Err == cluster.OffsetOutOfRange:
		return 1, nil
	case found.Records == nil || found.Err != cluster.None: // a new leader may have a lower high watermark
		return 0, fmt.Errorf("the log does not return it yet: %s", found.Err)
	}
	defer found.Records.Release()
	raw := make([]byte, found.Records.Len())
	if _, err := found.Records.ReadInto(raw); err != nil {
		return 0, err
	}
	batch, _, err := record.NextBatch(raw)
	if err != nil {
		return 0, err
	}
	n := 0
	err = batch.ForEach(0, func(r *record.Record) error {
		for ; n < len(letters) && letters[n].Offset <= r.Offset && *room > 0; n++ {
			if l := &letters[n]; l.Offset == r.Offset {
				l.Key, l.Value, l.Codec = bytes.Clone(r.Key), bytes.Clone(r.Value), batch.Codec()
				*room -= r.Size
			}
		}
		return nil
	})
	if err != nil && record.Code(err) != cluster.MessageTooLarge { // no dead letter topic would take such a record
		return 0, err
	}
	return max(n, 1), nil
}
