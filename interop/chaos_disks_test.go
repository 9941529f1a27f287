//go:build interop

package interop

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"klamm/internal/testkit/testcluster"
)

// cutPower ends a broker like a power failure: a random part of the unsynced records of each file is lost. The other
// brokers continue, or are killed.
func (x *chaos) cutPower() string {
	v := x.r.IntN(3)
	victims := []int{v}
	if x.r.IntN(3) == 0 {
		victims = []int{0, 1, 2}
	}
	for _, i := range victims {
		x.brokers[i].Kill()
	}
	cut := x.cutToSynced(x.brokers[v].logDir())
	if x.r.IntN(2) == 0 {
		x.pass()
	}
	x.start(victims...)
	return fmt.Sprintf("power cut of broker %d, which took %d bytes, with brokers %v killed", v+1, cut, ids(victims))
}

// removeSegments removes one completed segment from each log of a stopped broker.
func (x *chaos) removeSegments() string {
	v := x.r.IntN(3)
	x.brokers[v].Signal(syscall.SIGTERM) // after a kill, the newest segments may not be listed yet
	<-x.brokers[v].Exited
	dirs, err := filepath.Glob(filepath.Join(x.brokers[v].logDir(), "*-[0-9]"))
	if err != nil {
		x.t.Fatal(err)
	}
	removed, place := 0, x.r.Float64() // one number for all logs keeps the seed's later faults the same
	for _, dir := range dirs {
		if logs, _ := filepath.Glob(filepath.Join(dir, "*.log")); len(logs) > 1 {
			if err := os.Remove(logs[int(place*float64(len(logs)-1))]); err != nil {
				x.t.Fatal(err)
			}
			removed++
		}
	}
	x.start(v)
	return fmt.Sprintf("SIGTERM of broker %d, %d of its segments removed", v+1, removed)
}

// cutToSynced removes a random part after the recovery points, which are synced, from the logs of a killed broker.
func (x *chaos) cutToSynced(dir string) (cut int64) {
	x.t.Helper()
	synced := map[string]int64{}
	points, err := os.ReadFile(filepath.Join(dir, "recovery-point-offset-checkpoint"))
	if err != nil && !os.IsNotExist(err) {
		x.t.Fatal(err)
	}
	for line := range strings.Lines(string(points)) {
		if f := strings.Fields(line); len(f) == 3 {
			synced[f[0]+"-"+f[1]], _ = strconv.ParseInt(f[2], 10, 64)
		}
	}
	logs, err := filepath.Glob(filepath.Join(dir, "*", "*.log"))
	if err != nil {
		x.t.Fatal(err)
	}
	for _, log := range logs {
		fi, err := os.Stat(log)
		if err != nil {
			x.t.Fatal(err)
		}
		durable := sizeUpTo(x.t, log, synced[filepath.Base(filepath.Dir(log))])
		if left := fi.Size() - durable; left > 0 {
			// Half of the files end at a batch. Only the gap before the next segment shows their loss.
			gone := min(x.r.Int64N(2*left+1), left)
			if err := os.Truncate(log, fi.Size()-gone); err != nil {
				x.t.Fatal(err)
			}
			cut += gone
		}
	}
	// The broker detects a power failure by the machine's boot id. It is in the last line about the broker in this
	// file.
	register, err := os.OpenFile(filepath.Join(dir, ".klamm_replicas"), os.O_APPEND|os.O_WRONLY, 0)
	if err == nil {
		line := "boot another"
		_, err = fmt.Fprintf(register, "%08x %s\n", crc32.Checksum([]byte(line), crc32.MakeTable(crc32.Castagnoli)), line)
	}
	if err != nil {
		x.t.Fatal(err)
	}
	if err := register.Close(); err != nil {
		x.t.Fatal(err)
	}
	return cut
}

