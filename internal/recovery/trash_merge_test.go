package recovery_test

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"path"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"klamm/internal/broker/topics"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testsize"
	"klamm/internal/tools/cli"
	"klamm/internal/tools/ops"
)

// accident is a cluster whose topic t has three partitions with 30 records, and is about to be deleted.
type accident struct {
	*site
	id      cluster.TopicID
	written map[int32][]string // the values that t must have in the end
	next    int
}

func newAccident(t *testing.T, ids ...int32) *accident {
	a := &accident{site: newSite(t), written: map[int32][]string{}}
	replicas := fmt.Sprint(len(ids))
	a.Settings = map[string]string{"default.replication.factor": replicas, "offsets.topic.replication.factor": replicas,
		"transaction.state.log.replication.factor": replicas, "transaction.state.log.min.isr": "1",
		"transaction.state.log.num.partitions": "1", "share.coordinator.state.topic.replication.factor": replicas,
		"share.coordinator.state.topic.min.isr": "1", "share.coordinator.state.topic.num.partitions": "1"}
	// A restarted broker has a new port, and a client would look for its coordinator at the former one.
	a.Settings["auto.leader.rebalance.enable"] = "false"
	a.Start(ids...)
	made, err := a.Admin().CreateTopic(t.Context(), 3, -1, map[string]*string{"max.message.bytes": new("5000")}, "t")
	a.Check(err)
	a.id = cluster.TopicID(made.ID)
	a.write(a.producer(), 30)
	return a
}

var sarama = kgo.StickyKeyPartitioner(kgo.SaramaCompatHasher(func(key []byte) uint32 {
	h := fnv.New32a()
	h.Write(key)
	return h.Sum32()
}))

func (a *accident) producer(options ...kgo.Opt) *kgo.Client {
	return a.First().Client(a, append(options, kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("t"),
		kgo.RecordPartitioner(sarama), kgo.ProducerBatchCompression(kgo.NoCompression()))...)
}

// record returns a new record, which t must have in the end.
func (a *accident) record() *kgo.Record {
	a.next++
	r := kgo.KeyStringRecord(fmt.Sprint("key ", a.next%20), fmt.Sprint(a.next))
	partition := int32(sarama.ForTopic("t").Partition(r, 3))
	a.written[partition] = append(a.written[partition], string(r.Value))
	return r
}

func (a *accident) write(producer *kgo.Client, n int) {
	a.Helper()
	records := make([]*kgo.Record, n)
	for i := range records {
		records[i] = a.record()
	}
	a.Check(producer.ProduceSync(a.Context(), records...).FirstErr())
}

// begin returns a producer with an open transaction.
func (a *accident) begin(id string, r *kgo.Record) *kgo.Client {
	a.Helper()
	producer := a.producer(kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute))
	a.Check(producer.BeginTransaction())
	a.Check(producer.ProduceSync(a.Context(), r).FirstErr())
	return producer
}

// holdAborts keeps the coordinators from saving the outcomes of transactions in the trash, until the result is called.
func (a *accident) holdAborts() (release func()) {
	return a.failStores(func(c memstore.Call) bool {
		return slices.ContainsFunc(c.Ops, func(op coord.Op) bool { return coord.IsTrashedMarker(path.Base(op.Path)) })
	})
}

func (a *accident) bringBack(r ops.Restore) *ops.Restored {
	a.Helper()
	ctx, cancel := context.WithTimeout(a.Context(), testcluster.Patience)
	defer cancel()
	r.Topic = "t"
	restored, err := a.Ops().RestoreTopic(ctx, r, false)
	a.Check(err)
	return restored
}

// beginMerge is a restore whose client does not wait.
func (a *accident) beginMerge() {
	a.Helper()
	adm := a.Admin()
	adm.SetTimeoutMillis(0)
	err := testbroker.CreateTopic(a.T, adm, "t", map[string]*string{"trash.restore": new("latest"), "trash.restore.merge": new("true")})
	if !errors.Is(err, kerr.RequestTimedOut) {
		a.Fatal(err)
	}
}

