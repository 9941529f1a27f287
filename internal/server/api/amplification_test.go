package api

import (
	"fmt"
	"path"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/security/acl"
)

// An answer with the settings of every new topic is a hundred times as large as the request.
func TestTheSettingsOfNewTopicsNeedMemory(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		b.setMemory(4 << 20)
		var names []kmsg.CreateTopicsRequestTopic
		for i := range 3000 {
			names = append(names, newTopic(fmt.Sprintf("topic-%d", i), 1, 1))
		}
		req := createRequest(1000, names...)
		req.ValidateOnly = true
		got := b.do(7, req).(*kmsg.CreateTopicsResponse).Topics
		settings := 0
		for _, topic := range got {
			if settings += len(topic.Configs); topic.ErrorCode != 0 || len(topic.Configs) == 0 && topic.ConfigErrorCode != int16(cluster.PolicyViolation) {
				t.Fatalf("%+v", topic)
			}
		}
		if n := settings * createdConfigBytes; len(got[0].Configs) == 0 || n > 4<<20 {
			t.Errorf("the answer has %d settings of about %d bytes", settings, n)
		}
	})
}

// A batch of 200 bytes can have 1,000 records to refuse, and a request thousands of such batches.
func TestFewRefusedRecordsOfARequestAreDescribed(t *testing.T) {
	inBubble(t, map[string]string{"log.message.timestamp.after.max.ms": "1000"}, func(b *testBroker) {
		b.lead("t", 1)
		late := record.NewBuilder(record.BuilderOptions{Compression: record.Compression{Codec: record.Gzip}})
		for range 600 {
			late.Append(1<<60, nil, nil)
		}
		records, err := late.Build()
		if err != nil {
			t.Fatal(err)
		}
		req := produceRequest("t", 1, records)
		req.Topics[0].Partitions = slices.Repeat(req.Topics[0].Partitions, 100)
		described := 0
		for _, p := range b.do(9, req).(*kmsg.ProduceResponse).Topics[0].Partitions {
			described += len(p.ErrorRecords)
			if p.ErrorCode != int16(cluster.InvalidTimestamp) {
				t.Fatalf("%+v", p)
			}
		}
		if described != 600 {
			t.Errorf("%d records are described, want those of the first batch", described)
		}
	})
}

func TestAMemberHasFewProtocols(t *testing.T) {
	inGroupBubble(t, func(b *testBroker) {
		join := joinRequest("g", "", nil)
		join.Protocols = slices.Repeat(join.Protocols, protocolsMax+1)
		b.wantCode("join", b.do(2, join).(*kmsg.JoinGroupResponse).ErrorCode, cluster.InconsistentGroupProtocol)
		join.Protocols = join.Protocols[1:]
		b.wantCode("join", b.do(2, join).(*kmsg.JoinGroupResponse).ErrorCode, cluster.None)
	})
}

// A request without the right to create topics must not make the store work.
func TestRefusedTopicsAreNotRead(t *testing.T) {
	inBubble(t, map[string]string{"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer"}, func(b *testBroker) {
		synctest.Wait() // the authorizer reads its rules
		b.calls.Store(0)
		names := []string{"a.b", "c"}
		for _, name := range names {
			create := b.do(7, createRequest(1000, newTopic(name, 1, 1))).(*kmsg.CreateTopicsResponse)
			b.wantCode("create", create.Topics[0].ErrorCode, cluster.TopicAuthorizationFailed)
		}
		grow := kmsg.NewPtrCreatePartitionsRequest()
		grow.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: "a.b", Count: 3}}
		b.wantCode("grow", b.do(3, grow).(*kmsg.CreatePartitionsResponse).Topics[0].ErrorCode, cluster.TopicAuthorizationFailed)
		remove := kmsg.NewPtrDeleteTopicsRequest()
		remove.TopicNames = names
		b.wantCode("delete", b.do(5, remove).(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode, cluster.TopicAuthorizationFailed)
		if n := b.calls.Load(); n != 0 {
			t.Errorf("%d store calls", n)
		}
	})
}

