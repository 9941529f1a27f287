//go:build interop

package interop

import (
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testcluster"
)

// undoAcrossFault purges some records of a new topic and hides others. After a fault it undoes that, and after another
// one, exactly the hidden records must be there.
func (x *chaos) undoAcrossFault() string {
	const each = 100 // records that writeNumbers gives a partition
	topic, written := fmt.Sprint("undone-", x.r.Uint32()), &acked{}
	faults := []func() string{x.breakProcesses, x.freezeProcesses, x.emptyLogDir, x.emptyLogDirWhileAllAreDown}
	run := func(args ...string) (r result) {
		testcluster.Await(x.t, fmt.Sprint(args), func() (bool, string) { // brokers may still be finding each other
			r = x.tool(args...)
			return r.exit == 0, r.stderr
		})
		return r
	}
	x.createTopic(topic)
	x.writeNumbers(topic, written)
	run("topic", "truncate", topic, "--purge", "--yes")
	x.writeNumbers(topic, written)
	run("topic", "truncate", topic, "--yes")
	first := faults[x.r.IntN(len(faults))]()
	x.awaitInSync("n", newcomersTopic, tableTopic, topic)
	for line := range strings.Lines(run("undo", "list").stdout) {
		if strings.Contains(line, topic) {
			run("undo", "apply", strings.Fields(line)[0], "--yes")
		}
	}
	second := x.breakProcesses()
	x.awaitInSync("n", topic)
	x.writeNumbers(topic, written)
	var read [trioPartitions]int64
	x.readAll(topic, func(r *kgo.Record) {
		if want := each + read[r.Partition]; r.Offset != want || int64(binary.BigEndian.Uint64(r.Value)) != want {
			x.t.Fatalf("%s-%d has offset %d after %s and %s, want %d", topic, r.Partition, r.Offset, first, second, want)
		}
		read[r.Partition]++
	})
	return "records hidden, " + first + ", undo, " + second
}