func (a *accident) awaitWaiting(reason string) {
	a.Helper()
	tools := a.Ops()
	a.Await("the merge waits because "+reason, func() bool {
		var running klammapi.RunningMerge
		return tools.Conn.Ask(a.Context(), "/trash/merge/t", &running) == nil && strings.Contains(running.Waits, reason)
	})
}

// wantWhole writes to all partitions, and compares all records up to these with read_uncommitted.
func (a *accident) wantWhole(opts ...kgo.Opt) {
	a.Helper()
	a.write(a.producer(), 20)
	got := map[int32][]string{}
	for _, line := range a.First().ReadValues(a.T, "t", a.next, opts...) {
		var partition, offset int32
		var value string
		_, err := fmt.Sscanf(line, "%d-%d %s", &partition, &offset, &value)
		a.Check(err)
		got[partition] = append(got[partition], value)
	}
	if !reflect.DeepEqual(got, a.written) {
		a.Errorf("the topic has %v, want %v", got, a.written)
	}
}

// failStores makes some calls of all running brokers fail, until the result is called.
func (s *site) failStores(selected func(memstore.Call) bool) (end func()) {
	var ended atomic.Bool
	for _, store := range s.Stores {
		store.SetHook(func(c memstore.Call) (f memstore.Fault) {
			if !ended.Load() && selected(c) {
				f.Err = coord.ErrUnavailable
			}
			return f
		})
	}
	return func() { ended.Store(true) }
}

// writes selects the calls with a write to a path.
func writes(kind coord.OpKind, prefix string) func(memstore.Call) bool {
	return func(c memstore.Call) bool {
		return slices.ContainsFunc(c.Ops, func(op coord.Op) bool { return op.Kind == kind && strings.HasPrefix(op.Path, prefix) })
	}
}

func TestARestoreAppendsTheRecordsOfTheAutoCreatedTopic(t *testing.T) {
	a := newAccident(t, 1, 2, 3)
	a.Delete("t")
	a.write(a.producer(), 50)
	a.Check(a.begin("aborts", kgo.StringRecord("aborted")).EndTransaction(t.Context(), kgo.TryAbort))
	large := a.record() // for max.message.bytes of the deleted topic
	large.Headers = []kgo.RecordHeader{{Key: "padding", Value: make([]byte, 700_000)}}
	a.Check(a.begin("commits", large).EndTransaction(t.Context(), kgo.TryCommit))
	// Neither setting may cost the records.
	_, err := a.Ops().ChangeTopicSettings(t.Context(), "t", map[string]string{"trash.retention.ms": "0"}, nil, false)
	a.Check(err)
	_, err = a.Ops().ChangeBrokerSettings(t.Context(), -1, map[string]string{"deletion.protection.topics": "t"}, nil, false)
	a.Check(err)
	a.AwaitFinding("auto-created-after-deletion", true)

	preview, err := a.Ops().RestoreTopic(t.Context(), ops.Restore{Topic: "t"}, true)
	a.Check(err)
	for _, want := range []string{"52 records", "Producers wait about 1 s"} {
		if text := strings.Join(preview.Warnings(), " "); !strings.Contains(text, want) {
			t.Errorf("the preview lacks %q: %s", want, text)
		}
	}
	restored := a.bringBack(ops.Restore{Settings: map[string]string{"retention.ms": "-1"}})
	if restored.ID != a.id.String() || restored.Partitions != 3 || restored.Merge.Result.Records != 51 {
		t.Errorf("restored %+v with %+v", restored, restored.Merge.Result)
	}
	a.wantWhole()
	a.AwaitFinding("auto-created-after-deletion", false)
	stored, err := topics.Read(t.Context(), a.Engine.Client(), []string{"t"})
	a.Check(err)
	if got, _ := stored["t"].Settings(); !maps.Equal(got, map[string]string{"max.message.bytes": "5000", "retention.ms": "-1"}) {
		t.Errorf("the topic has the settings %v", got)
	}
	if ways := a.Ops().WaysBack(t.Context(), "t").Ways; len(ways) > 0 {
		t.Errorf("a second undo would take %+v", ways)
	}
}

