//go:build interop

package interop

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/wire"
	"klamm/internal/testkit/testcluster"
)

// listedPages are the addresses whose cost depends on the state of clients.
var listedPages = []string{
	"/", "/brokers", "/brokers/1", "/topics", "/topics/mallory-wide", "/topics/mallory-wide?tab=partitions", "/topics/mallory-wide?tab=groups",
	"/topics/mallory-wide/delete", "/groups", "/groups/mallory-0", "/groups/mallory-0/seek", "/deletions", "/controller", "/moves",
	"/moves/plan/manual?topic=mallory-wide", "/moves/plan?copies=1", "/access", "/audit", "/find?q=mallory",
	"/metrics", "/api/v1/topics", "/api/v1/topics/mallory-wide", "/api/v1/findings", "/api/v1/trash", "/api/v1/deletions",
}

// listedResources are such paths of klamm's own requests.
var listedResources = []string{"/audit", "/storage", "/sizes", "/history", "/trash", "/trash/groups", "/deletions"}

// A client creates state that is small, but whose lists are large. Then it asks for each list on many connections, and
// reads only the beginning of the answers. The broker stays within its memory.
func TestListsDoNotTakeABrokerDown(t *testing.T) {
	partitions, connections, pages := 2000, 8, []string{"/", "/groups", "/topics/mallory-wide?tab=groups", "/metrics"}
	states := map[string]func(*target, *kadm.Client){
		"groups on a wide topic": func(x *target, _ *kadm.Client) { x.commitInGroups(2000, 1, "", "") },
		"long metadata":          func(x *target, _ *kadm.Client) { x.commitInGroups(60, 200, "", strings.Repeat("m", 4000)) },
	}
	if isLongAttack() {
		partitions, connections, pages = 10_000, 24, listedPages
		states["many offsets"] = func(x *target, _ *kadm.Client) { x.commitInGroups(150, 1000, "", "") }
		states["long names of groups"] = func(x *target, _ *kadm.Client) { x.commitInGroups(500, 1, strings.Repeat(`"<`, 16_000), "") }
		states["many groups with long names"] = func(x *target, _ *kadm.Client) { x.commitInGroups(13_000, 1, strings.Repeat("n", 980), "") }
		states["invented assignments"] = func(x *target, _ *kadm.Client) { x.assignInventedTopics(50, 80_000) }
		states["many topics"] = func(x *target, adm *kadm.Client) { x.createUntilRefused(adm, 1000, 1) }
		states["many deleted topics"] = func(x *target, _ *kadm.Client) { x.fillTrash(25_000) }
	}
	for name, create := range states {
		t.Run(name, func(t *testing.T) {
			// The web API has no login.
			x := startTarget(t, "super.users=User:broker;User:alice;User:ANONYMOUS")
			adm := x.createWideTopic(partitions)
			x.writeToWideTopic()
			create(x, adm)
			x.wantUnharmed("the state")
			cookies := []*http.Cookie{x.signIn("mallory", "m"), x.signIn("mallory", "m"), x.signIn("alice", "a"), x.signIn("alice", "a")}
			for _, page := range pages {
				if x.wantUnharmed(fmt.Sprint(page, " with the statuses ", x.openMany(page, connections, cookies))); t.Failed() {
					return
				}
			}
			for _, path := range listedResources {
				var all sync.WaitGroup
				for range connections {
					all.Go(func() { x.ask(20*time.Second, encoded(&wire.OwnRequest{Path: path})) })
				}
				all.Wait()
				x.wantUnharmed("the request " + path)
			}
			for _, page := range pages {
				if name == "invented assignments" && strings.HasPrefix(page, "/groups/mallory-0") {
					continue // the details of such a group never fit
				}
				testcluster.Await(t, "another user gets "+page, func() (bool, string) {
					statuses := x.openMany(page, 1, cookies[2:])
					return statuses[http.StatusOK]+statuses[http.StatusNotFound] == 1, fmt.Sprint(statuses)
				})
			}
		})
	}
}

// assignInventedTopics creates groups whose only member assigns itself topics that do not exist.
func (x *target) assignInventedTopics(groups, topics int) {
	var assigned kmsg.ConsumerMemberAssignment
	for _, name := range numbered("%d", 0, topics) {
		assigned.Topics = append(assigned.Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: name})
	}
	x.commitInGroups(1, 1, "", "") // waits for the coordinator
	cl := x.client("mallory", "m")
	for _, group := range numbered("mallory-%d", 0, groups) {
		join := &kmsg.JoinGroupRequest{Group: group, InstanceID: &group, SessionTimeoutMillis: 1_000_000, RebalanceTimeoutMillis: 10_000, ProtocolType: "consumer",
			Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: new(kmsg.ConsumerMemberMetadata).AppendTo(nil)}}}
		joined, err := join.RequestWith(x.t.Context(), cl)
		if err != nil {
			x.t.Fatal(err)
		}
		assign := &kmsg.SyncGroupRequest{Group: group, Generation: joined.Generation, MemberID: joined.MemberID, ProtocolType: joined.ProtocolType, Protocol: joined.Protocol,
			GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: joined.MemberID, MemberAssignment: assigned.AppendTo(nil)}}}
		if synced, err := assign.RequestWith(x.t.Context(), cl); err != nil || synced.ErrorCode != 0 {
			x.t.Fatal(err, synced)
		}
	}
}

