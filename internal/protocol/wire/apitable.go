package wire

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
)

const (
	keyProduce            = 0
	keyInitProducerID     = 22
	keyEndTxn             = 26
	keyTxnOffsetCommit    = 28
	keyFetch              = 1
	keyStopReplica        = 5
	keyControlledShutdown = 7
	keyAPIVersions        = 18

	apiVersionsMax = 4 // without APITable.Identify
)

// Scope determines the listeners on which an API is available.
type Scope uint8

// The scopes. The APIs between brokers (such as keys 4 to 7) are not available to clients if brokers have a listener of
// their own (CVE-2018-1288).
const (
	AllListeners    Scope = iota
	InterBrokerOnly       // only on listeners marked InterBroker
	// RefusedToClients is InterBrokerOnly, except that other listeners do not close the connection. They pass the
	// request on within the limits of clients, and the handler must refuse it.
	RefusedToClients
)

// API is an entry of the table: the broker supports versions Min to Max of a key.
type API struct {
	Key, Min, Max int16
	Scope         Scope
}

// Features are the feature levels in ApiVersions v3+ (KIP-584).
type Features struct {
	Supported        []kmsg.ApiVersionsResponseSupportedFeature
	FinalizedEpoch   int64 // -1 if unknown
	Finalized        []kmsg.ApiVersionsResponseFinalizedFeature
	ZkMigrationReady bool
	// OffersWithheld adds the versions that Withhold has excluded.
	OffersWithheld bool
	// Offers adds the keys that OfferWith has excluded.
	Offers Offers
}

// Offers is a set of things that a broker does not offer in every cluster.
type Offers uint8

// The kinds of groups that Kafka 4 has added, and client metrics, which are offered while a subscription exists.
const (
	ConsumerGroups Offers = 1 << iota // KIP-848
	ShareGroups                       // KIP-932
	StreamsGroups                     // KIP-1071
	ClientMetrics                     // KIP-714
)

// Has reports whether o has all of some.
func (o Offers) Has(some Offers) bool { return o&some == some }

// APITable is the only list of supported requests. ApiVersions responses and the admission of requests both use it, so
// the broker never advertises an API that does not work. It is filled before the server starts, and only read
// afterwards.
type APITable struct {
	served [KeyCount]bool
	apis   [KeyCount]API
	// offered holds the highest versions in ApiVersions responses.
	offered [KeyCount]int16
	needs   [KeyCount]Offers
	own     bool // klamm's own requests are supported
	sealed  atomic.Bool

	clusterID string // see Identify
	brokerID  cluster.BrokerID
}

// NewAPITable returns a table with ApiVersions, SaslHandshake and SaslAuthenticate, which the server itself handles.
func NewAPITable() *APITable {
	t := &APITable{}
	t.Serve(keyAPIVersions, 0, apiVersionsMax, AllListeners)
	t.Serve(keySASLHandshake, 0, 1, AllListeners)
	t.Serve(keySASLAuthenticate, 0, 2, AllListeners)
	return t
}

// Serve adds a key. It panics if the key exists already, if the codec does not support the versions, or if the server
// has started. These are programming errors.
func (t *APITable) Serve(key, minVersion, maxVersion int16, scope Scope) {
	req := kmsg.RequestForKey(key)
	switch {
	case t.sealed.Load():
		panic(fmt.Sprintf("wire: api key %d added to a table that is in use", key))
	case req == nil:
		panic(fmt.Sprintf("wire: api key %d is unknown", key))
	case t.served[key]:
		panic(fmt.Sprintf("wire: api key %d added twice", key))
	case minVersion < 0 || minVersion > maxVersion || maxVersion > req.MaxVersion():
		panic(fmt.Sprintf("wire: api key %d cannot be served at versions %d to %d", key, minVersion, maxVersion))
	}
	t.served[key] = true
	t.apis[key] = API{Key: key, Min: minVersion, Max: maxVersion, Scope: scope}
	t.offered[key] = maxVersion
}

// Identify adds version 5 of ApiVersions, in which a client names the cluster and the broker that it expects at an
// address (KIP-1242).
func (t *APITable) Identify(clusterID string, broker cluster.BrokerID) {
	t.clusterID, t.brokerID = clusterID, broker
	t.apis[keyAPIVersions].Max, t.offered[keyAPIVersions] = 5, 5
}

// checkIdentity returns the error for a client that expects another broker, or None.
func (t *APITable) checkIdentity(req *kmsg.ApiVersionsRequest) cluster.ErrorCode {
	switch {
	case req.ClusterID == nil:
		// Kafka refuses a node id without a cluster id, but that is what a program sends that leaves both fields zero.
		return cluster.None
	case req.NodeID == -1:
		return cluster.InvalidRequest
	case *req.ClusterID != t.clusterID, cluster.BrokerID(req.NodeID) != t.brokerID:
		return cluster.RebootstrapRequired
	}
	return cluster.None
}

// Withhold excludes the versions of a key above the given one from ApiVersions responses, unless the present features
// include them. The server still accepts them, because a client may have learned of them before.
func (t *APITable) Withhold(key, above int16) { t.offered[key] = above }