// Requests of a few bytes ask for all rules or all replicas. Their answers were built before they were counted.
func TestListsOfAllRulesAndReplicasWaitForMemory(t *testing.T) {
	rules := &kmsg.DescribeACLsRequest{ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny}
	for _, req := range []kmsg.Request{rules, &kmsg.DescribeLogDirsRequest{}} {
		inBubble(t, map[string]string{"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:ANONYMOUS"}, func(b *testBroker) {
			b.topic("t", slices.Repeat([][]cluster.BrokerID{{0}}, 3000)...)
			for i := range 30 {
				b.grant(acl.Read, acl.Group, fmt.Sprintf("%010000d", i))
			}
			b.setMemory(8 << 20)
			giveBack := b.useUpMemory(200 << 10)
			answered := make(chan kmsg.Response, 1)
			go func() { answered <- b.do(1, req) }()
			if synctest.Wait(); len(answered) > 0 {
				t.Errorf("%T was answered without memory", req)
			}
			giveBack()
			<-answered
		})
	}
}

// A set that begins with a plain message becomes a plain batch, even if the rest of it is compressed to a thousandth.
func TestMessageSetsThatGrowNeedMemory(t *testing.T) {
	growing := func(size int) []byte { return append(oldMessage(0, 0, nil, nil), gzippedSet(t, size)...) }
	inBubble(t, nil, func(b *testBroker) {
		const size, memory = 500 << 10, 6 << 20
		b.lead("t", 1)
		b.setMemory(memory)
		b.wantCode("a set above max.message.bytes", b.produce(0, "t", 1, growing(memory/3)).ErrorCode, cluster.MessageTooLarge)
		req := produceRequest("t", 1, growing(size))
		req.Topics[0].Partitions = slices.Repeat(req.Topics[0].Partitions, 20)
		kept := 0
		for _, p := range b.do(0, req).(*kmsg.ProduceResponse).Topics[0].Partitions {
			if p.ErrorCode == 0 {
				kept += size
			} else {
				b.wantCode("a set without memory", p.ErrorCode, cluster.RequestTimedOut)
			}
		}
		if kept == 0 || kept > memory {
			t.Errorf("the request kept %d bytes of batches, and all clients may use %d", kept, memory)
		}
	})
}

// Small requests ask for the state that other requests have left. Many connections can send them at the same time.
func TestAnswersWithTheStateOfGroupsNeedMemory(t *testing.T) {
	inGroupBubble(t, func(b *testBroker) {
		const size = 300 << 10
		var names []string
		for i := range 10 {
			names = append(names, fmt.Sprintf("%030000d", i))
			b.join(5, names[i], nil)
			b.join(5, fmt.Sprint(i), &names[i])
		}
		leader := b.join(3, "g", nil)
		join := joinRequest("g", "", nil)
		join.Protocols[0].Metadata = make([]byte, size)
		other := b.dial("b0:9092", "other")
		b.closers = append(b.closers, other)
		join.SetVersion(3)
		go func() { _, _ = other.Request(b.ctx, join) }() // the leader's answer shows that it has joined
		synctest.Wait()

		// refused sends a request while the client may not use the memory for its answer, and again afterwards.
		refused := func(version int16, req kmsg.Request, code func(kmsg.Response) int16) kmsg.Response {
			t.Helper()
			giveBack := b.useUpMemory(size / 2)
			b.wantCode(fmt.Sprintf("%T without memory", req), code(b.do(version, req)), cluster.CoordinatorNotAvailable)
			giveBack()
			resp := b.do(version, req)
			b.wantCode(fmt.Sprintf("%T", req), code(resp), cluster.None)
			return resp
		}
		leader = refused(3, joinRequest("g", leader.MemberID, nil), func(r kmsg.Response) int16 { return r.(*kmsg.JoinGroupResponse).ErrorCode }).(*kmsg.JoinGroupResponse)
		same(t, 2, len(leader.Members))
		sync := &kmsg.SyncGroupRequest{Group: "g", MemberID: leader.MemberID, Generation: leader.Generation,
			GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: leader.MemberID, MemberAssignment: make([]byte, size)}}}
		b.do(3, sync)
		sync.GroupAssignment = nil
		refused(3, sync, func(r kmsg.Response) int16 { return r.(*kmsg.SyncGroupResponse).ErrorCode })
		refused(3, &kmsg.ListGroupsRequest{}, func(r kmsg.Response) int16 { return r.(*kmsg.ListGroupsResponse).ErrorCode })
		describe := &kmsg.DescribeGroupsRequest{Groups: strings.Split("0123456789", "")}
		refused(4, describe, func(r kmsg.Response) int16 { return r.(*kmsg.DescribeGroupsResponse).Groups[9].ErrorCode })
	})
}

