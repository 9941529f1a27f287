package convert

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"klamm/internal/base/quota"
	"klamm/internal/compat/kraft"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/security/acl"
	"klamm/internal/security/scram"
)

// tree has the data of nodes by path.
type tree map[string][]byte

// put adds a node, and its missing parents.
func (t tree) put(path string, data []byte) {
	t[path] = data
	for parent := coord.ParentPath(path); parent != "/"; parent = coord.ParentPath(parent) {
		if _, exists := t[parent]; exists {
			return
		}
		t[parent] = nil
	}
}

// generatedIDsMax limits the broker ids that count as generated. Each costs a write of /brokers/seqid.
const generatedIDsMax = 10_000

// Tree returns the state as the nodes of a metadata store, sorted by path. encode returns the stored form of a
// password. Brokers without an id get one above reservedID.
func (p *Plan) Tree(encode func(password string) (string, error), reservedID cluster.BrokerID) ([]coord.Node, error) {
	t, generated := tree{}, int32(0)
	t.put(coord.ClusterIDPath, coord.EncodeClusterID(p.ClusterID))
	t.put(coord.ControllerEpochPath, coord.EncodeControllerEpoch(cluster.ControllerEpoch(p.Epoch)))
	t.put(coord.BrokerSequencePath, nil)
	if next := p.Image.NextProducerID; next > 0 {
		t.put(coord.ProducerIDBlockPath, coord.EncodeProducerIDBlock(coord.ProducerIDBlock{Broker: cluster.NoBroker, First: max(0, next-1000), Last: next - 1}))
	}
	for name, topic := range p.Image.Topics {
		assigned := coord.Topic{ID: topic.ID, Partitions: map[int32]cluster.ReplicaAssignment{}}
		for n, s := range topic.Partitions {
			tp := cluster.TopicPartition{Topic: name, Partition: n}
			assigned.Partitions[n] = cluster.ReplicaAssignment{Replicas: s.Replicas}
			t.put(coord.PartitionStatePath(tp), coord.EncodePartitionState(cluster.LeaderAndISR{Leader: s.Leader, LeaderEpoch: s.LeaderEpoch, ISR: s.ISR,
				Recovery: s.Recovery, ControllerEpoch: cluster.ControllerEpoch(p.Epoch), Restored: p.undecided[tp]}))
			for _, id := range s.Replicas {
				if id-reservedID <= generatedIDsMax {
					generated = max(generated, int32(id-reservedID))
				}
			}
		}
		t.put(coord.TopicPath(name), coord.EncodeTopic(assigned))
	}
	for id, k := range p.Image.Tokens {
		t.put(coord.DelegationTokenPath(id), coord.EncodeDelegationToken(coord.DelegationToken{TokenID: id, Owner: k.Owner, Requester: k.Requester,
			Renewers: k.Renewers, IssueTimestampMs: k.IssuedMs, MaxTimestampMs: k.MaxMs, ExpiryTimestampMs: k.ExpiryMs}))
	}
	t.putRules(p.Image)
	if err := t.putSettings(p.Image, encode); err != nil {
		return nil, err
	}
	nodes := make([]coord.Node, 0, len(t))
	for _, path := range slices.Sorted(maps.Keys(t)) {
		n := coord.Node{Path: path, Data: t[path]}
		if path == coord.BrokerSequencePath {
			n.Stat.Version = generated
		}
		nodes = append(nodes, n)
	}
	return nodes, nil
}

func (t tree) putRules(im *kraft.Image) {
	rules := map[acl.Pattern][]coord.ACLEntry{}
	for _, rule := range im.ACLs {
		b := binding(rule)
		rules[b.Pattern] = append(rules[b.Pattern], coord.ACLEntry{Principal: b.Principal, PermissionType: b.Permission.String(), Host: b.Host, Operation: b.Operation.String()})
	}
	for on, entries := range rules {
		slices.SortFunc(entries, func(a, b coord.ACLEntry) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
		t.put(coord.ACLResourcePath(on.Kind.String(), on.Type.String(), on.Name), coord.EncodeACLs(entries))
		if coord.IsEscapedACLName(on.Name) { // a release that would ignore these ACLs must refuse the store
			t.put(coord.ClusterVersionPath, coord.EncodeClusterVersion(coord.ClusterVersion{Version: coord.MinVersion,
				Release: coord.ReleaseOf(coord.MinVersion), CreatedWith: coord.KlammVersion}))
		}
	}
}

func (t tree) putSettings(im *kraft.Image, encode func(string) (string, error)) (err error) {
	settings := map[string]map[string]string{} // by path
	for name := range im.Topics {
		settings[coord.ConfigEntityPath(coord.TopicConfigs, name)] = map[string]string{}
	}
	for owner, values := range im.Configs {
		for key, value := range values {
			if isPassword(owner, key) {
				if value, err = encode(value); err != nil {
					return fmt.Errorf("encode %s of %s: %w", key, describe(owner), err)
				}
			}
			kraft.Set(settings, settingsPath(owner), key, value)
		}
	}
	for e, values := range im.Quotas {
		for key, v := range values {
			kraft.Set(settings, quotaPath(e), key, quotaText(key, v))
		}
	}
	for login, c := range im.Credentials {
		m, _ := scram.ByCode(login.Mechanism) // the others were left out
		kraft.Set(settings, coord.ConfigEntityPath(coord.UserConfigs, coord.SanitizeName(login.User)), m.Name, scram.Credential(c).String())
	}
	for path, values := range settings {
		t.put(path, coord.EncodeConfig(values))
	}
	return nil
}

func settingsPath(r kraft.Resource) string {
	switch {
	case r.Type == kraft.TopicResource:
		return coord.ConfigEntityPath(coord.TopicConfigs, r.Name)
	case r.Type == kraft.MetricsResource:
		return coord.ConfigEntityPath(coord.SubscriptionConfigs, coord.NameElement(r.Name))
	case r.Type == kraft.GroupResource:
		return coord.ConfigEntityPath(coord.GroupConfigs, coord.NameElement(r.Name))
	case r.Name == "":
		return coord.ConfigEntityPath(coord.BrokerConfigs, coord.DefaultEntity)
	}
	return coord.ConfigEntityPath(coord.BrokerConfigs, r.Name)
}

// isElement reports whether a name without a slash can be that of a node.
func isElement(name string) bool { return name != "" && name != "." && name != ".." }

func coordName(n kraft.QuotaName) string {
	if n.Is == kraft.Default {
		return coord.DefaultEntity
	}
	return coord.SanitizeName(n.Name)
}

// quotaPath returns the path of an entity's node, or "" if it cannot have one.
func quotaPath(e kraft.QuotaEntity) (path string) {
	kinds := []string{coord.UserConfigs, coord.ClientConfigs, coord.IPConfigs}
	for i, part := range []kraft.QuotaName{e.User, e.Client, e.IP} {
		switch {
		case part.Is == kraft.Absent:
		case !isElement(coordName(part)):
			return ""
		default:
			path += "/" + kinds[i] + "/" + coordName(part)
		}
	}
	if path == "" {
		return ""
	}
	return coord.ConfigPath + path
}

// quotaText returns the stored form of a quota. Rates of bytes and connections are whole numbers.
func quotaText(key string, v float64) string {
	switch {
	case key != quota.Produce.Key() && key != quota.Fetch.Key() && key != quota.ConnectionRateKey:
		return config.RenderDouble(v)
	case v >= math.MaxInt64:
		return strconv.FormatInt(math.MaxInt64, 10)
	}
	return strconv.FormatInt(int64(math.Round(v)), 10)
}
