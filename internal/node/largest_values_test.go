package node_test

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"sort"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/config"
	"klamm/internal/coord/memstore"
	"klamm/internal/klammapi"
	"klamm/internal/testkit/testbroker"
)

var durationOrSize = regexp.MustCompile(`\.(ms|seconds|minutes|hours|bytes|size|rate|memory\.max|window\.num|messages)$|\.bytes\.`)

// waitsByDesign are the settings whose largest value asks the broker to let clients wait.
var waitsByDesign = []string{"group.initial.rebalance.delay.ms", "group.min.session.timeout.ms", "log.disk.floor.bytes"}

// largestValues returns the largest value of each duration and size that is accepted together with the others. It
// repeats the search, because some settings are limited by others.
func largestValues(keys []*config.Definition, accepts func(map[string]string) bool) map[string]string {
	values := map[string]string{}
	for range 2 {
		for _, d := range keys {
			top, isNumber := map[config.Type]int{config.Int: math.MaxInt32, config.Long: math.MaxInt64}[d.Type]
			if !isNumber || !durationOrSize.MatchString(d.Name) || slices.Contains(waitsByDesign, d.Name) {
				continue
			}
			with := func(n int) bool { values[d.Name] = strconv.Itoa(n); return accepts(values) }
			if with(top) {
				continue
			}
			from, _ := strconv.Atoi(d.Default)
			from = max(from, 1)
			if !with(from) || !with(from+sort.Search(top-from, func(n int) bool { return !with(from + n + 1) })) {
				delete(values, d.Name)
			}
		}
	}
	return values
}

// useTopic writes to a new topic, reads it in a group, deletes it, restores it and reads it again.
func useTopic(t *testing.T, r *testbroker.Broker, name string, settings map[string]string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	check := func(step string, err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%s with %v: %v", step, settings, err)
		}
	}
	cl := r.Client(t, kgo.TransactionalID(name), kgo.DefaultProduceTopic(name))
	adm, own := kadm.NewClient(cl), map[string]*string{}
	for key, value := range settings {
		own[key] = &value
	}
	_, err := adm.CreateTopic(ctx, 1, 1, own, name)
	check("create", err)
	check("begin", cl.BeginTransaction())
	check("produce", cl.ProduceSync(ctx, kgo.KeyStringRecord("k", "v")).FirstErr())
	check("commit", cl.EndTransaction(ctx, kgo.TryCommit))
	member := r.Client(t, kgo.ConsumeTopics(name), kgo.ConsumerGroup(name), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	check("consume", member.PollFetches(ctx).Err0())
	check("commit offsets", member.CommitUncommittedOffsets(ctx))
	member.Close()
	testbroker.DeleteTopic(t, adm, name)
	var trash []klammapi.DeletedTopic
	status, body := r.Get(t, "/api/v1/trash")
	if err := json.Unmarshal([]byte(body), &trash); err != nil || len(trash) != 1 || trash[0].Until.Before(time.Now().AddDate(290, 0, 0)) {
		t.Fatalf("the trash with %v: %d %s", settings, status, body)
	}
	check("restore", testbroker.CreateTopic(t, adm, name, map[string]*string{"trash.restore": new("latest")}))
	if got := r.ReadValues(t, name, 1); fmt.Sprint(got) != "[0-0 v]" {
		t.Errorf("with %v the restored topic has %v", settings, got)
	}
}

// trash.retention.ms with Kafka's value for "forever" purged a topic at once.
func TestEveryDurationAndSizeWorksAtItsLargestValue(t *testing.T) {
	t.Parallel()
	base := map[string]string{"transaction.state.log.replication.factor": "1", "transaction.state.log.min.isr": "1", "transaction.state.log.num.partitions": "1",
		"log.trash.disk.percent": "100"}
	ofBroker := largestValues(config.BrokerKeys(), func(values map[string]string) bool {
		_, _, err := config.FromProperties(values)
		return err == nil
	})
	maps.Copy(ofBroker, base)
	r := testbroker.StartOn(t, testbroker.Config(t, t.TempDir(), ofBroker), memstore.New().Client())
	useTopic(t, r, "defaults", nil)

	// This broker looks for records to remove and to compact all the time.
	maps.Copy(base, map[string]string{"log.initial.task.delay.ms": "0", "log.retention.check.interval.ms": "5", "log.cleaner.backoff.ms": "5"})
	r = testbroker.StartOn(t, testbroker.Config(t, t.TempDir(), base), memstore.New().Client())
	adm := kadm.NewClient(r.Client(t))
	ofTopic := largestValues(config.TopicKeys(), func(values map[string]string) bool {
		own := map[string]*string{}
		for key, value := range values {
			own[key] = &value
		}
		made, err := adm.ValidateCreateTopics(t.Context(), 1, 1, own, "t")
		return err == nil && made.Error() == nil
	})
	if len(ofBroker) < 100 || len(ofTopic) < 15 {
		t.Fatalf("found only %d settings of brokers and %d of topics", len(ofBroker), len(ofTopic))
	}
	ofTopic["cleanup.policy"] = "compact,delete"
	useTopic(t, r, "own", ofTopic)
}