func TestAListOfLongTransactionalIDsNeedsMemory(t *testing.T) {
	inCoordinatorBubble(t, func(b *testBroker) {
		for i := range 10 {
			init := kmsg.NewPtrInitProducerIDRequest()
			init.TransactionalID, init.TransactionTimeoutMillis = pointer(fmt.Sprintf("%030000d", i)), 1000
			b.wantCode("init", b.do(1, init).(*kmsg.InitProducerIDResponse).ErrorCode, cluster.None)
		}
		defer b.useUpMemory(100 << 10)()
		b.wantCode("list", b.do(0, &kmsg.ListTransactionsRequest{}).(*kmsg.ListTransactionsResponse).ErrorCode, cluster.CoordinatorNotAvailable)
	})
}

// Every client that has logged in may have megabytes of tokens, and list them with a few bytes.
func TestTheListOfTokensWaitsForMemory(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		b.h.d.Tokens = b.loadTokens()
		for range 30 {
			_, err := b.h.d.Tokens.Create(b.ctx, "User:a", "User:a", []string{fmt.Sprintf("User:%09000d", 1)}, 0)
			b.must(err)
		}
		client := b.listenFor("a")()
		defer client.Close()

		giveBack := b.useUpMemory(200 << 10)
		answered := make(chan kmsg.Response, 1)
		go func() { answered <- b.doOn(client, 2, &kmsg.DescribeDelegationTokenRequest{}) }()
		if synctest.Wait(); len(answered) > 0 {
			t.Error("the tokens were listed without memory")
		}
		giveBack()
		same(t, 30, len((<-answered).(*kmsg.DescribeDelegationTokenResponse).TokenDetails))
	})
}

// The nodes of a name take much more memory than a request is charged for it. So they must not all be kept at once.
func TestNamesThatDoNotExistTakeLittleMemoryInTheStore(t *testing.T) {
	const names, perName = 10_000, 400 // as much as package wire charges
	var remove kmsg.DeleteTopicsRequest
	var grow kmsg.CreatePartitionsRequest
	var describe kmsg.DescribeConfigsRequest
	var alter kmsg.IncrementalAlterConfigsRequest
	var users kmsg.DescribeUserSCRAMCredentialsRequest
	for i := range names {
		name := fmt.Sprint("t", i)
		remove.TopicNames = append(remove.TopicNames, name)
		grow.Topics = append(grow.Topics, kmsg.CreatePartitionsRequestTopic{Topic: name, Count: 2})
		describe.Resources = append(describe.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name})
		alter.Resources = append(alter.Resources, kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name})
		users.Users = append(users.Users, kmsg.DescribeUserSCRAMCredentialsRequestUser{Name: name})
	}
	liveHeap := func() int {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	for _, req := range []kmsg.Request{&remove, &grow, &describe, &alter, &users} {
		t.Run(kmsg.NameForKey(req.Key()), func(t *testing.T) {
			inBubble(t, nil, func(b *testBroker) {
				if req == &remove { // it only reads the nodes of topics that exist
					b.topic(fmt.Sprint("t", names-1), []cluster.BrokerID{0})
				}
				before, atLastName := liveHeap(), 0
				b.store.SetHook(func(c memstore.Call) memstore.Fault {
					if slices.ContainsFunc(c.Paths, func(p string) bool { return path.Base(p) == fmt.Sprint("t", names-1) }) {
						atLastName = liveHeap()
					}
					return memstore.Fault{}
				})
				b.do(0, req)
				if each := (atLastName - before) / names; atLastName == 0 || each > perName {
					t.Errorf("each name takes %d bytes while the last one is read", each)
				}
			})
		})
	}
}

func TestListsOfAllGroupsTakeTurns(t *testing.T) {
	inGroupBubble(t, func(b *testBroker) {
		for range surveysMax {
			b.h.surveys.Take(b.ctx, "other")
		}
		answered := make(chan kmsg.Response, 1)
		go func() { answered <- b.do(3, &kmsg.ListGroupsRequest{}) }()
		if synctest.Wait(); len(answered) > 0 {
			t.Error("the groups were listed without a turn")
		}
		b.h.surveys.Give()
		<-answered
		b.do(3, &kmsg.ListGroupsRequest{}) // needs the turn of the first
	})
}
