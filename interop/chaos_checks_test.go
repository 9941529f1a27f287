//go:build interop

package interop

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"klamm/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// wantEnds checks that no partition ends before the last acknowledged record.
func (l *traffic) wantEnds() {
	l.c.t.Helper()
	var least [trioPartitions]int64
	l.each(func(_, p int, s *stream) { least[p] += s.acked.Load() })
	adm := kadm.NewClient(l.c.client())
	defer adm.Close()
	var ends kadm.ListedOffsets
	testcluster.Await(l.c.t, "all partitions tell their ends", func() (bool, string) {
		ctx, cancel := context.WithTimeout(l.c.t.Context(), 5*time.Second)
		defer cancel()
		var err error
		ends, err = adm.ListEndOffsets(ctx, l.topic)
		return err == nil && ends.Error() == nil && len(ends[l.topic]) == trioPartitions, fmt.Sprint(err, ends.Error())
	})
	for p, n := range least {
		if end, _ := ends.Lookup(l.topic, int32(p)); end.Offset < n {
			l.c.t.Errorf("partition %d ends at %d, but %d records were acknowledged", p, end.Offset, n)
		}
	}
}

// readAll reads a topic from its start to its end.
func (c *trio) readAll(topic string, each func(*kgo.Record)) {
	c.t.Helper()
	cl := c.client(kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	defer cl.Close()
	ctx, cancel := context.WithTimeout(c.t.Context(), 3*time.Minute)
	defer cancel()
	ends, err := kadm.NewClient(cl).ListEndOffsets(ctx, topic)
	if err != nil || ends.Error() != nil {
		c.t.Fatal(err, ends.Error())
	}
	var next [trioPartitions]int64
	unread := func() string {
		for p := range next {
			if end, _ := ends.Lookup(topic, int32(p)); next[p] < end.Offset {
				return fmt.Sprintf("partition %d read to %d of %d", p, next[p], end.Offset)
			}
		}
		return ""
	}
	for unread() != "" {
		fs := cl.PollFetches(ctx)
		if ctx.Err() != nil {
			c.t.Fatalf("%s: %s: %v", topic, unread(), fs.Errors())
		}
		fs.EachRecord(func(r *kgo.Record) {
			each(r)
			next[r.Partition] = r.Offset + 1
		})
	}
}

// readAgain checks all records again, with a new consumer.
func (l *traffic) readAgain() {
	l.c.t.Helper()
	var next [loadProducers][trioPartitions]int64
	l.c.readAll(l.topic, func(r *kgo.Record) {
		n, producer := int64(binary.BigEndian.Uint64(r.Value)), binary.BigEndian.Uint64(r.Value[8:])
		if want := next[producer][r.Partition]; n != want {
			l.c.t.Errorf("read again: partition %d offset %d has number %d of producer %d, want %d", r.Partition, r.Offset, n, producer, want)
		}
		next[producer][r.Partition] = n + 1
	})
	l.each(func(producer, p int, s *stream) {
		if next[producer][p] != s.acked.Load() {
			l.c.t.Errorf("read again: producer %d partition %d has %d numbers of %d", producer, p, next[producer][p], s.acked.Load())
		}
	})
}

// newcomersTopic has the records of producers that started after a fault. If a producer id was allocated twice, some of
// them would be missing.
const newcomersTopic = "newcomers"

func (c *trio) writeAsNewcomer(round int) {
	c.t.Helper()
	cl := c.client()
	defer cl.Close()
	ctx, cancel := context.WithTimeout(c.t.Context(), 60*time.Second)
	defer cancel()
	for range 3 {
		var records []*kgo.Record
		for p := range int32(trioPartitions) {
			records = append(records, &kgo.Record{Topic: newcomersTopic, Partition: p, Value: number(round)})
		}
		if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
			c.t.Errorf("a new producer: %v", err)
		}
	}
}

