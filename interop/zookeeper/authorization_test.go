//go:build interop

package zookeeper

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"klamm/internal/protocol/record"
	"klamm/internal/testkit/testcluster"
)

// The names of topics, groups and transactional ids in requests and rules. The first ones exist.
var (
	existingNames = []string{"a", "ab", "b"}
	randomNames   = append(slices.Clone(existingNames), "ax", "c")
	randomUsers   = []string{"alice", "bob", "carol", "dave"} // dave is a super user
)

// requestsPerRules is the number of requests between two changes of the rules.
const requestsPerRules = 250

// TestBothKindsAuthorizeTheSame sends the same random requests to a broker of each kind with the same random rules. The
// authorization errors, authorized operations and listed names must be equal. KLAMM_AUTHORIZATION_REQUESTS sets the
// number of requests (make authorization sends 100,000), and KLAMM_INTEROP_SEED repeats a run.
func TestBothKindsAuthorizeTheSame(t *testing.T) {
	t.Parallel()
	total, err := strconv.Atoi(os.Getenv("KLAMM_AUTHORIZATION_REQUESTS"))
	if err != nil {
		total = 2 * requestsPerRules
	}
	seed := rand.Uint64()
	if s, err := strconv.ParseUint(os.Getenv("KLAMM_INTEROP_SEED"), 10, 64); err == nil {
		seed = s
	}
	t.Logf("KLAMM_INTEROP_SEED=%d", seed)
	p := startAuthorizerPair(t, seed%2 == 0)
	rng := rand.New(rand.NewPCG(seed, 0))
	for sent := 0; sent < total; sent += requestsPerRules {
		rules := p.changeRules(rng)
		p.compare(rng, min(requestsPerRules, total-sent), rules)
		p.compareFilters(rng, rules)
	}
	t.Logf("%d requests, %d with a refusal; by key: %v; differences: %v", p.sent.Load(), p.refused.Load(), p.byKey, p.differences)
	if p.refused.Load() < p.sent.Load()/10 || p.refused.Load() > p.sent.Load()*9/10 {
		t.Errorf("%d of %d requests were refused: the rules do not test much", p.refused.Load(), p.sent.Load())
	}
}

// authorizerPair is a single broker of each kind.
type authorizerPair struct {
	*testing.T
	clusters [2]*cluster
	clients  [2]string // addresses

	sent, refused atomic.Int64
	mu            sync.Mutex // guards the fields below
	byKey         map[string]int
	differences   map[string]int            // by key
	conns         map[string][2]*kgo.Client // by user and release
}

func startAuthorizerPair(t *testing.T, allowWithoutRules bool) *authorizerPair {
	p := &authorizerPair{T: t}
	for i, k := range []kind{kafka, klamm} {
		c := newCluster(t, k)
		p.clients[i] = c.brokers[0].securedListener()
		c.brokers[0].Set(kafkasTopics + fmt.Sprintf(`super.users=User:ANONYMOUS;User:broker;User:dave
allow.everyone.if.no.acl.found=%v
auto.create.topics.enable=false
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
transaction.state.log.num.partitions=1
`, allowWithoutRules))
		c.brokers[0].Launch()
		p.clusters[i] = c
	}
	for _, c := range p.clusters {
		c.brokers[0].awaitServing()
		c.awaitMembers()
		c.fillForAuthorization()
	}
	return p
}

// fillForAuthorization creates the users, topics, groups and transactional ids.
func (c *cluster) fillForAuthorization() {
	c.Helper()
	for _, user := range randomUsers {
		c.setUser(user)
	}
	for _, name := range existingNames {
		c.createTopic(name, 1, nil)
	}
	for _, name := range existingNames {
		testcluster.Await(c, "the group "+name+" exists", func() (bool, string) {
			var offsets kadm.Offsets
			offsets.AddOffset("a", 0, 0, -1)
			err := c.admin.CommitAllOffsets(c.Context(), name, offsets)
			return err == nil, fmt.Sprint(err)
		})
		testcluster.Await(c, "the transactional id "+name+" exists", func() (bool, string) {
			req := kmsg.NewPtrInitProducerIDRequest()
			req.TransactionalID, req.TransactionTimeoutMillis = &name, 60_000
			resp, err := req.RequestWith(c.Context(), c.client)
			if err == nil {
				err = kerr.ErrorForCode(resp.ErrorCode)
			}
			return err == nil, fmt.Sprint(err)
		})
	}
}

