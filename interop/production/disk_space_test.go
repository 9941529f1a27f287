//go:build interop

package production

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testcluster"
)

// These tests are about the ways in which df misleads.

const gib = 1 << 30

const trashLimit = "log.trash.disk.percent=85"

// ofOneGiB replaces the usual size, which is too small for XFS.
func ofOneGiB(mount mounter) mounter {
	return func(t testing.TB, path string, _ int64) *testcluster.Disk { return mount(t, path, gib) }
}

func onEachFileSystem(t *testing.T, test func(*single), settings ...string) {
	onDisks(t, map[string]mounter{
		"ext4": ofOneGiB(testcluster.NewExt4), "xfs": ofOneGiB(testcluster.NewXFS), "btrfs": ofOneGiB(testcluster.NewBtrfs),
	}, test, settings...)
}

// fillTrash deletes the topics old0 to old5, with 50 MiB each.
func (s *single) fillTrash() {
	for i := range 6 {
		s.write(fmt.Sprint("old", i), 50*mib)
		s.run(fmt.Sprintf("topic delete old%d --yes", i))
	}
	s.disk.Sync()
}

func (s *single) wantInTrash(topics int) {
	s.t.Helper()
	out := s.run("trash list")
	if names := regexp.MustCompile(`(?m)^old\d`).FindAllString(out, -1); len(names) != topics {
		s.t.Fatalf("want %d topics in the trash:\n%s", topics, out)
	}
}

func (s *single) btrfs(args string) {
	s.t.Helper()
	if out, err := s.Command(strings.Fields("btrfs " + args)...).CombinedOutput(); err != nil {
		s.t.Fatalf("btrfs %s: %v\n%s", args, err, out)
	}
}

func TestOnePercentTooMuchCostsOneDeletedTopic(t *testing.T) {
	onEachFileSystem(t, func(s *single) {
		s.fillTrash()
		s.disk.Fill(s.disk.Usage().Capacity() * 14 / 100)
		s.Await("df shows the purge", func() (bool, string) { return s.disk.Usage().UsedPercent() < 85, "" })
		s.wantInTrash(5)
	}, trashLimit)
}

// The finding shows that the broker has judged the disk.
func TestTheTrashStaysWhileNoWriteNeedsItsSpace(t *testing.T) {
	onEachFileSystem(t, func(s *single) {
		s.write("old0", 30*mib)
		s.write("clicks", 10*mib)
		s.disk.Sync()
		s.disk.Fill(s.disk.Usage().Capacity() * 11 / 100)
		s.run("topic delete old0 --yes")
		s.run("topic truncate clicks --yes")
		s.awaitFinding("disk-nearly-full")
		s.run("undo clicks --yes")
		s.wantInTrash(1)
		s.write("new", 90*mib)
		s.awaitTrash(false, "old0")
	})
}

func TestSpaceBeyondTheEndsOfSegmentsIsFree(t *testing.T) {
	onEachFileSystem(t, func(s *single) {
		s.write("old0", 60*mib)
		s.run("topic delete old0 --yes")
		s.run("topic create wide -p 24")
		client, value := s.client(kgo.RecordRetries(0)), make([]byte, mib/2)
		defer client.Close()
		write := func(bytes int64) {
			for i := range int32(bytes / int64(len(value))) {
				s.must(client.ProduceSync(s.t.Context(), &kgo.Record{Topic: "wide", Partition: i % 24, Value: value}).FirstErr())
			}
		}
		s.disk.Sync()
		before := s.disk.Usage()
		write(before.Usable - before.Capacity()*20/100)
		s.t.Logf("files take 80 %%, and df shows %.0f %%", s.disk.Usage().UsedPercent())
		s.wantInTrash(1)
		write(before.Capacity() * 8 / 100)
		s.awaitTrash(false, "old0")
	}, trashLimit)
}

func TestADeletionCuresEachFileSystem(t *testing.T) {
	onEachFileSystem(t, func(s *single) {
		s.run("topic create clicks")
		flood(s.t, s.client(), "clicks", gib, func() bool { return isFull(s.Broker) })
		s.disk.Sync()
		if s.Log.Contains("so writes wait") {
			s.t.Error("producers have taken the floor and the reserve")
		}
		s.t.Logf("%d MiB are free", s.disk.Usage().Usable/mib)
		s.deleteByClient("clicks")
		s.awaitTrash(false, "clicks")
		awaitFull(s.Broker, false)
	})
}

func TestAStartOnAFullDiskDoesNotEmptyTheTrash(t *testing.T) {
	onEachFileSystem(t, func(s *single) {
		s.fillTrash()
		s.leaveNothing()
		s.Set("log.trash.disk.percent=100", "log.disk.floor.bytes=0")
		s.Start()
		dirs, _ := filepath.Glob(s.disk.Path + "/log/old?-0*")
		if len(dirs) < 3 { // the running broker also needs its reserve, and etcd a spare file
			s.t.Errorf("the trash only has %v", dirs)
		}
		s.disk.Unfill()
	})
}

func TestTheTrashStaysIfASnapshotKeepsItsSpace(t *testing.T) {
	t.Parallel()
	s := startSingle(t, ofOneGiB(testcluster.NewBtrfs))
	s.run("config set brokers " + trashLimit + " --yes")
	s.fillTrash()
	s.btrfs("subvolume snapshot volume volume/snapshot")
	s.disk.Fill(s.disk.Usage().Capacity() * 14 / 100)
	s.awaitTrash(false, "old0")
	s.awaitFinding("The last purge freed no space")
	s.wantInTrash(5)

	s.btrfs("subvolume delete --commit-after volume/snapshot")
	s.btrfs("filesystem sync volume")
	s.Await("the space returns", func() (bool, string) {
		s.disk.Sync()
		out, _ := s.try("doctor --pause 1ms")
		return !strings.Contains(out, "disk-nearly-full"), out
	})
	s.disk.Fill(s.disk.Usage().Capacity() * 14 / 100)
	s.awaitTrash(false, "old1")
}

func TestABackupOnAnotherSubvolumeLeavesSpaceForTheLogs(t *testing.T) {
	t.Parallel()
	s := startSingle(t, ofOneGiB(testcluster.NewBtrfs))
	s.btrfs("subvolume create volume/backup")
	s.write("clicks", 200*mib)
	s.Stop()
	s.disk.Sync()
	s.disk.Fill(200 * mib)
	s.Set("bucket.url=file://"+s.disk.Path+"/backup", "bucket.interval.ms=1000")
	s.Start()
	s.awaitFinding("is on the disk of the log dir")
	s.wantToWork()
}

func TestFirstWritesDoNotTakeTheLastInode(t *testing.T) {
	t.Parallel()
	s := startSingle(t, func(t testing.TB, path string, size int64) *testcluster.Disk {
		return testcluster.NewExt4WithInodes(t, path, size, 600)
	})
	s.run("topic create wide -p 200")
	client := s.client()
	for i := range int32(200) {
		client.Produce(t.Context(), &kgo.Record{Topic: "wide", Partition: i, Value: []byte("first")}, nil)
	}
	awaitFull(s.Broker, true)
	client.Close()
	s.awaitFinding("inodes")
	s.Stop()
	s.Start()
	s.run("topic delete wide --purge --yes")
	s.wantToWork()
}
