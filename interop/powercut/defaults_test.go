//go:build interop

package powercut

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testcluster"
)

// In this test nothing has a setting that it does not need to start: neither brokers, nor topics, nor clients.

func TestOnDefaultsAloneAPowerCutOfAllMachinesLosesNothing(t *testing.T) {
	t.Parallel()
	for name, brokers := range map[string]int{"one broker": 1, "three brokers": 3} {
		t.Run(name, func(t *testing.T) {
			onBareClusters(t, brokers, nil, func(c *cluster) {
				shops := []*shop{c.newShop("java"), c.newShop("librdkafka"), c.newShop("franz-go")}
				for round := range 2 { // the first cut also meets topics and groups that are new
					for _, s := range shops {
						s.start(fmt.Sprint("round-", round, "-"))
					}
					for _, s := range shops {
						s.awaitProgress()
					}
					c.cut("", c.machines...)
					for _, s := range shops {
						s.stop() // or it could write again what is lost
					}
					c.boot(c.machines...)
					for _, s := range shops {
						s.check()
					}
				}
				c.wantReplay()
				if reports, out := c.reportsLoss(); reports || !strings.Contains(out, " registered") {
					c.Errorf("want a report without a loss from the doctor:\n%s", out)
				}
			})
		})
	}
}

// shop is an application that writes to a topic, and reads it in a group. Both have the name of its client.
//
// A program gets the brokers, that name, and the prefix of its values. For each acknowledgement it prints
// "wrote PARTITION OFFSET VALUE" or "committed PARTITION OFFSET".
type shop struct {
	c    *cluster
	name string
	stop func()

	mu        sync.Mutex
	wrote     map[string]position // by value
	committed map[int32]int64     // by partition
	commits   int                 // since the start
}

type position struct {
	partition int32
	offset    int64
}

func (c *cluster) newShop(name string) *shop {
	c.run("topic create " + name)
	return &shop{c: c, name: name, wrote: map[string]position{}, committed: map[int32]int64{}}
}

func (s *shop) start(prefix string) {
	var brokers []string
	for _, m := range s.c.machines {
		brokers = append(brokers, m.Addr)
	}
	ctx, cancel := context.WithCancel(s.c.Context())
	var running sync.WaitGroup
	s.commits, s.stop = 0, func() {
		cancel()
		running.Wait()
	}
	s.c.Cleanup(s.stop)
	args := []string{strings.Join(brokers, ","), s.name, prefix}
	switch s.name {
	case "java":
		options := append(testcluster.JavaOptions(testcluster.Jars(s.c, testcluster.Kafka4)), "-XX:-UsePerfData", "testdata/Shop.java")
		cmd := exec.CommandContext(ctx, "java", append(options, args...)...)
		running.Go(func() { s.runProgram(cmd) })
	case "librdkafka":
		cmd := exec.CommandContext(ctx, testcluster.Installed(s.c, "INTEROP_PYTHON"), append([]string{"testdata/shop.py"}, args...)...)
		running.Go(func() { s.runProgram(cmd) })
	default:
		client, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.ConsumerGroup(s.name), kgo.ConsumeTopics(s.name), kgo.WithContext(ctx))
		s.c.must(err)
		running.Go(func() { s.runFranz(ctx, client, prefix) })
	}
}

func (s *shop) runProgram(cmd *exec.Cmd) {
	var log strings.Builder
	cmd.Env, cmd.Stderr = testcluster.Env(), &log
	out, err := cmd.StdoutPipe()
	if err = cmp.Or(err, cmd.Start()); err != nil {
		s.c.Error(err)
		return
	}
	for lines := bufio.NewReader(out); ; {
		line, err := lines.ReadString('\n')
		if err != nil { // the kill can cut the last line
			break
		}
		s.note(line)
	}
	_ = cmd.Wait() // it was killed
	testcluster.KeepLog(s.c, s.name, log.String())
}

func (s *shop) runFranz(ctx context.Context, client *kgo.Client, prefix string) {
	end := sync.OnceFunc(client.Close)
	defer end()
	context.AfterFunc(ctx, end) // a record in flight outlasts its context
	for n := 0; ctx.Err() == nil; n++ {
		if r, err := client.ProduceSync(ctx, &kgo.Record{Topic: s.name, Value: fmt.Append(nil, prefix, n)}).First(); err == nil {
			s.note(fmt.Sprintln("wrote", r.Partition, r.Offset, string(r.Value)))
		}
		soon, cancel := context.WithTimeout(ctx, 10*time.Millisecond)
		records := client.PollFetches(soon).Records()
		cancel()
		if len(records) > 0 && client.CommitRecords(ctx, records[len(records)-1]) == nil {
			last := records[len(records)-1]
			s.note(fmt.Sprintln("committed", last.Partition, last.Offset+1))
		}
	}
}

func (s *shop) note(line string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var at position
	var value string
	if _, err := fmt.Sscanf(line, "wrote %d %d %s", &at.partition, &at.offset, &value); err == nil {
		s.wrote[value] = at
	} else if _, err := fmt.Sscanf(line, "committed %d %d", &at.partition, &at.offset); err == nil {
		s.committed[at.partition] = at.offset
		s.commits++
	} else {
		s.c.Errorf("%s prints %q", s.name, line)
	}
}

func (s *shop) awaitProgress() {
	testcluster.Await(s.c, s.name+" writes and commits", func() (bool, string) {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.commits >= 100, fmt.Sprint(len(s.wrote), " records, ", s.commits, " commits")
	})
}

// check compares what was acknowledged with what the brokers have. The shop must be stopped.
func (s *shop) check() {
	stored, lost := map[position]string{}, 0
	s.c.readEach(s.name, func(r *kgo.Record) { stored[position{r.Partition, r.Offset}] = string(r.Value) })
	for value, at := range s.wrote {
		if stored[at] != value {
			lost++
		}
	}
	if lost > 0 {
		s.c.Errorf("%s: %d of %d acknowledged records are lost", s.name, lost, len(s.wrote))
	}
	var offsets kadm.OffsetResponses
	testcluster.AwaitNil(s.c, "the coordinator responds", func() (err error) {
		offsets, err = s.c.admin.FetchOffsets(s.c.Context(), s.name)
		return cmp.Or(err, offsets.Error())
	})
	for partition, want := range s.committed {
		if got, _ := offsets.Lookup(s.name, partition); got.At < want { // a later commit may have lost its response
			s.c.Errorf("%s has committed %d in partition %d, and now has %d", s.name, want, partition, got.At)
		}
	}
	s.c.Logf("%s: checked %d records, and the offsets %v", s.name, len(s.wrote), s.committed)
}
