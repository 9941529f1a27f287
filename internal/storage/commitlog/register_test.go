package commitlog

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
)

// unwritten creates replicas without records, like a LeaderAndIsr request. It returns the dir of each.
func (b *broker) unwritten(topic string, n int32) map[int32]string {
	b.t.Helper()
	dirs := map[int32]string{}
	var logs []*Log
	for p := range n {
		l := b.log(topic, p)
		logs, dirs[p] = append(logs, l), l.Dir()
	}
	if err := b.RecordReplicas(logs); err != nil {
		b.t.Fatal(err)
	}
	return dirs
}

// again requests a replica like a controller after a restart.
func (b *broker) again(topic string, p int32) (*Log, error) {
	return b.GetOrCreate(tp(topic, p), testID, false)
}

// A broken log dir used to take all replicas without records offline, not only its own.
func TestAFailedLogDirConcernsOnlyItsOwnReplicasWithoutRecords(t *testing.T) {
	broken := false
	second := vfs.NewFault(vfs.NewMem(), func(vfs.Op) error {
		if broken {
			return syscall.EIO
		}
		return nil
	})
	b := newBroker(t, vfs.NewMem(), second)
	b.opts.Log = quiet
	b.open()
	dirs := b.unwritten("t", 10)
	b.kill()
	broken = true
	b.open()
	good := b.Dirs()[0].Path
	for p, dir := range dirs {
		l, err := b.again("t", p)
		if dir == good && (err != nil || !l.Complete() || l.Dir() != good) {
			t.Errorf("partition %d of the good dir: %v", p, err)
		}
		if dir != good && Code(err) != cluster.KafkaStorageError {
			t.Errorf("partition %d of the broken dir: %v", p, err)
		}
		if got := b.MayLieOffline(tp("t", p), testID); got != (dir != good) {
			t.Errorf("partition %d may lie in the broken dir: %v", p, got)
		}
		if !b.MayLieOffline(tp("t", p), cluster.TopicID{9}) {
			t.Errorf("partition %d of another topic of the name cannot lie in the broken dir", p)
		}
		if err := b.DeleteForTopic([]cluster.TopicPartition{tp("t", p)})[tp("t", p)]; (err == nil) != (dir == good) {
			t.Errorf("the deletion of partition %d in %s returns %v", p, dir, err)
		}
	}
}

func TestAReplicaWithoutRecordsStaysInItsLogDir(t *testing.T) {
	b := newBroker(t, vfs.NewMem(), vfs.NewMem()).open()
	dirs := b.unwritten("t", 9)
	b.close()
	b.open()
	for p := range int32(9) {
		if l, err := b.again("t", 8-p); err != nil || l.Dir() != dirs[8-p] {
			t.Errorf("partition %d: %v, was in %s", 8-p, err, dirs[8-p])
		}
	}
}

func TestAReplicaWhoseLogDirWasEmptiedIsNotCompleteUntilItHasCaughtUp(t *testing.T) {
	b := newBroker(t).open()
	b.unwritten("t", 2)
	b.close()
	b.dirs[0] = vfs.NewMem()
	b.open()
	if !b.Dirs()[0].History.New {
		t.Error("the emptied dir does not count as new")
	}
	l, err := b.again("t", 0)
	if err != nil || l.Complete() {
		t.Fatalf("complete although the dir was emptied, %v", err)
	}
	if fresh := b.log("new", 0); !fresh.Complete() {
		t.Error("a new replica is not complete")
	}
	// It takes a few records of its leader, and the broker is killed: a part of the log is no proof of the whole.
	if err := b.RecordReplicas([]*Log{l}); err != nil {
		t.Fatal(err)
	}
	mustAppend(t, l, batchOf(1, 10, nowMs))
	b.kill().open()
	if l, err = b.again("t", 0); err != nil || l.Complete() {
		t.Fatalf("complete after a restart, %v", err)
	}
	if err := b.SetComplete([]*Log{l}); err != nil {
		t.Fatal(err)
	}
	b.kill().open()
	if l, err = b.again("t", 0); err != nil || !l.Complete() {
		t.Errorf("not complete after it had caught up, %v", err)
	}
}

func TestAReplicaWhoseDirectoryIsGoneIsNotComplete(t *testing.T) {
	b := newBroker(t).open()
	b.unwritten("t", 2)
	mustAppend(t, b.log("t", 0), batchOf(3, 10, nowMs))
	b.close()
	if err := b.dirs[0].RemoveAll("t-0"); err != nil {
		t.Fatal(err)
	}
	b.open()
	b.kill().open() // the evidence outlives a start that got no further
	for p, want := range []bool{false, true} {
		if l, err := b.again("t", int32(p)); err != nil || l.Complete() != want {
			t.Errorf("partition %d complete: %v, want %v, %v", p, l.Complete(), want, err)
		}
	}
}

// Kafka and earlier versions of klamm store no information about replicas without records.
func TestReplicasOfADirWithoutARegisterAreTrustedUntilTheControllerHasNamedThem(t *testing.T) {
	b := newBroker(t).open()
	b.close()
	if err := b.dirs[0].Remove(logfile.Replicas); err != nil {
		t.Fatal(err)
	}
	b.open()
	l, err := b.again("t", 0)
	if err != nil || !l.Complete() {
		t.Fatalf("not trusted: %v", err)
	}
	if err := b.RecordReplicas([]*Log{l}); err != nil {
		t.Fatal(err)
	}
	b.close()
	b.open()
	if l, err = b.again("t", 0); err != nil || !l.Complete() {
		t.Errorf("the named replica is not complete: %v", err)
	}
	if l, err = b.again("t", 1); err != nil || l.Complete() {
		t.Errorf("a replica that was not named is complete: %v", err)
	}
}