// A user signs in many times, and leaves large drafts in each session. The session of another user stays.
func TestSessionsOfTheConsoleDoNotTakeABrokerDown(t *testing.T) {
	x, sessions := startTarget(t, "web.access=full"), 30
	if isLongAttack() {
		sessions = 900
	}
	other, first := x.signIn("alice", "a"), x.signIn("mallory", "m")
	form := "plan=" + strings.Repeat("x", 500<<10)
	for range sessions {
		cookie := x.signIn("mallory", "m")
		for range 3 {
			req, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, x.Web+"/moves/plan/manual", strings.NewReader(form))
			req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
			req.AddCookie(cookie)
			resp, err := browserAt(net.ParseIP(attackerHost)).Do(req)
			if err != nil || !strings.HasPrefix(resp.Header.Get("Location"), "/moves/plan/manual?preview=") {
				t.Fatal(err, resp)
			}
			_ = resp.Body.Close()
		}
	}
	x.wantUnharmed("the sessions")
	for cookie, want := range map[*http.Cookie]int{other: http.StatusOK, first: http.StatusSeeOther} {
		if got := x.openMany("/", 1, []*http.Cookie{cookie}); got[want] != 1 {
			t.Errorf("an old session gets %v, want %d", got, want)
		}
	}
}

// createWideTopic returns the attacker's client.
func (x *target) createWideTopic(partitions int) *kadm.Client {
	adm := kadm.NewClient(x.client("mallory", "m", kgo.RequestTimeoutOverhead(time.Minute)))
	adm.SetTimeoutMillis(60_000)
	if _, err := adm.CreateTopic(x.t.Context(), int32(partitions), 1, nil, "mallory-wide"); err != nil {
		x.t.Fatal(err)
	}
	return adm
}

// writeToWideTopic writes enough records that each group without members becomes a finding.
func (x *target) writeToWideTopic() {
	records := make([]*kgo.Record, 20_000)
	for i := range records {
		records[i] = &kgo.Record{Topic: "mallory-wide", Partition: int32(i % 200)}
	}
	cl := x.client("mallory", "m", kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer cl.Close()
	if err := cl.ProduceSync(x.t.Context(), records...).FirstErr(); err != nil {
		x.t.Fatal(err)
	}
}

// commitInGroups commits offsets for the first partitions of the wide topic. All groups but the first have the suffix.
func (x *target) commitInGroups(groups, partitions int, suffix, metadata string) {
	x.t.Helper()
	topic := kmsg.OffsetCommitRequestTopic{Topic: "mallory-wide"}
	for p := range int32(partitions) {
		topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p, Metadata: &metadata,
			Timestamp: time.Now().Add(-time.Hour).UnixMilli()})
	}
	cl := x.client("mallory", "m", datedCommits())
	for i := range groups {
		req := &kmsg.OffsetCommitRequest{Group: fmt.Sprint("mallory-", i), Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{topic}}
		if i > 0 {
			req.Group += suffix
		}
		if resp, err := req.RequestWith(x.t.Context(), cl); err != nil || resp.Topics[0].Partitions[0].ErrorCode != 0 {
			x.t.Fatalf("commit %d: %v, %+v", i, err, resp)
		}
	}
}

// browserAt returns a client that opens a new connection from an address for each request.
func browserAt(host net.IP) *http.Client {
	d := &net.Dialer{LocalAddr: &net.TCPAddr{IP: host}}
	return &http.Client{Transport: &http.Transport{DialContext: d.DialContext, DisableKeepAlives: true, DisableCompression: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
}

// signIn returns the cookie of a new session of the console.
func (x *target) signIn(user, password string) *http.Cookie {
	x.t.Helper()
	resp, err := browserAt(net.ParseIP(attackerHost)).PostForm(x.Web+"/login", url.Values{"user": {user}, "password": {password}})
	if err != nil {
		x.t.Fatal(err)
	}
	defer resp.Body.Close()
	if len(resp.Cookies()) == 0 {
		x.t.Fatalf("%s cannot sign in: %s", user, resp.Status)
	}
	return resp.Cookies()[0]
}

// openMany asks for a page on many connections, and closes them when all answers have begun. It counts the statuses.
func (x *target) openMany(page string, connections int, cookies []*http.Cookie) map[int]int {
	ctx, closeAll := context.WithTimeout(x.t.Context(), 30*time.Second)
	defer closeAll()
	answers := make(chan int)
	for i := range connections {
		go func() {
			resp, err := x.open(ctx, net.IPv4(127, 0, 0, byte(66+i/2)), page, cookies[i%len(cookies)])
			if err != nil {
				answers <- 0
				return
			}
			defer resp.Body.Close()
			_, _ = io.CopyN(io.Discard, resp.Body, 1)
			answers <- resp.StatusCode
			<-ctx.Done()
		}()
	}
	statuses := map[int]int{}
	for range connections {
		statuses[<-answers]++
	}
	return statuses
}