func TestATopicThatWasCreatedOnPurposeIsOnlyMergedOnRequest(t *testing.T) {
	a := newAccident(t, 1)
	a.Delete("t")
	_, err := a.Admin().CreateTopic(t.Context(), 3, 1, map[string]*string{"deletion.protection": new("true")}, "t")
	a.Check(err)
	a.write(a.producer(), 40)
	_, err = a.Ops().RestoreTopic(t.Context(), ops.Restore{Topic: "t"}, false)
	direct := testbroker.CreateTopic(t, a.Admin(), "t", map[string]*string{"trash.restore": new("latest"), "trash.restore.merge": new("true")})
	if !errors.Is(err, kerr.TopicAlreadyExists) || !errors.Is(direct, kerr.TopicAlreadyExists) {
		t.Errorf("the command gets %v, and another client %v", err, direct)
	}
	a.AwaitFinding("auto-created-after-deletion", false)
	_, err = a.Ops().RestoreTopic(t.Context(), ops.Restore{Topic: "t", Merge: true}, false)
	if !errors.Is(err, kerr.PolicyViolation) || !strings.Contains(err.Error(), "unprotect") {
		t.Fatalf("the merge of a protected topic: %v", err)
	}
	_, err = a.Ops().ChangeTopicSettings(t.Context(), "t", nil, []string{"deletion.protection"}, false)
	a.Check(err)
	_, err = a.Ops().RestoreTopic(t.Context(), ops.Restore{Topic: "t"}, false)
	if err == nil || !strings.Contains(err.Error(), "--merge") {
		t.Fatalf("the refusal does not lead to the merge: %v", err)
	}

	var preview string
	restored := a.bringBack(ops.Restore{Merge: true, Confirm: func(r *ops.Restored) error {
		preview = strings.Join(r.Warnings(), " ")
		return nil
	}})
	if restored.Merge.Result.Records != 40 || !strings.Contains(preview, "deletes that topic") ||
		!strings.Contains(preview, "max.message.bytes is "+ops.Readable("max.message.bytes", "5000")+" instead of") {
		t.Errorf("%+v after the preview %s", restored.Merge.Result, preview)
	}
	a.wantWhole()
}

func TestATopicWithOtherPartitionsOrOlderRecordsIsNotMerged(t *testing.T) {
	a := newAccident(t, 1)
	refuses := func(reason string) {
		t.Helper()
		_, err := a.Ops().RestoreTopic(t.Context(), ops.Restore{Topic: "t", Merge: true}, false)
		if !errors.Is(err, kerr.TopicAlreadyExists) || !strings.Contains(err.Error(), reason) {
			t.Errorf("want %q: %v", reason, err)
		}
	}
	a.Delete("t")
	a.Create("t", []int32{1})
	refuses("1 instead of 3")
	_, err := a.Admin().UpdatePartitions(t.Context(), 3, "t")
	a.Check(err)
	a.bringBack(ops.Restore{Swap: true})
	refuses("restored itself")
}

// The controller, the leader and the holder of the stand-in are three brokers, and the copy takes several steps.
func TestALeaderReadsAStandInFromAnotherBroker(t *testing.T) {
	s := newSite(t, 1, 2, 3)
	s.Create("t", []int32{2})
	s.Delete("t")
	s.Create("t", []int32{3})
	producer := s.First().Client(t, kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	for range 6 {
		s.Check(producer.ProduceSync(t.Context(), kgo.SliceRecord(make([]byte, 900_000))).FirstErr())
	}
	_, err := s.Ops().RestoreTopic(t.Context(), ops.Restore{Topic: "t", Merge: true}, false)
	s.Check(err)
	s.WantEnds("t", 12) // create has written three records to each topic
}

// autoCreate asks a broker for a topic until it exists, and returns its number of partitions.
func (s *site) autoCreate(broker int32, name string) (partitions int) {
	s.Helper()
	seed := s.Brokers[broker].Client(s).SeedBrokers()[0]
	s.Await(name+" is auto-created", func() bool {
		req := kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}
		resp, err := req.RequestWith(s.Context(), seed)
		s.Check(err)
		partitions = len(resp.Topics[0].Partitions)
		return partitions > 0
	})
	return partitions
}