// supported has the operations that rules of a resource type may have. CLUSTER_ACTION is missing: klamm accepts the
// requests of brokers on the inter-broker listener only.
var supported = map[kmsg.ACLResourceType][]kmsg.ACLOperation{
	kmsg.ACLResourceTypeTopic: {kmsg.ACLOperationAll, kmsg.ACLOperationRead, kmsg.ACLOperationWrite, kmsg.ACLOperationCreate, kmsg.ACLOperationDelete,
		kmsg.ACLOperationAlter, kmsg.ACLOperationDescribe, kmsg.ACLOperationDescribeConfigs, kmsg.ACLOperationAlterConfigs},
	kmsg.ACLResourceTypeGroup: {kmsg.ACLOperationAll, kmsg.ACLOperationRead, kmsg.ACLOperationDelete, kmsg.ACLOperationDescribe},
	kmsg.ACLResourceTypeCluster: {kmsg.ACLOperationAll, kmsg.ACLOperationCreate, kmsg.ACLOperationAlter, kmsg.ACLOperationDescribe,
		kmsg.ACLOperationDescribeConfigs, kmsg.ACLOperationAlterConfigs, kmsg.ACLOperationIdempotentWrite},
	kmsg.ACLResourceTypeTransactionalId: {kmsg.ACLOperationAll, kmsg.ACLOperationDescribe, kmsg.ACLOperationWrite},
}

// changeRules replaces the rules of both brokers with the same random ones. It returns them for messages.
func (p *authorizerPair) changeRules(rng *rand.Rand) string {
	p.Helper()
	clear := kmsg.NewPtrDeleteACLsRequest()
	all := kmsg.NewDeleteACLsRequestFilter()
	all.ResourceType, all.ResourcePatternType, all.Operation, all.PermissionType = kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny, kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	clear.Filters = append(clear.Filters, all)
	create := kmsg.NewPtrCreateACLsRequest()
	types := slices.Sorted(maps.Keys(supported))
	var text strings.Builder
	for range 5 + rng.IntN(25) {
		r := kmsg.NewCreateACLsRequestCreation()
		r.ResourceType, r.ResourcePatternType = pick(rng, types), kmsg.ACLResourcePatternTypeLiteral
		r.Operation, r.PermissionType = pick(rng, supported[r.ResourceType]), kmsg.ACLPermissionTypeAllow
		r.ResourceName, r.Principal, r.Host = pick(rng, append(randomNames, "*", "*")), "User:"+pick(rng, append(randomUsers, "*")), pick(rng, []string{"*", "*", "127.0.0.1", "10.0.0.1"})
		if rng.IntN(4) == 0 {
			r.PermissionType = kmsg.ACLPermissionTypeDeny
		}
		if r.ResourceType == kmsg.ACLResourceTypeCluster {
			r.ResourceName = "kafka-cluster"
		} else if r.ResourceName != "*" && rng.IntN(2) == 0 {
			r.ResourcePatternType = kmsg.ACLResourcePatternTypePrefixed
		}
		create.Creations = append(create.Creations, r)
		if r.ResourceType == kmsg.ACLResourceTypeCluster && r.Operation == kmsg.ACLOperationAlter && r.PermissionType == kmsg.ACLPermissionTypeDeny {
			// Beside a rule that allows ALL, CLUSTER_ACTION alone would decide about WriteTxnMarkers; see supported.
			also := r
			also.Operation = kmsg.ACLOperationClusterAction
			create.Creations = append(create.Creations, also)
		}
		fmt.Fprintln(&text, r.PermissionType, r.Principal, r.Host, r.Operation, r.ResourceType, r.ResourcePatternType, r.ResourceName)
	}
	for _, c := range p.clusters {
		cl := c.as(c.brokers[0].Addr, scram.Auth{})
		if resp, err := at[*kmsg.DeleteACLsResponse](c, cl, clear); err != nil || resp.Results[0].ErrorCode != 0 {
			p.Fatal(err, resp)
		}
		resp, err := at[*kmsg.CreateACLsResponse](c, cl, create)
		cl.Close()
		if err != nil || slices.ContainsFunc(resp.Results, func(r kmsg.CreateACLsResponseResult) bool { return r.ErrorCode != 0 }) {
			p.Fatal(err, resp)
		}
	}
	return text.String()
}

