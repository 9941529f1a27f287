//go:build interop

package production

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/wait"
	"klamm/internal/testkit/testcluster"
)

const singleBytes = 200 * mib

// single is one broker with its logs and its etcd on a small disk, as the package and the image have them. It has the
// topic "keep" with one record, which must outlast the test.
type single struct {
	*testcluster.Broker
	t    *testing.T
	disk *testcluster.Disk
}

type mounter = func(t testing.TB, path string, size int64) *testcluster.Disk

// onEachDisk runs a test on the file systems that can be small.
func onEachDisk(t *testing.T, test func(*single), settings ...string) {
	onDisks(t, map[string]mounter{"ext4": testcluster.NewExt4, "tmpfs": testcluster.NewTmpfs}, test, settings...)
}

func onDisks(t *testing.T, kinds map[string]mounter, test func(*single), settings ...string) {
	t.Parallel()
	for name, mount := range kinds {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startSingle(t, mount, settings...)
			test(s)
			s.wantToWork()
		})
	}
}

func startSingle(t *testing.T, mount mounter, settings ...string) *single {
	s := &single{t: t, Broker: testcluster.NewBroker(t, "log.dirs=volume/log", "etcd.data.dir=volume/etcd",
		"num.partitions=3", "offsets.topic.num.partitions=1", "offsets.topic.replication.factor=1")}
	s.disk = mount(t, filepath.Join(s.Dir, "volume"), singleBytes)
	s.Set(settings...)
	s.Start()
	s.run("topic create keep retention.ms=-1")
	s.run("produce keep precious")
	return s
}

func (s *single) wantToWork() {
	s.t.Helper()
	flood(s.t, s.client(), "keep", 2*mib, nil)
	s.awaitRecord("keep", "precious")
}

func (s *single) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *single) try(line string) (string, error) {
	out, err := s.Command(append([]string{testcluster.Binary(), "-b", s.Addr}, strings.Fields(line)...)...).CombinedOutput()
	return string(out), err
}

func (s *single) run(line string) string {
	s.t.Helper()
	out, err := s.try(line)
	if err != nil {
		s.t.Fatalf("klamm %s: %v\n%s", line, err, out)
	}
	return out
}

func (s *single) client(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(s.Addr), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))...)
	s.must(err)
	return client
}

func (s *single) awaitRecord(topic, value string) {
	s.t.Helper()
	client := s.client(kgo.ConsumeTopics(topic))
	defer client.Close()
	s.Await(topic+" has its record", func() (found bool, _ string) {
		ctx, cancel := context.WithTimeout(s.t.Context(), time.Second)
		defer cancel()
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { found = found || string(r.Value) == value })
		return found, "it is missing"
	})
}

// write creates a topic, and writes until it has some bytes or the disk is full.
func (s *single) write(topic string, bytes int) {
	s.t.Helper()
	s.run("topic create " + topic)
	flood(s.t, s.client(), topic, bytes, func() bool { return bytes == singleBytes && isFull(s.Broker) })
}

func (s *single) awaitTrash(has bool, topic string) {
	s.t.Helper()
	s.Await(fmt.Sprintf("the trash has %s: %v", topic, has), func() (bool, string) {
		out := s.run("trash list")
		return strings.Contains(out, topic) == has, out
	})
}

func TestEveryRemedyWorksOnASingleBroker(t *testing.T) {
	onEachDisk(t, func(s *single) {
		for i, remedy := range []string{"", "delete %s", "truncate %s", "set %s retention.bytes=1MB"} {
			topic := fmt.Sprint("clicks", i)
			s.write(topic, singleBytes)
			s.disk.Fill(0)
			if remedy == "" {
				s.deleteByClient(topic)
			} else {
				s.run("topic " + fmt.Sprintf(remedy, topic) + " --purge --yes")
			}
			awaitFull(s.Broker, false)
		}
	})
}