func (c *trio) verifyNewcomers(rounds int) {
	c.t.Helper()
	got := make([][trioPartitions]int, rounds)
	c.readAll(newcomersTopic, func(r *kgo.Record) { got[binary.BigEndian.Uint64(r.Value)][r.Partition]++ })
	for round, counts := range got {
		for p, n := range counts {
			if n != 3 {
				c.t.Errorf("partition %d has %d records of the producer of round %d, want 3", p, n, round+1)
			}
		}
	}
}

// tableTopic is compacted continuously.
const tableTopic = "table"

const tableKeys = 20

func (c *trio) createCompacted(name string) {
	c.t.Helper()
	c.brokers[0].topics("--create", "--topic", name, "--partitions", fmt.Sprint(trioPartitions), "--replication-factor", "3", "--config", "cleanup.policy=compact",
		"--config", "segment.bytes=20000", "--config", "min.cleanable.dirty.ratio=0.01").ok(c.t)
	c.awaitInSync(name)
}

// Every tenth value also gets a key of its own, which shows a loss in the middle of the compacted log.
const uniqueKeyEvery = 10

// tableWriter writes increasing values for the keys of a compacted topic.
type tableWriter struct {
	c    *trio
	stop context.CancelFunc
	work sync.WaitGroup
	last int // acknowledged for every key
}

func (c *trio) startTable() *tableWriter {
	ctx, cancel := context.WithCancel(c.t.Context())
	w := &tableWriter{c: c, stop: cancel}
	cl := c.client()
	w.work.Go(func() {
		for n := 1; ctx.Err() == nil; n++ {
			var rows []*kgo.Record
			for p := range int32(trioPartitions) {
				for key := range tableKeys {
					rows = append(rows, &kgo.Record{Topic: tableTopic, Partition: p, Key: number(key), Value: number(n)})
				}
				if n%uniqueKeyEvery == 0 {
					rows = append(rows, &kgo.Record{Topic: tableTopic, Partition: p, Key: number(tableKeys + n), Value: number(n)})
				}
			}
			switch err := cl.ProduceSync(context.Background(), rows...).FirstErr(); {
			case errors.Is(err, kgo.ErrClientClosed): // the test ended before finish
				return
			case err != nil:
				c.t.Errorf("value %d of the table: %v", n, err)
			}
			w.last = n
			select {
			case <-ctx.Done():
			case <-time.After(20 * time.Millisecond):
			}
		}
	})
	return w
}

// finish checks that every key has the last acknowledged value, and that no key is missing.
func (w *tableWriter) finish() {
	w.c.t.Helper()
	w.stop()
	w.work.Wait()
	var got [trioPartitions][tableKeys]int
	var once [trioPartitions]int
	records := 0
	w.c.readAll(tableTopic, func(r *kgo.Record) {
		n, key := int(binary.BigEndian.Uint64(r.Value)), binary.BigEndian.Uint64(r.Key)
		if key >= tableKeys {
			if n != once[r.Partition]+uniqueKeyEvery {
				w.c.t.Errorf("table: partition %d offset %d: the key of value %d follows that of %d", r.Partition, r.Offset, n, once[r.Partition])
			}
			once[r.Partition] = n
			return
		}
		if n <= got[r.Partition][key] {
			w.c.t.Errorf("table: partition %d offset %d: key %d has value %d after %d", r.Partition, r.Offset, key, n, got[r.Partition][key])
		}
		got[r.Partition][key] = n
		records++
	})
	for p := range got {
		if want := w.last - w.last%uniqueKeyEvery; once[p] != want {
			w.c.t.Errorf("table: the last unique key of partition %d has value %d, want %d", p, once[p], want)
		}
		for key, n := range got[p] {
			if n != w.last {
				w.c.t.Errorf("table: partition %d key %d has value %d, want %d", p, key, n, w.last)
			}
		}
	}
	w.c.t.Logf("table: %d values written to each key, %d records left", w.last, records)
}