func pick[T any](rng *rand.Rand, from []T) T { return from[rng.IntN(len(from))] }

// releases limit the versions of requests. Later ones name topics by ids, which differ between the clusters.
var releases = []*kversion.Versions{kversion.V2_4_0(), kversion.V2_8_0(), kversion.V3_0_0(), kversion.V3_4_0()}

// client returns connections of a user to both brokers.
func (p *authorizerPair) client(user string, release int) [2]*kgo.Client {
	p.mu.Lock()
	defer p.mu.Unlock()
	name := fmt.Sprint(user, release)
	if both, ok := p.conns[name]; ok {
		return both
	}
	versions := releases[release]
	versions.SetMaxKeyVersion(kmsg.Fetch.Int16(), 12)
	var both [2]*kgo.Client
	for i, addr := range p.clients {
		cl, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.SASL(scram.Auth{User: user, Pass: "x"}.AsSha256Mechanism()), kgo.RequestRetries(0), kgo.MaxVersions(versions))
		if err != nil {
			p.Fatal(err)
		}
		p.Cleanup(cl.Close)
		both[i] = cl
	}
	if p.conns == nil {
		p.conns, p.byKey = map[string][2]*kgo.Client{}, map[string]int{}
	}
	p.conns[name] = both
	return both
}

// compare sends random requests to both brokers, with several clients at the same time.
func (p *authorizerPair) compare(rng *rand.Rand, n int, rules string) {
	var all sync.WaitGroup
	const workers = 8
	for w := range workers {
		own := rand.New(rand.NewPCG(rng.Uint64(), uint64(w)))
		all.Go(func() {
			for range (n + workers - 1) / workers {
				user, release := pick(own, randomUsers), own.IntN(len(releases))
				req := randomRequest(own)
				var got [2][]string
				for i, cl := range p.client(user, release) {
					resp, err := at[kmsg.Response](p.clusters[i], cl, req)
					if err != nil {
						if strings.Contains(err.Error(), "too old") || strings.Contains(err.Error(), "unknown") { // to this release
							got[i] = []string{"not served"}
							continue
						}
						p.Errorf("%s does not answer %s: %v\n%+v", p.clusters[i].brokers[0].Program, kmsg.NameForKey(req.Key()), err, req)
						return
					}
					got[i] = decisions(req, resp)
				}
				p.count(req, got[0])
				if d := cmp.Diff(got[0], got[1]); d != "" && p.isNew(req) {
					p.Errorf("%s v%d of %s: %+v\nKafka - and klamm +\n%s\nrules:\n%s", kmsg.NameForKey(req.Key()), req.GetVersion(), user, req, d, rules)
				}
			}
		})
	}
	all.Wait()
}

// isNew counts a difference, and reports whether it is the first one of its key.
func (p *authorizerPair) isNew(req kmsg.Request) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.differences == nil {
		p.differences = map[string]int{}
	}
	p.differences[kmsg.NameForKey(req.Key())]++
	return p.differences[kmsg.NameForKey(req.Key())] == 1
}