// sizeUpTo returns the number of bytes of a segment with records below an offset.
func sizeUpTo(t *testing.T, log string, offset int64) (size int64) {
	t.Helper()
	data, err := os.ReadFile(log)
	if err != nil {
		t.Fatal(err)
	}
	for rest := data; len(rest) >= 12 && int64(binary.BigEndian.Uint64(rest)) < offset; {
		n := 12 + int64(binary.BigEndian.Uint32(rest[8:]))
		if n > int64(len(rest)) {
			break
		}
		size, rest = size+n, rest[n:]
	}
	return size
}

// fillDisk lets another program take the last byte of a broker's log dir for a while.
func (x *chaos) fillDisk() string {
	mount := []func(testing.TB, string, int64) *testcluster.Disk{testcluster.NewTmpfs, testcluster.NewExt4}[x.r.IntN(2)]
	return x.onOwnDisk(mount, func(v int, disk *testcluster.Disk) string {
		disk.Fill(0)
		x.brokers[v].AwaitOutput("a disk is full")
		x.pass()
		what := "a full disk"
		if x.r.IntN(2) == 0 {
			what += ", on which it starts after " + x.end(v)
			disk.Fill(0)
			x.start(v)
		}
		disk.Unfill()
		return what
	})
}

// hangDisk freezes the file system of a broker's log dir, until the broker has noticed it or for a random time.
func (x *chaos) hangDisk() string {
	return x.onOwnDisk(testcluster.NewExt4, func(v int, disk *testcluster.Disk) string {
		disk.Freeze()
		defer disk.Thaw()
		if x.r.IntN(3) > 0 {
			x.brokers[v].AwaitOutput("a disk hangs")
		}
		x.pass()
		return "a disk that hangs"
	})
}

// onOwnDisk moves a broker's log dir to a small file system for a fault. The broker must get over it without a restart.
func (x *chaos) onOwnDisk(mount func(testing.TB, string, int64) *testcluster.Disk, fault func(int, *testcluster.Disk) string) string {
	v := x.r.IntN(3)
	for x.brokers[v].Program.IsKafka() {
		v = x.r.IntN(3)
	}
	b := x.brokers[v]
	what := x.end(v)
	dir, aside := b.logDir(), b.logDir()+"-aside"
	if err := os.Rename(dir, aside); err != nil {
		x.t.Fatal(err)
	}
	used, err := strconv.ParseInt(strings.Fields(command(x.t, "du", "-sk", aside).ok(x.t))[0], 10, 64)
	if err != nil {
		x.t.Fatal(err)
	}
	disk := mount(x.t, dir, 2*used<<10+512<<20)
	command(x.t, "cp", "-a", aside+"/.", dir).ok(x.t)
	x.start(v)
	x.leadAgain()
	what += ", then " + fault(v, disk)
	x.leadAgain()
	x.end(v)
	replaceDir(x.t, aside, dir)
	disk.Unmount()
	if err := errors.Join(os.Remove(dir), os.Rename(aside, dir)); err != nil {
		x.t.Fatal(err)
	}
	x.start(v)
	return what
}

// leadAgain waits until all brokers are in the ISRs of the main load, and gives each its leaderships.
func (x *chaos) leadAgain() {
	x.awaitInSync("n")
	x.electPreferredLeaders("n")
}

// The same load as in the other tests, with only these faults.
func TestThreeBrokersSurviveChaosOfFullAndHungDisks(t *testing.T) {
	(&chaos{trio: newTrio(t, chaosProperties...), faults: []func(*chaos) string{(*chaos).fillDisk, (*chaos).hangDisk}}).run()
}

// Kafka's controller and leaders know nothing of full or hung disks.
func TestChaosBesideKafkaWithFullAndHungDisks(t *testing.T) {
	c, _ := newMixedTrio(t)
	c.brokers[1].become(testcluster.Kafka3)
	(&chaos{trio: c, faults: []func(*chaos) string{(*chaos).fillDisk, (*chaos).hangDisk}}).run()
}