// OfferWith excludes a key from ApiVersions responses, unless the present features have the given offers.
func (t *APITable) OfferWith(key int16, needs Offers) { t.needs[key] = needs }

// Offered lists the versions in ApiVersions responses, by key.
func (t *APITable) Offered(interBroker bool, features Features) []API {
	apis := t.APIs(interBroker)
	if features.OffersWithheld {
		apis = t.all(interBroker)
	}
	return slices.DeleteFunc(apis, func(a API) bool { return !features.Offers.Has(t.needs[a.Key]) })
}

// Range returns the supported versions of a key, on inter-broker listeners or on the others.
func (t *APITable) Range(key int16, interBroker bool) (minVersion, maxVersion int16, ok bool) {
	if key < 0 || key > kmsg.MaxKey || !t.served[key] || t.apis[key].Scope == InterBrokerOnly && !interBroker {
		return 0, 0, false
	}
	return t.apis[key].Min, t.apis[key].Max, true
}

// isBetweenBrokers reports whether a key is one of the brokers' own, and has arrived on a listener that serves those.
func (t *APITable) isBetweenBrokers(key int16, interBroker bool) bool {
	return interBroker && t.apis[key].Scope != AllListeners
}

// APIs lists the supported versions that are not withheld, by key.
func (t *APITable) APIs(interBroker bool) []API {
	out := t.all(interBroker)
	for i := range out {
		out[i].Max = t.offered[out[i].Key]
	}
	return out
}

// all lists the supported versions, by key.
func (t *APITable) all(interBroker bool) []API {
	var out []API
	for key := range t.apis {
		if t.served[key] && (interBroker || t.apis[key].Scope == AllListeners) {
			out = append(out, t.apis[key])
		}
	}
	return out
}

// apiVersions returns the response to an ApiVersions request of a supported version (Kafka: ApiVersionsResponse.java).
func (t *APITable) apiVersions(req *kmsg.ApiVersionsRequest, interBroker bool, features Features) *kmsg.ApiVersionsResponse {
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.Version = req.Version
	if req.Version >= 3 && (!validSoftware(req.ClientSoftwareName) || !validSoftware(req.ClientSoftwareVersion)) {
		resp.ErrorCode = int16(cluster.InvalidRequest)
		return resp
	}
	if code := t.checkIdentity(req); code != cluster.None {
		resp.ErrorCode = int16(code)
		return resp
	}
	for _, a := range t.Offered(interBroker, features) {
		resp.ApiKeys = append(resp.ApiKeys, apiVersionsKey(a))
	}
	if req.Version < 3 {
		return resp
	}
	if t.own && req.ClientSoftwareName == OwnSoftware {
		resp.ApiKeys = append(resp.ApiKeys, apiVersionsKey(API{Key: OwnAPIKey}))
	}
	for _, f := range features.Supported {
		// Clients before v4 fail on a feature that starts at level 0, so the response omits such features
		// (KAFKA-17011).
		if req.Version >= 4 || f.MinVersion > 0 {
			resp.SupportedFeatures = append(resp.SupportedFeatures, f)
		}
	}
	resp.FinalizedFeaturesEpoch = features.FinalizedEpoch
	resp.FinalizedFeatures = features.Finalized
	resp.ZkMigrationReady = features.ZkMigrationReady
	return resp
}

// apiVersionsUnsupported returns the response to an ApiVersions request of an unsupported version. It has version 0 and
// contains the supported range, so that any client can retry (KIP-511).
func (t *APITable) apiVersionsUnsupported() *kmsg.ApiVersionsResponse {
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.ErrorCode = int16(cluster.UnsupportedVersion)
	resp.ApiKeys = append(resp.ApiKeys, apiVersionsKey(t.apis[keyAPIVersions]))
	return resp
}

func apiVersionsKey(a API) kmsg.ApiVersionsResponseApiKey {
	k := kmsg.NewApiVersionsResponseApiKey()
	k.ApiKey, k.MinVersion, k.MaxVersion = a.Key, a.Min, a.Max
	return k
}

// validSoftware reports whether a client's software name or version is valid: letters and digits, with dots and dashes
// between them (Kafka: ApiVersionsRequest.SOFTWARE_NAME_VERSION_PATTERN).
func validSoftware(s string) bool {
	for i := range len(s) {
		c := s[i]
		alnum := c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9'
		inner := i > 0 && i < len(s)-1
		if !alnum && !(inner && (c == '-' || c == '.')) {
			return false
		}
	}
	return s != ""
}

// kafkaSpelling replaces the initialisms in kmsg's names with Kafka's spelling.
var kafkaSpelling = strings.NewReplacer("AlterPartitionAssignments", "AlterPartitionReassignments", "ISR", "Isr", "IDs", "Ids", "ID", "Id", "SASL", "Sasl", "ACLs", "Acls", "SCRAM", "Scram")

// APIName returns Kafka's name of an API, as in its metrics and logs, or the key's number.
func APIName(key int16) string {
	if tableKey(key) == KeyOwn {
		return "Klamm"
	}
	if key < 0 || key > kmsg.MaxKey {
		return strconv.Itoa(int(key))
	}
	return kafkaSpelling.Replace(kmsg.NameForKey(key))
}
