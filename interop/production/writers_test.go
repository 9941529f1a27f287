//go:build interop

package production

import (
	"context"
	"encoding/base64"
	"fmt"
	"os/exec"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/wait"
	"klamm/internal/testkit/testcluster"
)

var codecs = map[string]kgo.CompressionCodec{
	"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
	"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
}

// writer is a client with an idempotent producer for each codec. An error of a record fails the test.
type writer struct {
	name    string
	send    func(codec string, r *kgo.Record)
	pending atomic.Int64 // records without a result
	close   func()
}

// allWriters returns Kafka's Java client, librdkafka and franz-go.
func (c *cluster) allWriters() []*writer {
	return []*writer{
		c.foreignWriter("java", c.java("testdata/Writer.java")),
		c.foreignWriter("librdkafka", c.librdkafka("testdata/writer.py")),
		c.franzWriter(),
	}
}

func (c *cluster) franzWriter() *writer {
	producers := map[string]*kgo.Client{}
	for name, codec := range codecs {
		producers[name] = c.client(app, kgo.ProducerBatchCompression(codec))
	}
	w := &writer{name: "franz"}
	w.send = func(codec string, r *kgo.Record) {
		producers[codec].Produce(c.Context(), r, func(r *kgo.Record, err error) {
			if err != nil && c.Context().Err() == nil {
				c.Errorf("%s: %s: %v", r.Topic, r.Headers[0].Value, err)
			}
			w.pending.Add(-1)
		})
	}
	w.close = func() {
		for _, producer := range producers {
			producer.Close()
		}
		clear(producers)
	}
	c.Cleanup(w.close)
	return w
}

// foreignWriter starts a program that reads a line for each record: the codec, the topic, the partition, the key, the
// two headers, and the value in base64 unless it is a tombstone. For each it prints a line with "ok" or the error.
func (c *cluster) foreignWriter(name string, cmd *exec.Cmd) *writer {
	in, err := cmd.StdinPipe()
	c.must(err)
	w := &writer{name: name}
	w.send = func(codec string, r *kgo.Record) {
		// If the program has ended, the record stays pending.
		_, _ = fmt.Fprintf(in, "%s %s %d %s %s %s %s\n", codec, r.Topic, r.Partition, r.Key,
			r.Headers[0].Value, r.Headers[1].Value, base64.StdEncoding.EncodeToString(r.Value))
	}
	w.close = c.startProgram(name, cmd, func(line string) {
		if line != "ok" {
			c.Errorf("%s: %s", name, line)
		}
		w.pending.Add(-1)
	})
	return w
}

// feed is the content of a topic. In each round, each of its streams gets one record.
type feed struct {
	c       *cluster
	topic   string
	writers []*writer
	rounds  atomic.Int64 // that were given to the writers
}

func (c *cluster) newFeed(topic string, writers []*writer, settings ...string) *feed {
	c.Helper()
	c.createTopic(topic, settings...)
	return &feed{c: c, topic: topic, writers: writers}
}

func (f *feed) streams(yield func(*writer, stream) bool) {
	for _, w := range f.writers {
		for codec := range codecs {
			for partition := range int32(partitions) {
				if !yield(w, stream{w.name, codec, partition}) {
					return
				}
			}
		}
	}
}

// write does not wait for acknowledgements.
func (f *feed) write(rounds int) {
	for range rounds {
		for w, s := range f.streams {
			r := s.record(int(f.rounds.Load()))
			r.Topic = f.topic
			w.pending.Add(1)
			w.send(s.codec, r)
		}
		f.rounds.Add(1)
	}
}

// keepWriting writes some rounds at an interval until stop is called, or the test has failed.
func (f *feed) keepWriting(rounds int, interval time.Duration) (stop func()) {
	ctx, cancel := context.WithCancel(f.c.Context())
	var loop sync.WaitGroup
	loop.Go(func() {
		for wait.Sleep(ctx, interval) && !f.c.Failed() {
			f.write(rounds)
		}
	})
	stop = func() {
		cancel()
		loop.Wait()
	}
	f.c.Cleanup(stop)
	return stop
}

// flush waits until the writers have the results of all their records, also of other feeds.
func (f *feed) flush() {
	f.c.Helper()
	for _, w := range f.writers {
		testcluster.Await(f.c, w.name+" has all acknowledgements", func() (bool, string) {
			return w.pending.Load() == 0, fmt.Sprint(w.pending.Load(), " are missing")
		})
	}
}
