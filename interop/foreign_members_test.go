//go:build interop

package interop

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"klamm/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kgo"
)

// foreignMembers runs members of groups with Java 4.4, librdkafka and franz-go. The name of a member begins with java,
// rdkafka or franz. With "pattern" in its name it subscribes with one, with "static" it has an instance id, and with
// "txn" a member of Java commits in transactions.
//
// The programs read the lines "join NAME GROUP TOPIC PROTOCOL" and "leave NAME". The protocol is consumer, or the
// assignor of a classic member. They print "has NAME PARTITION...", "read NAME PARTITION OFFSET", "left NAME" and
// "fatal NAME REASON".
type foreignMembers struct {
	t       *testing.T
	brokers string
	inputs  map[string]io.Writer // by client
	leaves  map[string]func()    // of the members of franz-go

	mu    sync.Mutex
	has   map[string][]int // the partitions of each running member
	reads map[[2]int]int   // by partition and offset
	fatal []string
}

func startForeignMembers(t *testing.T, brokers string) *foreignMembers {
	f := &foreignMembers{t: t, brokers: brokers, inputs: map[string]io.Writer{}, leaves: map[string]func(){},
		has: map[string][]int{}, reads: map[[2]int]int{}}
	f.start("java", "java", append(testcluster.JavaOptions(testcluster.Installed(t, "KAFKA_JARS_4_4_0")), filepath.Join("testdata", "Members.java"), brokers)...)
	f.start("rdkafka", testcluster.Installed(t, "INTEROP_PYTHON"), filepath.Join("testdata", "members_confluent.py"), brokers)
	return f
}

func (f *foreignMembers) start(client, program string, args ...string) {
	cmd := exec.CommandContext(f.t.Context(), program, args...)
	cmd.Stderr = f.t.Output()
	in, err := cmd.StdinPipe()
	if err != nil {
		f.t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { _ = cmd.Wait() }) // it is killed
	f.inputs[client] = in
	go func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			f.note(lines.Text())
		}
	}()
}

func (f *foreignMembers) note(line string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	words := append(strings.Fields(line), "", "")
	var numbers []int
	for _, word := range words[2:] {
		if n, err := strconv.Atoi(word); err == nil {
			numbers = append(numbers, n)
		}
	}
	switch words[0] {
	case "has":
		f.has[words[1]] = numbers
	case "read":
		f.reads[[2]int(numbers)]++
	case "left":
		delete(f.has, words[1])
	case "fatal":
		f.fatal = append(f.fatal, line)
	}
}

func (f *foreignMembers) tell(name string, words ...any) {
	client, _, _ := strings.Cut(name, "-")
	if _, err := fmt.Fprintln(f.inputs[client], words...); err != nil {
		f.t.Fatal(err)
	}
}

func (f *foreignMembers) join(name, group, topic, protocol string) {
	f.note("has " + name)
	if strings.HasPrefix(name, "franz") {
		f.joinFranz(name, group, topic, protocol)
		return
	}
	f.tell(name, "join", name, group, topic, protocol)
}

func (f *foreignMembers) leave(name string) {
	if leave := f.leaves[name]; leave != nil {
		leave()
	} else {
		f.tell(name, "leave", name)
	}
	f.await(name+" leaves", func() (bool, string) {
		_, runs := f.has[name]
		return !runs, "it runs"
	})
}

func (f *foreignMembers) joinFranz(name, group, topic, protocol string) {
	owned := map[int32]bool{} // the client calls one function at a time
	change := func(has bool) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
			for _, p := range partitions[topic] {
				if owned[p] = true; !has {
					delete(owned, p)
				}
			}
			f.note("has " + name + " " + strings.Trim(fmt.Sprint(slices.Sorted(maps.Keys(owned))), "[]"))
		}
	}
	opts := []kgo.Opt{kgo.SeedBrokers(strings.Split(f.brokers, ",")...), kgo.AlwaysRetryEOF(), kgo.ClientID(name), kgo.ConsumerGroup(group),
		kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(), kgo.HeartbeatInterval(200 * time.Millisecond), kgo.FetchMaxWait(100 * time.Millisecond),
		kgo.OnPartitionsAssigned(change(true)), kgo.OnPartitionsRevoked(change(false)), kgo.OnPartitionsLost(change(false))}
	switch protocol {
	case "consumer":
		opts = append(opts, kgo.ServerSideBalancer())
	case "range":
		opts = append(opts, kgo.Balancers(kgo.RangeBalancer()))
	}
	if strings.Contains(name, "pattern") {
		opts = append(opts, kgo.ConsumeRegex())
	}
	if strings.Contains(name, "static") {
		opts = append(opts, kgo.InstanceID(name))
	}
	cl, err := kgo.NewClient(opts...)
	if err != nil {
		f.t.Fatal(err)
	}
	ctx, stop := context.WithCancel(f.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			poll, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
			cl.PollFetches(poll).EachRecord(func(r *kgo.Record) { f.note(fmt.Sprint("read ", name, " ", r.Partition, r.Offset)) })
			cancel()
			_ = cl.CommitUncommittedOffsets(ctx) // the next round repeats it
		}
		cl.Close()
		f.note("left " + name)
	})
	f.leaves[name] = stop
	f.t.Cleanup(running.Wait)
}

// await waits for a condition on the reports of the members.
func (f *foreignMembers) await(what string, cond func() (bool, string)) {
	f.t.Helper()
	testcluster.Await(f.t, what, func() (bool, string) {
		f.mu.Lock()
		defer f.mu.Unlock()
		if len(f.fatal) > 0 {
			f.t.Fatalf("before %s: %q", what, f.fatal)
		}
		return cond()
	})
}

// awaitShares waits until the members share the partitions evenly.
func (f *foreignMembers) awaitShares(what string, partitions int) {
	f.t.Helper()
	f.await("the members share the partitions after "+what, func() (bool, string) {
		shares := slices.Collect(maps.Values(f.has))
		all := slices.Sorted(slices.Values(slices.Concat(shares...)))
		isUneven := func(share []int) bool {
			return len(share) < partitions/len(shares) || len(share) > (partitions+len(shares)-1)/len(shares)
		}
		return len(all) == partitions && len(slices.Compact(all)) == partitions && !slices.ContainsFunc(shares, isUneven), fmt.Sprint(f.has)
	})
}

// awaitReads waits until all records below the ends of the partitions were read. It returns how many were read again.
func (f *foreignMembers) awaitReads(what string, ends []int) (again int) {
	f.t.Helper()
	f.await("all records are read after "+what, func() (bool, string) {
		again = 0
		for p, end := range ends {
			for offset := range end {
				n := f.reads[[2]int{p, offset}]
				if again += n - 1; n == 0 {
					return false, fmt.Sprintf("offset %d of partition %d is missing; the members have %v", offset, p, f.has)
				}
			}
		}
		return true, ""
	})
	return again
}