func TestRecordedReplicasSurviveAPowerCut(t *testing.T) {
	for seed := range uint64(50) {
		b := newBroker(t)
		b.opts.Log = quiet
		b.open()
		b.unwritten("t", 3)
		b.log("later", 0) // not recorded, because it was never announced
		if err := b.dirOf(b.Dirs()[0].Path).leave([]cluster.TopicPartition{tp("t", 2)}); err != nil {
			t.Fatal(err)
		}
		b.powerCut(seed).open()
		for p := range int32(2) {
			if l, err := b.again("t", p); err != nil || !l.Complete() {
				t.Errorf("seed %d: partition %d: %v", seed, p, err)
			}
		}
	}
}

func TestADamagedLineOfTheRegisterCostsNoOtherReplica(t *testing.T) {
	b := newBroker(t).open()
	b.unwritten("t", 5)
	b.close()
	damage(t, b.dirs[0], logfile.Replicas, func(f vfs.File, size int64) error {
		_, err := f.WriteAt([]byte{'!'}, size-80)
		return err
	})
	b.open()
	for p := range int32(5) {
		if l, err := b.again("t", p); err != nil || !l.Complete() {
			t.Errorf("partition %d: %v", p, err)
		}
	}
}

// The copy has the name of the broker's last start, so the metadata store cannot show that it is older.
func TestACopyOfADirInUseIsDistinguishedFromAKilledProcess(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has boot ids")
	}
	open := func(path string) *broker {
		dir, err := vfs.OpenOS(path)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = dir.Close() })
		b := newBroker(t, dir)
		b.opts.BootID = "a"
		return b.open()
	}
	original, copied := t.TempDir(), t.TempDir()
	b := open(original)
	b.unwritten("t", 1)
	mustAppend(t, b.log("t", 0), batchOf(1, 10, nowMs))
	if err := os.CopyFS(copied, os.DirFS(original)); err != nil {
		t.Fatal(err)
	}
	b.close()
	if err := os.Remove(filepath.Join(original, ".kafka_cleanshutdown")); err != nil { // as after kill -9
		t.Fatal(err)
	}
	for path, want := range map[string]cluster.MissingRecords{original: cluster.EndUnproven, copied: cluster.EndMissing} {
		b := open(path)
		if _, err := b.JudgeStart(nil); err != nil {
			t.Fatal(err)
		}
		if l, err := b.again("t", 0); err != nil || l.Missing() != want {
			t.Errorf("the log in %s lacks %v, want %v; %v", path, l.Missing(), want, err)
		}
		b.close()
	}
}

func TestAPowerCutIsDistinguishedFromAKilledProcess(t *testing.T) {
	for _, c := range []struct {
		name  string
		stop  func(*broker)
		boots []string // of the starts after that
		want  bool     // of the last
	}{
		{"killed", func(b *broker) { b.kill() }, []string{"a"}, false},
		{"killed and the machine restarted", func(b *broker) { b.kill() }, []string{"b"}, true},
		{"and killed again at once", func(b *broker) { b.kill() }, []string{"b", "b"}, true},
		{"stopped and the machine restarted", func(b *broker) { b.close() }, []string{"b"}, false},
		{"and killed at once", func(b *broker) { b.close() }, []string{"b", "b"}, false},
		{"the system names no start", func(b *broker) { b.kill() }, []string{""}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := newBroker(t)
			b.opts.BootID = "a"
			b.open()
			b.unwritten("t", 1)
			last := b.Dirs()[0].History
			c.stop(b)
			for _, boot := range c.boots {
				b.opts.BootID = boot
				b.open()
				h := b.Dirs()[0].History
				if h.Before != last.Start || h.Start == last.Start || h.New {
					t.Errorf("start %q after %q, before it %q", h.Start, last.Start, h.Before)
				}
				last = h
				b.kill()
			}
			if last.PowerCut != c.want {
				t.Errorf("power cut: %v", last.PowerCut)
			}
		})
	}
}

func TestTheRegisterIsReplacedWhenMostOfItIsOutOfDate(t *testing.T) {
	t.Parallel()
	b := newBroker(t)
	b.opts.Log = quiet
	b.open()
	for round := range 6 {
		b.unwritten("t", 1000)
		var all []cluster.TopicPartition
		for p := range int32(1000) {
			all = append(all, tp("t", p))
		}
		if round < 5 {
			b.Delete(all)
		}
	}
	for range 2 * registerSlack {
		b.log("t", 0).SetLost()
		if err := b.RecordReplicas([]*Log{b.log("t", 0)}); err != nil {
			t.Fatal(err)
		}
		if err := b.SetComplete([]*Log{b.log("t", 0)}); err != nil {
			t.Fatal(err)
		}
	}
	data, err := vfs.ReadFile(b.dirs[0], logfile.Replicas)
	if err != nil {
		t.Fatal(err)
	}
	_, held, damaged := logfile.DecodeRegister(data)
	if len(held) != 1000 || damaged != 0 || b.dirOf(b.Dirs()[0].Path).register.lines > 2000+registerSlack {
		t.Errorf("%d replicas, %d damaged lines, %d bytes", len(held), damaged, len(data))
	}
	b.kill().open()
	if l, err := b.again("t", 999); err != nil || !l.Complete() {
		t.Error(fmt.Errorf("the last one: %w", err))
	}
}