func TestAnAutoCreatedTopicInheritsAChosenNumberOfPartitions(t *testing.T) {
	a := newAccident(t, 1, 2)
	admin := a.Admin()
	_, err := admin.CreateTopics(t.Context(), -1, -1, nil, "default", "grown")
	a.Check(err)
	a.autoCreate(1, "auto")
	_, err = admin.UpdatePartitions(t.Context(), 2, "grown")
	a.Check(err)
	a.Settings["num.partitions"] = "4"
	a.Stop(1, 2)
	a.Start(1, 2)
	recreate := func(name string, want int) {
		t.Helper()
		a.Delete(name)
		if got := a.autoCreate(1, name); got != want {
			t.Errorf("%s has %d partitions, want %d", name, got, want)
		}
	}
	recreate("default", 4)
	recreate("auto", 4)
	recreate("grown", 2)
	recreate("t", 3)
	a.purge("t")
	recreate("t", 3) // from the stand-in
	a.purge("t")
	a.Delete("t")
	a.purge("t")
	if got := a.autoCreate(2, "t"); got != 4 {
		t.Errorf("after a purge, t has %d partitions", got)
	}
}

func TestATopicInheritsItsPartitionsRightAfterTheDeletion(t *testing.T) {
	s := newSite(t, 1, 2)
	admin, other := s.Admin(), s.Brokers[2].Client(t).SeedBrokers()[0]
	for i := range 10 {
		name := fmt.Sprint("t", i)
		made, err := admin.CreateTopic(t.Context(), 3, 1, nil, name)
		s.Check(err)
		ask := func() kmsg.MetadataResponseTopic {
			req := kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}
			resp, err := req.RequestWith(t.Context(), other)
			s.Check(err)
			return resp.Topics[0]
		}
		testbroker.DeleteTopic(t, admin, name)
		found := ask()
		for began := time.Now(); (found.TopicID == made.ID || found.ErrorCode != 0) && time.Since(began) < testcluster.Patience; {
			found = ask() // without a pause, to be quicker than the check of the trash
		}
		if found.TopicID == made.ID || len(found.Partitions) != 3 {
			t.Fatalf("%s has %d partitions, and error %d", name, len(found.Partitions), found.ErrorCode)
		}
	}
}

// command runs klamm. With an answer, it does so on a terminal.
func (s *site) command(line, answer string) (code int, output string) {
	var out testbroker.Buffer
	env := cli.Env{Stdin: strings.NewReader(answer + "\n"), Stdout: &out, Stderr: &out, Interactive: answer != "", Now: time.Now,
		Getenv: func(string) string { return "" }}
	return cli.Main(s.Context(), strings.Fields(line+" -b "+s.First().Addr), env, "test"), out.String()
}

func TestPeopleAreAskedBeforeATopicLosesItsNameAndScriptsStayAsTheyWere(t *testing.T) {
	a := newAccident(t, 1)
	replace := func() {
		a.Delete("t")
		_, err := a.Admin().CreateTopic(t.Context(), 3, 1, nil, "t")
		a.Check(err)
	}
	want := func(line, answer string, code int, text string) {
		t.Helper()
		if got, out := a.command(line, answer); got != code || !strings.Contains(out, text) {
			t.Fatalf("%s with the answer %q exits with %d, want %d and %q:\n%s", line, answer, got, code, text, out)
		}
	}
	replace()
	a.write(a.producer(), 10)
	want("undo t --yes", "", 1, "--merge")
	want("trash restore t --yes", "y", 1, "--merge")
	want("trash restore t --swap", "n", 1, "10 records")
	want("undo t", "n", 1, "deletes that topic")
	want("undo t", "y", 0, "Appended 10 records")
	replace()
	a.write(a.producer(), 5)
	want("trash restore t --merge --yes", "", 0, "Appended 5 records")
	replace()
	a.Check(a.producer().ProduceSync(t.Context(), kgo.StringRecord("left")).FirstErr())
	want("trash restore t --swap", "", 0, "--as t-newer")
	a.wantWhole()
}

