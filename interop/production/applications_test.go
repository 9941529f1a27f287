//go:build interop

package production

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/wait"
	"klamm/internal/testkit/testcluster"
)

var (
	libraries      = []string{"java", "librdkafka", "franz"}
	groupProtocols = []string{"classic", "consumer"}
)

// applications are programs that never stop, one for each library. Each writes 100 keyed records a second, with the
// values LIBRARY/NUMBER. It reads them in one group of each protocol, with auto.offset.reset=latest and automatic
// commits. It reports lines of these forms:
//
//	acked VALUE
//	refused LIBRARY ERROR
//	read GROUP VALUE
//	fatal ERROR
type applications struct {
	c     *cluster
	topic string

	mu      sync.Mutex
	acked   map[string][]string       // by library
	refused map[string]int            // by library and error
	read    map[string]map[string]int // how often each group has got each value
}

func (c *cluster) startApplications(topic string) *applications {
	c.Helper()
	a := &applications{c: c, topic: topic, acked: map[string][]string{}, refused: map[string]int{}, read: map[string]map[string]int{}}
	client := c.client(app)
	defer client.Close()
	var starts kadm.Offsets
	for n := range int32(partitions) {
		starts.AddOffset(topic, n, 0, -1)
	}
	for _, library := range libraries {
		for _, protocol := range groupProtocols {
			group := "shop." + library + "-" + protocol
			a.read[group] = map[string]int{}
			c.must(kadm.NewClient(client).CommitAllOffsets(c.Context(), group, starts))
		}
	}
	c.startProgram("java", c.java("testdata/Application.java", topic), a.note)
	c.startProgram("librdkafka", c.librdkafka("testdata/application.py", topic), a.note)
	var franz sync.WaitGroup
	c.Cleanup(franz.Wait)
	franz.Go(a.writeWithFranz)
	for _, protocol := range groupProtocols {
		franz.Go(func() { a.readWithFranz(protocol) })
	}
	return a
}

func (a *applications) note(line string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch verb, rest, _ := strings.Cut(line, " "); verb {
	case "acked":
		library, _, _ := strings.Cut(rest, "/")
		a.acked[library] = append(a.acked[library], rest)
	case "refused":
		a.refused[rest]++
	case "read":
		group, value, _ := strings.Cut(rest, " ")
		a.read[group][value]++
	default:
		a.c.Error(line)
	}
}

// writeWithFranz follows the guide: the client never takes another topic id by itself.
func (a *applications) writeWithFranz() {
	ctx := a.c.Context()
	client := a.c.client(app, kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil)), kgo.AllowAutoTopicCreation())
	defer client.Close()
	var isReplaced atomic.Bool
	for n := 0; wait.Sleep(ctx, 10*time.Millisecond); n++ {
		if isReplaced.Load() && client.Flush(ctx) == nil {
			client.PurgeTopicsFromClient(a.topic)
			isReplaced.Store(false)
		}
		r := &kgo.Record{Topic: a.topic, Key: fmt.Append(nil, "franz-", n%keys), Value: fmt.Append(nil, "franz/", n)}
		client.Produce(ctx, r, func(r *kgo.Record, err error) {
			if err == nil {
				a.note("acked " + string(r.Value))
				return
			}
			a.note("refused franz " + err.Error())
			if errors.Is(err, kerr.UnknownTopicID) {
				isReplaced.Store(true)
			}
		})
	}
}

func (a *applications) readWithFranz(protocol string) {
	ctx, group := a.c.Context(), "shop.franz-"+protocol
	options := []kgo.Opt{kgo.ConsumerGroup(group), kgo.ConsumeTopics(a.topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd())}
	if protocol == "consumer" {
		options = append(options, kgo.ServerSideBalancer())
	}
	client := a.c.client(app, options...)
	defer client.Close()
	for ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { a.note("read " + group + " " + string(r.Value)) })
	}
}

// await waits until missing, which is called with the lock, returns "".
func (a *applications) await(what string, missing func() string) {
	a.c.Helper()
	testcluster.Await(a.c, what, func() (bool, string) {
		a.mu.Lock()
		defer a.mu.Unlock()
		if a.c.Failed() {
			a.c.FailNow()
		}
		lack := missing()
		return lack == "", fmt.Sprint(lack, "; refused: ", a.refused)
	})
}

// awaitAcks waits until each producer has some more acknowledgements, and returns all acknowledged values.
func (a *applications) awaitAcks(more int) (values []string) {
	a.c.Helper()
	a.mu.Lock()
	before := maps.Clone(a.acked)
	a.mu.Unlock()
	a.await(fmt.Sprintf("each producer has %d more acknowledgements", more), func() string {
		values = nil
		for _, library := range libraries {
			if n := len(a.acked[library]) - len(before[library]); n < more {
				return fmt.Sprintf("%s has %d", library, n)
			}
			values = append(values, a.acked[library]...)
		}
		return ""
	})
	return values
}

// awaitReads waits until each group has got the values.
func (a *applications) awaitReads(values []string) {
	a.c.Helper()
	a.await("each group has all acknowledged records", func() string {
		var lacks []string
		for group, read := range a.read {
			missing := slices.DeleteFunc(slices.Clone(values), func(v string) bool { return read[v] > 0 })
			if len(missing) > 0 {
				lacks = append(lacks, fmt.Sprintf("%s lacks %d, such as %s", group, len(missing), missing[0]))
			}
		}
		return strings.Join(lacks, "; ")
	})
}