func (p *authorizerPair) count(req kmsg.Request, decided []string) {
	p.sent.Add(1)
	if slices.ContainsFunc(decided, func(s string) bool { return strings.Contains(s, "refused") }) {
		p.refused.Add(1)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.byKey[kmsg.NameForKey(req.Key())]++
}

// comparedKeys are the requests of clients that Kafka serves with ZooKeeper, without those for the login.
var comparedKeys = []kmsg.Key{kmsg.Produce, kmsg.Fetch, kmsg.ListOffsets, kmsg.Metadata, kmsg.OffsetCommit, kmsg.OffsetFetch, kmsg.FindCoordinator, kmsg.JoinGroup,
	kmsg.Heartbeat, kmsg.LeaveGroup, kmsg.SyncGroup, kmsg.DescribeGroups, kmsg.ListGroups, kmsg.CreateTopics, kmsg.DeleteTopics, kmsg.DeleteRecords,
	kmsg.InitProducerID, kmsg.OffsetForLeaderEpoch, kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn, kmsg.EndTxn, kmsg.WriteTxnMarkers, kmsg.TxnOffsetCommit,
	kmsg.DescribeACLs, kmsg.CreateACLs, kmsg.DeleteACLs, kmsg.DescribeConfigs, kmsg.AlterConfigs, kmsg.AlterReplicaLogDirs, kmsg.DescribeLogDirs,
	kmsg.CreatePartitions, kmsg.CreateDelegationToken, kmsg.RenewDelegationToken, kmsg.ExpireDelegationToken, kmsg.DescribeDelegationToken, kmsg.DeleteGroups,
	kmsg.ElectLeaders, kmsg.IncrementalAlterConfigs, kmsg.AlterPartitionAssignments, kmsg.ListPartitionReassignments, kmsg.OffsetDelete,
	kmsg.DescribeClientQuotas, kmsg.AlterClientQuotas, kmsg.DescribeUserSCRAMCredentials, kmsg.AlterUserSCRAMCredentials, kmsg.UpdateFeatures,
	kmsg.DescribeCluster, kmsg.DescribeProducers, kmsg.DescribeTransactions, kmsg.ListTransactions}

// randomRequest returns a request that changes nothing that later requests depend on.
func randomRequest(rng *rand.Rand) kmsg.Request {
	req := kmsg.RequestForKey(pick(rng, comparedKeys).Int16())
	names := randomNames
	switch req.(type) {
	case *kmsg.DeleteTopicsRequest, *kmsg.DeleteGroupsRequest, *kmsg.CreateTopicsRequest, *kmsg.AlterReplicaLogDirsRequest, *kmsg.WriteTxnMarkersRequest, *kmsg.AlterPartitionAssignmentsRequest,
		*kmsg.ElectLeadersRequest, *kmsg.DeleteRecordsRequest, *kmsg.OffsetDeleteRequest:
		names = randomNames[len(existingNames):]
	case *kmsg.InitProducerIDRequest, *kmsg.OffsetCommitRequest, *kmsg.TxnOffsetCommitRequest, *kmsg.JoinGroupRequest, *kmsg.SyncGroupRequest:
		names = existingNames // others would be created
	}
	(&filler{rng, names}).fill(reflect.ValueOf(req).Elem())
	switch req := req.(type) {
	case *kmsg.ProduceRequest:
		req.Acks, req.TimeoutMillis = 1, 1000
		for i := range req.Topics {
			for j := range req.Topics[i].Partitions {
				req.Topics[i].Partitions[j].Records = randomBatch(rng)
			}
		}
	case *kmsg.FetchRequest:
		req.ReplicaID, req.SessionID, req.SessionEpoch, req.MaxWaitMillis, req.ForgottenTopics = -1, 0, -1, 0, nil
	case *kmsg.ListOffsetsRequest:
		req.ReplicaID = -1
	case *kmsg.OffsetForLeaderEpochRequest:
		req.ReplicaID = -1
	case *kmsg.MetadataRequest:
		if req.AllowAutoTopicCreation = false; rng.IntN(3) == 0 {
			req.Topics = nil // all
		}
	case *kmsg.FindCoordinatorRequest:
		req.CoordinatorType, req.CoordinatorKeys = int8(rng.IntN(2)), []string{req.CoordinatorKey}
	case *kmsg.OffsetFetchRequest:
		if rng.IntN(3) == 0 {
			req.Topics = nil
		}
	case *kmsg.InitProducerIDRequest:
		if req.ProducerID, req.ProducerEpoch, req.TransactionTimeoutMillis = -1, -1, 60_000; rng.IntN(2) == 0 {
			req.TransactionalID = nil
		}
	case *kmsg.AddPartitionsToTxnRequest:
		req.Transactions = nil
	case *kmsg.WriteTxnMarkersRequest:
		for i := range req.Markers {
			req.Markers[i].ProducerID = int64(i) // Kafka answers only the last marker of a producer
		}
	case *kmsg.CreateACLsRequest:
		for i := range req.Creations { // illegal, so that the rules do not change
			c := &req.Creations[i]
			c.ResourceType, c.ResourcePatternType, c.ResourceName = kmsg.ACLResourceTypeTopic, kmsg.ACLResourcePatternTypeLiteral, ""
			c.Principal, c.Host, c.Operation, c.PermissionType = "User:x", "*", kmsg.ACLOperationRead, kmsg.ACLPermissionTypeAllow
		}
	case *kmsg.DeleteACLsRequest:
		for i := range req.Filters {
			nobody := "User:nobody"
			req.Filters[i].Principal, req.Filters[i].Host = &nobody, nil
			req.Filters[i].ResourceType, req.Filters[i].ResourcePatternType = kmsg.ACLResourceTypeTopic, kmsg.ACLResourcePatternTypeLiteral
			req.Filters[i].Operation, req.Filters[i].PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
		}
	case *kmsg.DescribeACLsRequest:
		req.ResourceName, req.Principal, req.Host = nil, nil, nil
		req.ResourceType, req.ResourcePatternType, req.Operation, req.PermissionType = kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny, kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	case *kmsg.DescribeConfigsRequest:
		for i := range req.Resources {
			req.Resources[i].ResourceType, req.Resources[i].ResourceName = randomResource(rng)
			req.Resources[i].ConfigNames = nil
		}
	case *kmsg.AlterConfigsRequest:
		req.Resources = req.Resources[:1] // Kafka does not answer if a resource is there twice
		for i := range req.Resources {
			req.Resources[i].ResourceType, req.Resources[i].ResourceName = randomResource(rng)
			req.Resources[i].Configs = nil
		}
	case *kmsg.IncrementalAlterConfigsRequest:
		req.Resources = req.Resources[:1]
		for i := range req.Resources {
			req.Resources[i].ResourceType, req.Resources[i].ResourceName = randomResource(rng)
			req.Resources[i].Configs = nil
		}
	case *kmsg.CreateDelegationTokenRequest:
		owner, kind := "alice", "User"
		req.OwnerPrincipalType, req.OwnerPrincipalName, req.Renewers, req.MaxLifetimeMillis = &kind, &owner, nil, 1000
	case *kmsg.DescribeDelegationTokenRequest:
		req.Owners = nil
	case *kmsg.AlterUserSCRAMCredentialsRequest:
		req.Upsertions = nil
		for i := range req.Deletions {
			req.Deletions[i].Name, req.Deletions[i].Mechanism = "nobody", 1
		}
	case *kmsg.UpdateFeaturesRequest:
		req.FeatureUpdates = req.FeatureUpdates[:1]
		req.FeatureUpdates[0] = kmsg.NewUpdateFeaturesRequestFeatureUpdate()
		req.FeatureUpdates[0].Feature, req.FeatureUpdates[0].MaxVersionLevel, req.TimeoutMillis = "unknown", 1, 1000
	case *kmsg.DescribeClientQuotasRequest:
		req.Components = nil
	case *kmsg.AlterClientQuotasRequest:
		entry, user := kmsg.NewAlterClientQuotasRequestEntry(), "x"
		entry.Entity = []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: &user}}
		req.Entries = []kmsg.AlterClientQuotasRequestEntry{entry}
	}
	return req
}