// A stand-in of release 0.5.0 has num.partitions, and its merge may have moved some records to other partitions.
func TestAMergeThatAnEarlierReleaseHasLeftLosesNoRecord(t *testing.T) {
	a := newAccident(t, 1)
	a.Delete("t")
	a.autoCreate(1, "t")
	_, err := a.Admin().UpdatePartitions(t.Context(), 5, "t")
	a.Check(err)
	producer := a.First().Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DefaultProduceTopic("t"))
	want := map[string]bool{}
	for i := range int32(20) {
		a.Check(producer.ProduceSync(t.Context(), &kgo.Record{Partition: i % 5, Value: fmt.Append(nil, "new", i)}).FirstErr())
		want[fmt.Sprint(i%5%3, " new", i)] = true
	}
	const formerProducer = 1 << 40
	store := a.Engine.Client()
	allow := a.failStores(func(c memstore.Call) bool {
		return writes(coord.OpSet, coord.ReservationPath("t"))(c) || writes(coord.OpDelete, coord.ReservationPath("t"))(c)
	})
	a.beginMerge()
	a.awaitWaiting("metadata store")
	r, err := coord.ReadReservation(t.Context(), store, "t")
	a.Check(err)
	r.Value.Merge.Plan = &coord.MergePlan{ProducerID: formerProducer}
	_, err = store.Multi(t.Context(), coord.Set(r.Path, coord.EncodeReservation(r.Value), coord.AnyVersion))
	a.Check(err)
	a.Await("all records are copied", func() bool {
		var running klammapi.RunningMerge
		return a.Ops().Conn.Ask(t.Context(), "/trash/merge/t", &running) == nil && running.Records == 20 && running.Waits != ""
	})
	// With a partitioner in the plan, these positions do not prove that a partition has all earlier records.
	r.Value.Merge.Plan.Partitioner = "Java"
	_, err = store.Multi(t.Context(), coord.Set(r.Path, coord.EncodeReservation(r.Value), coord.AnyVersion))
	a.Check(err)
	allow()
	a.bringBack(ops.Restore{})

	got := map[string]int{}
	for _, line := range a.First().ReadValues(t, "t", 30+2*len(want)) {
		partition, _, _ := strings.Cut(line, "-")
		got[partition+" "+strings.Fields(line)[1]]++
	}
	for value := range want {
		if got[value] != 2 {
			t.Errorf("%s is there %d times, want once from each plan", value, got[value])
		}
	}
}

// People delete the auto-created topic to free the name, and clients create the next one.
func TestTwoRestoresBringBackATopicWithTwoStandIns(t *testing.T) {
	a := newAccident(t, 1)
	for range 2 {
		a.Delete("t")
		a.write(a.producer(), 10)
	}
	if first := a.bringBack(ops.Restore{}); !strings.Contains(strings.Join(first.Warnings(), " "), "earlier topic") {
		t.Errorf("nothing leads to the second restore: %q", first.Warnings())
	}
	a.bringBack(ops.Restore{})
	a.wantWhole()
}

func TestThePreviewOfAMergeNamesTheProducersThatFailRecords(t *testing.T) {
	a := newAccident(t, 1)
	a.Create("other", []int32{1})
	a.Delete("t")
	python := kgo.SoftwareNameAndVersion("confluent-kafka-python", "2.16.1-rdkafka-2.16.1")
	a.write(a.producer(kgo.ClientID("shop"), python), 1)
	a.write(a.producer(kgo.ClientID("billing")), 1)
	a.Check(a.producer(kgo.ClientID("mail"), python).ProduceSync(t.Context(), &kgo.Record{Topic: "other"}).FirstErr())
	preview, err := a.Ops().RestoreTopic(t.Context(), ops.Restore{Topic: "t"}, true)
	a.Check(err)
	text := strings.Join(preview.Warnings(), " ")
	if !strings.Contains(text, "again: shop") || strings.Contains(text, "billing") || strings.Contains(text, "mail") {
		t.Errorf("the preview says: %s", text)
	}
}

