//go:build interop

package interop

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/wire"
	"klamm/internal/testkit/testcluster"
)

// Like TestACrowdDoesNotCostTheOthers, for requests that are only expensive if the cluster has many partitions, groups
// or deleted topics, and for requests that create such state.
func TestACrowdDoesNotCostTheOthersInALargeCluster(t *testing.T) {
	x := startTarget(t)
	x.createWideTopic(2000)
	x.commitInGroups(500, 20, "", "")
	x.fillTrash(1000)
	all := append(x.readingCrowds(), creatingCrowds()...)
	for _, c := range all {
		c.finishes = true
	}
	x.withstand(all)
}

func numbered(format string, from, n int) []string {
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprintf(format, from+i)
	}
	return names
}

// fillTrash creates and deletes topics with the longest names.
func (x *target) fillTrash(topics int) {
	// The attacker would need an hour at its rate.
	cl := x.client("alice", "a", kgo.RequestTimeoutOverhead(time.Minute), kgo.MetadataMinAge(100*time.Millisecond))
	adm := kadm.NewClient(cl)
	adm.SetTimeoutMillis(60_000)
	const atOnce = 1000
	for from := 0; from < topics; from += atOnce {
		names := numbered("mallory-%0240d", from, atOnce)
		made, err := adm.CreateTopics(x.t.Context(), 1, 1, nil, names...)
		records := make([]*kgo.Record, len(names)) // topics without records leave the trash early
		for i, name := range names {
			records[i] = &kgo.Record{Topic: name}
		}
		if err := errors.Join(err, made.Error()); err != nil {
			x.t.Fatal(err)
		}
		err = cl.ProduceSync(x.t.Context(), records...).FirstErr()
		cl.PurgeTopicsFromClient(names...)
		gone, failed := adm.DeleteTopics(x.t.Context(), names...)
		if err := errors.Join(err, failed, gone.Error()); err != nil {
			x.t.Fatal(err)
		}
	}
	testcluster.Await(x.t, "the deletions have ended", func() (bool, string) {
		n := x.metric("kafka_controller_kafkacontroller_topicstodeletecount")
		return n == 0, fmt.Sprint(n)
	})
}

func (x *target) readingCrowds() []*crowd {
	cookie := x.signIn("mallory", "m")
	load := func(pages ...string) func(context.Context, int) {
		return func(ctx context.Context, connection int) {
			if resp, err := x.open(ctx, net.ParseIP(attackerHost), pages[connection%len(pages)], cookie); err == nil {
				_, _ = io.Copy(io.Discard, resp.Body)
				_ = resp.Body.Close()
			}
		}
	}
	wide, narrow := fetchRequest(12, "mallory-wide", 2000), fetchRequest(12, "mallory-wide", 60)
	wide.MaxWaitMillis, narrow.MaxWaitMillis = 0, 0
	return []*crowd{
		{name: "wide fetches without sessions", connections: 20, frames: always(wide)},
		{name: "wide fetch sessions", connections: 20, act: func(ctx context.Context, _ int) { x.fetchInSession(ctx, *wide) }},
		{name: "narrower fetches", connections: 20, frames: always(narrow)},
		{name: "requests of a controller", connections: 20, frames: always(&kmsg.UpdateMetadataRequest{Version: 4,
			PartitionStates: make([]kmsg.UpdateMetadataRequestTopicPartition, 10_000)})},
		{name: "metadata of all topics", connections: 20, frames: always(&kmsg.MetadataRequest{Version: 12})},
		{name: "sizes of all logs", connections: 20, frames: always(&kmsg.DescribeLogDirsRequest{Version: 4})},
		{name: "lists of groups", connections: 20, frames: always(&kmsg.ListGroupsRequest{Version: 4})},
		{name: "lists of the trash", connections: 20, frames: always(&wire.OwnRequest{Path: "/trash"})},
		{name: "lists of the audit", connections: 20, frames: always(&wire.OwnRequest{Path: "/audit"})},
		{name: "deletions of unknown topics", connections: 20, frames: always(&kmsg.DeleteTopicsRequest{Version: 4, TopicNames: numbered("mallory-unknown-%d", 0, 2000)})},
		{name: "metrics", connections: 20, act: load("/metrics", "/api/v1/topics")},
		{name: "pages of the console", connections: 20, act: load("/", "/groups", "/topics/mallory-wide?tab=partitions", "/moves/plan?copies=1")},
		{name: "answers that are not read", connections: 50, act: func(ctx context.Context, _ int) { x.sendWithoutReading(ctx, encoded(wide)) }},
	}
}

func creatingCrowds() []*crowd {
	var made atomic.Int64
	return []*crowd{
		{name: "new segments", connections: 20, frames: func(c, _ int) [][]byte {
			return [][]byte{produceFrame("mallory", int32(20+c), batchAt(time.Now().AddDate(0, 0, 8*int(made.Add(1)))))}
		}},
		{name: "new topics", connections: 20, frames: func(int, int) [][]byte {
			return [][]byte{encoded(&kmsg.CreateTopicsRequest{Version: 5, TimeoutMillis: 5000,
				Topics: []kmsg.CreateTopicsRequestTopic{{Topic: fmt.Sprint("mallory-new-", made.Add(1)), NumPartitions: 1, ReplicationFactor: 1}}})}
		}},
	}
}

// fetchInSession starts a session on a new connection, and uses it until ctx ends.
func (x *target) fetchInSession(ctx context.Context, req kmsg.FetchRequest) {
	c, err := x.logIn("mallory", "m")
	if err != nil {
		return
	}
	defer c.Close()
	const idAt = 4 + 4 + 1 + 4 + 2 // after size, correlation id, tags, throttle and error code
	var answer bytes.Buffer
	for req.SessionEpoch = 0; ctx.Err() == nil; answer.Reset() {
		_, _ = c.Write(encoded(&req)) // the read fails, too
		if _, err := readAnswer(io.TeeReader(c, &answer)); err != nil {
			return
		}
		if req.SessionID = int32(binary.BigEndian.Uint32(answer.Bytes()[idAt:])); req.SessionID == 0 {
			return
		}
		req.SessionEpoch, req.Topics = req.SessionEpoch+1, nil
	}
	req.SessionEpoch = -1 // ends the session
	_, _ = c.Write(encoded(&req))
}

// sendWithoutReading repeats a request on a new connection until ctx ends or the broker closes the connection.
func (x *target) sendWithoutReading(ctx context.Context, frame []byte) {
	c, err := x.logIn("mallory", "m")
	if err != nil {
		return
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	for err == nil {
		_, err = c.Write(frame)
	}
}

// open asks for a page from an address. It follows the redirect to a preview, but not that to the sign-in.
func (x *target) open(ctx context.Context, from net.IP, page string, cookie *http.Cookie) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, x.Web+page, nil)
	if err != nil {
		return nil, err
	}
	req.AddCookie(cookie)
	browser := browserAt(from)
	browser.CheckRedirect = func(next *http.Request, _ []*http.Request) error {
		if !next.URL.Query().Has("preview") {
			return http.ErrUseLastResponse
		}
		return nil
	}
	return browser.Do(req)
}