func randomResource(rng *rand.Rand) (kmsg.ConfigResourceType, string) {
	if rng.IntN(3) == 0 {
		return kmsg.ConfigResourceTypeBroker, "0"
	}
	return kmsg.ConfigResourceTypeTopic, pick(rng, randomNames)
}

func randomBatch(rng *rand.Rand) []byte {
	o := record.BuilderOptions{}
	if kind := rng.IntN(3); kind > 0 {
		o.Idempotent, o.Transactional, o.ProducerID = true, kind > 1, 1<<40
	}
	b := record.NewBuilder(o)
	b.Append(time.Now().UnixMilli(), nil, []byte("v"))
	raw, err := b.Build()
	if err != nil {
		panic(err)
	}
	return raw
}

// filler fills requests with ordinary values and random names.
type filler struct {
	rng   *rand.Rand
	names []string
}

func (f *filler) fill(v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		if d, ok := v.Addr().Interface().(interface{ Default() }); ok {
			d.Default()
		}
		for i := range v.NumField() {
			switch name := v.Type().Field(i).Name; {
			case name == "Version" || name == "UnknownTags" || name == "TopicID" || name == "InstanceID" || name == "Rack":
			case name == "ValidateOnly":
				v.Field(i).SetBool(true)
			case name == "MemberID":
				v.Field(i).Set(reflect.Zero(v.Field(i).Type()))
			case strings.HasSuffix(name, "Millis"):
				v.Field(i).SetInt(6000)
			case name == "ReplicationFactor" || name == "NumPartitions":
				v.Field(i).SetInt(1)
			case name == "Count":
				v.Field(i).SetInt(2)
			case name == "ReplicaAssignment" || name == "Assignment" || name == "Configs":
			case name == "StateFilters" || name == "StatesFilter" || name == "TypesFilter" || name == "ProducerIDFilters" || name == "DurationFilterMillis":
			default:
				f.fill(v.Field(i))
			}
		}
	case reflect.Slice:
		switch elem := v.Type().Elem(); {
		case elem.Kind() == reflect.Uint8:
			v.SetBytes([]byte("x"))
		default:
			n := 1 + f.rng.IntN(3)
			if elem.Kind() == reflect.Int32 {
				n = 1
			}
			v.Set(reflect.MakeSlice(v.Type(), n, n))
			for i := range n {
				f.fill(v.Index(i))
			}
		}
	case reflect.Pointer:
		if v.Type().Elem().Kind() == reflect.String {
			name := pick(f.rng, f.names)
			v.Set(reflect.ValueOf(&name))
		}
	case reflect.String:
		v.SetString(pick(f.rng, f.names))
	case reflect.Bool:
		v.SetBool(f.rng.IntN(2) == 0)
	}
}