func TestTheNextControllerFinishesAMergeAfterEachStep(t *testing.T) {
	t.Parallel()
	for step, fails := range map[string]func(memstore.Call) bool{
		"plan":    writes(coord.OpSet, coord.ReservationPath("t")),
		"restore": writes(coord.OpCreate, coord.TopicPath("t")),
		"finish":  writes(coord.OpDelete, coord.ReservationPath("t")),
	} {
		t.Run(step, func(t *testing.T) {
			a := newAccident(t, 1, 2)
			a.Delete("t")
			a.write(a.producer(), 50)
			var failed atomic.Bool
			a.failStores(func(c memstore.Call) bool {
				failed.CompareAndSwap(false, fails(c))
				return fails(c)
			})
			a.beginMerge()
			a.Await("the step fails", failed.Load)

			deleted, err := a.Ops().DeletedTopics(t.Context())
			a.Check(err)
			for _, d := range deleted {
				_, err := a.Ops().PurgeTopic(t.Context(), d.TopicID, false)
				if err == nil || testbroker.CreateTopic(t, a.Admin(), "other", restoreWith(d.TopicID)) == nil {
					t.Fatalf("topic %s was taken from the merge", d.TopicID)
				}
			}
			a.Stop(1, 2)
			a.Start(2, 1)
			a.wantWhole()
		})
	}
}

func TestAMergeKeepsProducersOutUntilItHasAbortedOpenTransactions(t *testing.T) {
	a := newAccident(t, 1)
	a.Delete("t")
	a.write(a.producer(), 10)
	commits, aborts := a.begin("commits", a.record()), a.begin("aborts", kgo.StringRecord("aborted"))
	a.write(a.producer(), 10)
	allowRestore := a.failStores(writes(coord.OpCreate, coord.TopicPath("t")))
	a.beginMerge()
	a.awaitWaiting("metadata store")
	a.Check(commits.EndTransaction(t.Context(), kgo.TryCommit))
	a.Check(commits.BeginTransaction())
	a.Check(commits.ProduceSync(t.Context(), &kgo.Record{Topic: "other"}).FirstErr()) // so the commit has its marker
	allowAborts := a.holdAborts()
	allowRestore()
	a.awaitWaiting("still open")

	impatient := a.producer(kgo.DisableIdempotentWrite(), kgo.RecordRetries(1))
	if err := impatient.ProduceSync(t.Context(), kgo.StringRecord("early")).FirstErr(); err == nil {
		t.Error("a new record overtakes those of the stand-in")
	}
	_, err := a.Admin().DeleteTopic(t.Context(), "t")
	grown, _ := a.Admin().CreatePartitions(t.Context(), 1, "t")
	if !errors.Is(err, kerr.PolicyViolation) || !errors.Is(grown.Error(), kerr.PolicyViolation) {
		t.Errorf("a deletion gets %v, and more partitions %v", err, grown.Error())
	}
	a.bringBack(ops.Restore{Progress: func(klammapi.RunningMerge) { allowAborts() }}) // it finds the running merge
	if aborts.EndTransaction(t.Context(), kgo.TryCommit) == nil {
		t.Error("a transaction commits without its record")
	}
	a.Check(commits.EndTransaction(t.Context(), kgo.TryCommit)) // it has not written to the stand-in
	a.wantWhole()
}

func TestASwapEndsAMergeThatWaits(t *testing.T) {
	a := newAccident(t, 1)
	a.Delete("t")
	a.begin("hangs", kgo.StringRecord("open"))
	allowAborts := a.holdAborts()
	a.beginMerge()
	a.awaitWaiting("still open")
	restored := a.bringBack(ops.Restore{Swap: true})
	allowAborts()
	a.wantWhole()
	a.restore(ops.Restore{Topic: restored.Swapped[0], As: "newer"})
	if got := a.First().ReadValues(t, "newer", 1); !strings.HasSuffix(got[0], " open") {
		t.Errorf("the stand-in has %q", got)
	}
}

