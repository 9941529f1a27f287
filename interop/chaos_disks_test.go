//go:build interop

package interop

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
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

// fillDisk gives a broker a small disk, which becomes full, and then a larger one.
func (x *chaos) fillDisk() string {
	v := x.r.IntN(3)
	b := x.brokers[v]
	what := x.end(v)
	dir, aside := b.logDir(), b.logDir()+"-aside"
	if err := os.Rename(dir, aside); err != nil {
		x.t.Fatal(err)
	}
	if err := os.Mkdir(dir, 0o755); err != nil {
		x.t.Fatal(err)
	}
	used, err := strconv.Atoi(strings.Fields(command(x.t, "du", "-sk", aside).ok(x.t))[0])
	if err != nil {
		x.t.Fatal(err)
	}
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", fmt.Sprintf("size=%dk", used+4096), "klamm-chaos", dir).CombinedOutput(); err != nil {
		x.t.Fatalf("mount a small file system: %v: %s", err, out)
	}
	defer func() { _ = exec.Command("umount", "-l", dir).Run() }()
	command(x.t, "cp", "-a", aside+"/.", dir).ok(x.t)
	x.start(v)
	filler := filepath.Join(dir, "filler")
	// The start may have freed much space, so the file has the size of the whole file system.
	if err := os.WriteFile(filler, make([]byte, (used+4096)<<10), 0o600); !errors.Is(err, syscall.ENOSPC) {
		x.t.Fatalf("the small file system is not full: %v", err)
	}
	left := "ran on"
	select {
	case <-b.Exited:
		left = "ended"
	case <-time.After(between(x.r, time.Second, 3*x.session)):
		b.Signal(syscall.SIGKILL)
		<-b.Exited
	}
	if err := os.Remove(filler); err != nil {
		x.t.Fatal(err)
	}
	replaceDir(x.t, aside, dir)
	if out, err := exec.Command("umount", "-l", dir).CombinedOutput(); err != nil {
		x.t.Fatalf("unmount: %v: %s", err, out)
	}
	if err := os.Remove(dir); err != nil {
		x.t.Fatal(err)
	}
	if err := os.Rename(aside, dir); err != nil {
		x.t.Fatal(err)
	}
	x.start(v)
	return fmt.Sprintf("%s, then a disk that is full: the broker %s", what, left)
}