// refusals are the errors of refused requests.
var refusals = []int16{kerr.TopicAuthorizationFailed.Code, kerr.GroupAuthorizationFailed.Code, kerr.ClusterAuthorizationFailed.Code,
	kerr.TransactionalIDAuthorizationFailed.Code, kerr.DelegationTokenAuthorizationFailed.Code}

// decisions returns the parts of a response that depend on the client's permissions, sorted, without repetitions.
func decisions(req kmsg.Request, resp kmsg.Response) []string {
	d := &decided{found: []string{}}
	switch req.(type) {
	case *kmsg.MetadataRequest, *kmsg.ListGroupsRequest, *kmsg.ListTransactionsRequest:
		d.lists = true
	case *kmsg.AlterPartitionAssignmentsRequest, *kmsg.DescribeUserSCRAMCredentialsRequest:
		d.onlyTop = true // Kafka repeats the refusal in each entry
	}
	d.walk(reflect.ValueOf(resp).Elem(), "", 0)
	slices.Sort(d.found)
	return slices.Compact(d.found)
}

type decided struct {
	found          []string
	lists, onlyTop bool
}

func (d *decided) walk(v reflect.Value, where string, depth int) {
	switch v.Kind() {
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Struct && !d.onlyTop {
			for i := range v.Len() {
				d.walk(v.Index(i), where, depth+1)
			}
		}
	case reflect.Struct:
		for i := range v.NumField() {
			f := v.Field(i)
			switch name := v.Type().Field(i).Name; name {
			case "Topic", "Group", "TransactionalID", "ResourceName", "Name", "Key":
				if f.Kind() == reflect.Pointer && !f.IsNil() {
					f = f.Elem()
				}
				where += fmt.Sprintf("/%v", f)
			}
		}
		refused := false
		for i := range v.NumField() {
			switch name := v.Type().Field(i).Name; {
			case name == "ErrorCode" && slices.Contains(refusals, int16(v.Field(i).Int())):
				refused = true
				d.found = append(d.found, fmt.Sprintf("%s refused: %v", where, kerr.ErrorForCode(int16(v.Field(i).Int()))))
			case strings.HasSuffix(name, "AuthorizedOperations"):
				d.found = append(d.found, fmt.Sprintf("%s allows %b", where, v.Field(i).Int()))
			default:
				d.walk(v.Field(i), where, depth)
			}
		}
		if d.lists && depth > 0 && !refused {
			d.found = append(d.found, where+" is shown")
		}
	}
}