func TestASwapDeletesOneTopicWhileAllBrokersAreAskedToCreateIt(t *testing.T) {
	a := newAccident(t, 1, 2, 3)
	a.Delete("t")
	a.Check(a.producer().ProduceSync(t.Context(), kgo.StringRecord("a"), kgo.StringRecord("b")).FirstErr())
	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer cancel()
	for _, b := range a.Brokers {
		seed := b.Client(t).SeedBrokers()[0]
		clients.Go(func() {
			for ctx.Err() == nil {
				req := kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}}
				_, _ = req.RequestWith(ctx, seed)
			}
		})
	}
	restored := a.bringBack(ops.Restore{Swap: true})
	deleted, err := a.Ops().DeletedTopics(t.Context())
	a.Check(err)
	if len(deleted) != 1 || !slices.Equal(restored.Swapped, []string{deleted[0].TopicID}) || restored.Replaced.Records != 2 {
		t.Errorf("the swap reports %v with %v, and the trash has %+v", restored.Swapped, restored.Replaced, deleted)
	}
	cancel()
	a.wantWhole()
}

// Both deletions fail requests whose batches are in the leader's log already.
func TestBatchesThatWaitForFollowersAtADeletionAreThereOnce(t *testing.T) {
	a := newAccident(t, 1, 2, 3)
	var acked atomic.Int64
	var stopped atomic.Bool
	var producers sync.WaitGroup
	defer producers.Wait()
	defer stopped.Store(true)
	byName := kversion.Stable()
	byName.SetMaxKeyVersion(kmsg.Produce.Int16(), 11)
	for id := range int64(8) {
		cl := a.First().Client(t, kgo.MaxVersions(byName))
		producers.Go(func() {
			for sequence := int32(0); !stopped.Load(); sequence++ {
				a.sendUntilAcked(cl, record.BuilderOptions{Idempotent: true, ProducerID: 1e9 + id, BaseSequence: sequence})
				acked.Add(1)
			}
		})
	}
	awaitAcks := func() {
		before := acked.Load()
		a.Await("the producers continue", func() bool { return acked.Load() > before+100 })
	}
	for range testsize.Pick(2, 5) {
		awaitAcks()
		a.Delete("t")
		awaitAcks()
		a.bringBack(ops.Restore{})
	}
	stopped.Store(true)
	producers.Wait()
	ends, err := a.Admin().ListEndOffsets(t.Context(), "t")
	a.Check(errors.Join(err, ends.Error()))
	stored, distinct := ends["t"][0].Offset+ends["t"][1].Offset+ends["t"][2].Offset, map[string]bool{}
	for _, line := range a.First().ReadValues(t, "t", int(stored)) {
		distinct[strings.Fields(line)[1]] = true
	}
	if want := acked.Load() + int64(a.next); stored != want || int64(len(distinct)) != want {
		t.Errorf("%d records were acknowledged, and the topic has %d with %d values", want, stored, len(distinct))
	}
}

// sendUntilAcked sends one batch to t-0, whichever topic has the name.
func (a *accident) sendUntilAcked(cl *kgo.Client, o record.BuilderOptions) {
	b := record.NewBuilder(o)
	b.Append(time.Now().UnixMilli(), nil, fmt.Append(nil, o.ProducerID, "/", o.BaseSequence))
	batch, _ := b.Build() // without a codec it cannot fail
	isAcked := testcluster.Poll(a.T, func() bool {
		find := kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}}
		found, err := find.RequestWith(a.Context(), cl)
		if err != nil || len(found.Topics[0].Partitions) == 0 {
			return false
		}
		req := kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 60_000,
			Topics: []kmsg.ProduceRequestTopic{{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}}
		resp, err := req.RequestWith(a.Context(), cl.Broker(int(found.Topics[0].Partitions[0].Leader)))
		return err == nil && resp.Topics[0].Partitions[0].ErrorCode == 0
	})
	if !isAcked {
		a.Errorf("batch %d of producer %d is never acknowledged", o.BaseSequence, o.ProducerID)
	}
}