// The other program takes every byte that becomes free. The changes fill several files of etcd's log.
func TestABrokerWorksBesideAProgramThatKeepsFillingItsDisk(t *testing.T) {
	onEachDisk(t, func(s *single) {
		s.write("clicks", 50*mib)
		s.run("topic create wide -p 300")
		ctx, stop := context.WithCancel(s.t.Context())
		var program sync.WaitGroup
		defer program.Wait()
		defer stop()
		program.Go(func() { wait.Every(ctx, 20*time.Millisecond, func(time.Time) { s.disk.Fill(0) }) })
		awaitFull(s.Broker, true)
		admin := kadm.NewClient(s.client())
		defer admin.Close()
		for i := range 80 {
			var offsets kadm.Offsets
			offsets.AddOffset("keep", 0, int64(i), -1)
			s.must(admin.CommitAllOffsets(ctx, "billing", offsets))
			long := strings.Repeat("299:1001,", 3000+i) + "0:1" // franz-go sends no string above 32 KiB
			change := []kadm.AlterConfig{{Name: "leader.replication.throttled.replicas", Value: &long}}
			results, err := admin.AlterTopicConfigs(ctx, change, "wide")
			s.must(err)
			s.must(results[0].Err)
		}
		s.deleteByClient("clicks")
		s.awaitTrash(false, "clicks")
		stop()
		program.Wait()
		s.disk.Unfill()
	})
}

func TestADiskWithoutInodesIsFull(t *testing.T) {
	onEachDisk(t, func(s *single) {
		s.write("clicks", 2*mib)
		dir := filepath.Join(s.disk.Path, "other")
		s.must(os.Mkdir(dir, 0o700))
		for n := s.disk.Usage().FreeInodes; n > 50; n-- {
			s.must(os.WriteFile(filepath.Join(dir, fmt.Sprint(n)), nil, 0o600))
		}
		awaitFull(s.Broker, true)
		s.awaitFinding("inodes")
		s.deleteByClient("clicks")
		s.awaitTrash(false, "clicks")
		s.must(os.RemoveAll(dir))
	})
}

func TestCompactionFreesAFullDisk(t *testing.T) {
	onEachDisk(t, func(s *single) {
		s.write("prices", singleBytes)
		s.run("topic set prices cleanup.policy=compact --purge --yes")
		awaitFull(s.Broker, false)
	}, "log.cleaner.backoff.ms=100")
}

func TestTheTrashGivesWayButNotInVain(t *testing.T) {
	onEachDisk(t, func(s *single) {
		s.run("topic delete keep --yes")
		s.write("old", 110*mib)
		s.run("topic delete old --yes")
		s.write("new", 110*mib)
		s.awaitTrash(false, "old")
		s.run("trash restore keep")

		s.disk.Fill(s.disk.Usage().Capacity() * 12 / 100)
		s.awaitFinding("disk-nearly-full")
		if out := s.run("topic delete keep --yes"); !strings.Contains(out, "trash restore keep") {
			s.t.Errorf("the deletion offers no undo:\n%s", out)
		}
		if out, _ := s.try("topic delete new --yes"); !strings.Contains(out, "add --purge") {
			s.t.Errorf("the deletion is not refused:\n%s", out)
		}
		s.deleteByClient("new")
		s.awaitTrash(false, "new")
		s.run("trash restore keep")

		s.run("topic create tiny")
		s.run("produce tiny one")
		s.run("config set brokers log.trash.disk.percent=85 --yes")
		s.Await("the space of the purged topic is free", func() (bool, string) { return s.disk.Usage().Usable > 125*mib, "" })
		s.disk.Fill(s.disk.Usage().Capacity() * 12 / 100)
		s.deleteByClient("tiny")
		s.awaitTrash(false, "tiny")
	})
}

// deleteByClient deletes a topic as any client does, without asking whether the disk has room for it.
func (s *single) deleteByClient(topic string) {
	s.t.Helper()
	admin := kadm.NewClient(s.client())
	defer admin.Close()
	_, err := admin.DeleteTopic(s.t.Context(), topic)
	s.must(err)
}

// leaveNothing stops the broker, and leaves its disk as 0.3.0 did at worst: without a reserve or a free byte.
func (s *single) leaveNothing() {
	s.Stop()
	for _, name := range []string{"log/.klamm_reserve", "etcd/member/wal/0.tmp", "etcd/member/wal/1.tmp"} {
		s.must(os.RemoveAll(filepath.Join(s.disk.Path, name)))
	}
	s.disk.Fill(0)
}

func TestABrokerStartsOnAFullDisk(t *testing.T) {
	onEachDisk(t, func(s *single) {
		s.write("clicks", 50*mib)
		s.Kill()
		s.disk.Fill(0)
		s.Start() // from its reserve
		s.disk.Unfill()

		s.write("old", 50*mib)
		s.run("topic delete old --yes")
		s.leaveNothing()
		s.Start()
		s.awaitTrash(false, "old")

		s.leaveNothing()
		s.Launch()
		if code := s.AwaitExit(); code == 0 || !s.Log.Contains("more bytes") {
			s.t.Fatalf("with nothing to free, the start ends with the code %d", code)
		}

		s.Set("log.retention.ms=1")
		s.Start()
		awaitFull(s.Broker, false)
		flood(s.t, s.client(), "clicks", 2*mib, nil)
		admin := kadm.NewClient(s.client())
		defer admin.Close()
		ends, err := admin.ListEndOffsets(s.t.Context(), "clicks")
		s.must(err)
		var records int64
		ends.Each(func(o kadm.ListedOffset) { records += o.Offset })
		if records != 104 {
			s.t.Errorf("the log end offsets add up to %d, want 104", records)
		}
	})
}

func TestAPartitionCanBeMovedByHandForAStart(t *testing.T) {
	onEachDisk(t, func(s *single) {
		flood(s.t, s.client(), "keep", 120*mib, nil)
		s.leaveNothing()
		s.must(s.Command("sh", "-c", "mkdir other && mv volume/log/keep-0 other").Run())
		s.Set("log.dirs=volume/log,other")
		s.Start()
		s.disk.Unfill()
	})
}

func TestAMoveToAnotherLogDirWaitsForSpace(t *testing.T) {
	onEachDisk(t, func(s *single) {
		s.disk.Fill(0)
		awaitFull(s.Broker, true)
		s.write("clicks", 60*mib) // new partitions avoid the full volume
		s.disk.Unfill()
		s.disk.Fill(50 * mib)
		awaitFull(s.Broker, false)
		s.run("log move clicks --broker 1 --to volume/log")
		s.awaitFinding("reassignment-waits-for-space")
		s.wantToWork()
		s.disk.Unfill()
		s.Await("all partitions have moved", func() (bool, string) {
			dirs, _ := filepath.Glob(s.disk.Path + "/log/clicks-?")
			return len(dirs) == partitions, fmt.Sprint(dirs)
		})
	}, "log.dirs=volume/log,other", "broker.id=1")
}

// awaitFinding waits until the doctor fails, and its output matches a pattern.
func (s *single) awaitFinding(pattern string) {
	s.t.Helper()
	s.Await("the doctor reports "+pattern, func() (bool, string) {
		out, err := s.try("doctor --pause 1ms --timeout 5s")
		return err != nil && regexp.MustCompile(pattern).MatchString(strings.Join(strings.Fields(out), " ")), out
	})
}

func TestASingleBrokerOutlastsADiskThatHangs(t *testing.T) {
	t.Parallel()
	for finding, settings := range map[string][]string{
		"disk-hangs":                {"log.disk.hang.timeout.ms=8000"}, // after the end of its session
		"no-response|broker-silent": {"log.disk.hang.timeout.ms=0", "broker.session.timeout.ms=600000"},
	} {
		t.Run(settings[0], func(t *testing.T) {
			t.Parallel()
			s := startSingle(t, testcluster.NewExt4, settings...)
			s.disk.Freeze()
			if out, err := s.try("topic set keep segment.ms=1d --yes --timeout 1s"); err == nil {
				t.Errorf("a topic is changed on a frozen disk: %s", out)
			}
			s.awaitFinding(finding)
			s.disk.Thaw()
			s.wantToWork()
		})
	}
}

func TestHiddenRecordsAndDeletedTopicsGiveWayInOneOrder(t *testing.T) {
	onEachDisk(t, func(s *single) {
		for _, line := range []string{"truncate first", "delete second", "truncate third"} {
			s.write(strings.Fields(line)[1], singleBytes/8)
			s.run("topic " + line + " --yes")
		}
		s.run("topic create new")
		list := s.run("undo list")
		for ; !strings.Contains(list, "below offset"); list = s.run("undo list") {
			flood(s.t, s.client(), "new", 2*mib, nil)
		}
		if !strings.Contains(list, "cannot be restored: first-") || !strings.Contains(list, "delete topic second") ||
			strings.Contains(s.run("undo list -o json"), "third-") {
			s.t.Fatalf("not only the oldest change has given way:\n%s", list)
		}
		if out := s.run("audit"); !strings.Contains(out, "because a disk is full") {
			s.t.Errorf("the audit log does not say why:\n%s", out)
		}
	})
}
