package convert

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"klamm/internal/base/quota"
	"klamm/internal/compat/kraft"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/security/acl"
	"klamm/internal/security/scram"
)

// treeReader turns the nodes of a metadata store into an image.
type treeReader struct {
	State
	image           *kraft.Image
	clusterID       string
	decode          func(stored string) (string, error)
	notes, refusals remarks
}

// StateOfTree returns the state in the nodes of a metadata store, which are sorted by path, and the id of its
// cluster. decode returns the plain text of a stored password. The caller sets Position and Holders.
func StateOfTree(nodes []coord.Node, decode func(stored string) (string, error)) (s *State, clusterID string) {
	r := &treeReader{State: State{LogDirs: map[cluster.BrokerID][]string{}}, image: kraft.NewImage(), decode: decode, notes: remarks{}, refusals: remarks{}}
	for _, n := range nodes {
		if err := r.read(n); err != nil {
			r.refusals.add("nodes of the metadata cannot be read. Repair or delete them; klamm doctor helps", "%s (%v)", n.Path, err)
		}
	}
	for owner, values := range r.image.Configs {
		if owner.Type == kraft.TopicResource && r.image.Topics[owner.Name] == nil {
			delete(r.image.Configs, owner) // the rest of a deletion or of a failed creation
			continue
		}
		for key, value := range values {
			if len(value) > math.MaxInt16 { // ZooKeeper takes such a value, but a snapshot cannot hold it
				r.refusals.add("Kafka 4 cannot keep settings of more than 32,767 bytes. Shorten or delete them",
					"%s of %s", key, describe(owner))
			}
		}
	}
	r.Snapshot, r.Notes, r.Refusals = r.image.Snapshot(0), r.notes.lines(), r.refusals.lines()
	return &r.State, r.clusterID
}

// below returns the elements of a path below a root, or nil.
func below(path, root string) []string {
	if rest, ok := strings.CutPrefix(path, root+"/"); ok {
		return strings.Split(rest, "/")
	}
	return nil
}

func (r *treeReader) read(n coord.Node) (err error) {
	if name, ok := coord.ParseTopicPath(n.Path); ok {
		return r.topic(name, n.Data)
	}
	if tp, ok := coord.ParsePartitionStatePath(n.Path); ok {
		return r.partitionState(tp, n)
	}
	if path := below(n.Path, coord.ConfigPath); len(path) >= 2 && !strings.HasPrefix(n.Path, coord.ConfigChangesPath) {
		return r.settings(path, n.Data)
	}
	switch of, err := coord.ParseACLResourcePath(n.Path); {
	case err != nil:
		return err
	case of != nil:
		return r.rules(of.PatternType, of.ResourceType, of.Name, n.Data)
	}
	switch n.Path {
	case coord.ClusterIDPath:
		r.clusterID, err = coord.DecodeClusterID(n.Data)
	case coord.ControllerEpochPath:
		var epoch cluster.ControllerEpoch
		epoch, err = coord.DecodeControllerEpoch(n.Data)
		r.Epoch = int32(epoch)
	case coord.ProducerIDBlockPath:
		block, assigned, err := coord.DecodeProducerIDBlock(n.Data)
		if assigned {
			r.image.NextProducerID = block.Last + 1
		}
		return err
	case coord.ReassignPartitionsPath:
		r.refusals.add(reassigning, "%s", n.Path)
	case coord.ClusterVersionPath:
		return coord.CheckClusterVersionOf([]coord.Node{n})
	default:
		return r.child(coord.ParentPath(n.Path), coord.BaseName(n.Path), n.Data)
	}
	return err
}

const reassigning = "replicas are being reassigned. Start the cluster, and let that end or cancel it"

// child reads the nodes that are known by their parent.
func (r *treeReader) child(parent, name string, data []byte) error {
	switch parent {
	case coord.DeleteTopicsPath:
		r.refusals.add("topics are being deleted. Start the cluster, and let that end", "%s", name)
	case coord.DelegationTokensPath:
		t, err := coord.DecodeDelegationToken(data)
		if err != nil {
			return err
		}
		r.image.Tokens[t.TokenID] = kraft.Token{Owner: t.Owner, Requester: t.Requester, Renewers: t.Renewers,
			IssuedMs: t.IssueTimestampMs, MaxMs: t.MaxTimestampMs, ExpiryMs: t.ExpiryTimestampMs}
	case coord.KlammBrokersPath:
		b, err := coord.DecodeKlammBroker(data)
		if id, ok := coord.ParseBrokerName(name); ok {
			// Names with a colon are those of dirs without which the broker has run already.
			r.LogDirs[id] = slices.DeleteFunc(b.LogDirs, func(name string) bool { return strings.Contains(name, ":") })
		}
		return err
	case coord.TrashPath:
		if t, err := coord.DecodeTrashedTopic(data); err == nil && t.RestoredAs == "" && !t.Purging {
			r.notes.add("Kafka has no trash. These deleted topics cannot be restored any more, and their files are set aside", "%s", t.Topic)
		}
	case coord.UndoPath:
		s, _ := coord.DecodeUndoSubject(data) // a damaged node undoes nothing
		for _, e := range s.Entries {
			if e.IsPending() {
				r.notes.add("Kafka has no undo. These changes become final", "%s (%s)", e.What, e.ID)
			}
		}
	case coord.OwnTopicConfigsPath:
		if s, err := coord.DecodeTopicSettings(data); err == nil && r.image.Topics[name] != nil {
			for key := range s.For(r.image.Topics[name].ID) {
				r.notes.add("Kafka does not protect topics or keep deleted ones. These settings are left out", "%s of topic %s", key, name)
			}
		}
	case coord.RetiredPath:
		r.notes.add("Kafka may assign new replicas to brokers that were being removed", "%s", name)
	}
	return nil
}

func (r *treeReader) topic(name string, data []byte) error {
	t, err := coord.DecodeTopic(data)
	switch {
	case err != nil:
		return err
	case t.ID.IsZero():
		r.refusals.add("topics have no ids, so Kafka 4 would not use their logs. Run the cluster once with inter.broker.protocol.version 2.8 or later", "%s", name)
		return nil
	case name+"-0" == kraft.LogDir:
		r.refusals.add("Kafka 4 uses the name of a topic itself. Delete the topic", "%s", name)
	}
	partitions := map[int32]*kraft.Partition{}
	for n, a := range t.Partitions { // without a state, no replica has led yet
		partitions[n] = &kraft.Partition{Replicas: a.Replicas, ISR: a.Replicas, Adding: a.Adding, Removing: a.Removing,
			Leader: cluster.NoBroker, LeaderEpoch: cluster.NoLeaderEpoch}
	}
	r.image.Topics[name] = &kraft.Topic{ID: t.ID, Partitions: partitions}
	return nil
}

func (r *treeReader) partitionState(tp cluster.TopicPartition, n coord.Node) error {
	t := r.image.Topics[tp.Topic]
	if t == nil || t.Partitions[tp.Partition] == nil {
		return nil
	}
	s, err := coord.DecodePartitionState(n.Data, n.Stat.Version)
	if err != nil {
		return err
	}
	p := t.Partitions[tp.Partition]
	p.ISR, p.Leader, p.LeaderEpoch, p.Epoch, p.Recovery = s.ISR, s.Leader, s.LeaderEpoch, s.PartitionEpoch, s.Recovery
	if s.Restored {
		r.Undecided = append(r.Undecided, tp)
	}
	return nil
}

// settings reads a node below /config.
func (r *treeReader) settings(path []string, data []byte) error {
	values, err := coord.DecodeConfig(data)
	if err != nil || len(values) == 0 {
		return err
	}
	first, err := quotaName(path[1])
	if err != nil {
		return err
	}
	switch kind := path[0]; {
	case len(path) == 4 && kind == coord.UserConfigs && path[2] == coord.ClientConfigs:
		client, err := quotaName(path[3])
		return errors.Join(err, r.quotas(kraft.QuotaEntity{User: first, Client: client}, path, values))
	case len(path) > 2:
	case kind == coord.TopicConfigs:
		r.image.Configs[kraft.Resource{Type: kraft.TopicResource, Name: path[1]}] = values
	case kind == coord.GroupConfigs:
		r.image.Configs[kraft.Resource{Type: kraft.GroupResource, Name: first.Name}] = values
	case kind == coord.SubscriptionConfigs:
		r.image.Configs[kraft.Resource{Type: kraft.MetricsResource, Name: first.Name}] = values
	case kind == coord.BrokerConfigs:
		r.image.Configs[kraft.Resource{Type: kraft.BrokerResource, Name: first.Name}] = r.withPlainPasswords(first.Name, values)
	case kind == coord.ClientConfigs:
		return r.quotas(kraft.QuotaEntity{Client: first}, path, values)
	case kind == coord.IPConfigs:
		return r.quotas(kraft.QuotaEntity{IP: first}, path, values)
	case kind == coord.UserConfigs:
		return errors.Join(r.credentials(first, values), r.quotas(kraft.QuotaEntity{User: first}, path, values))
	default:
		r.notes.add(unknownToKafka, "those of %s", strings.Join(path, "/"))
	}
	return nil
}

func quotaName(element string) (kraft.QuotaName, error) {
	if element == coord.DefaultEntity {
		return kraft.QuotaName{Is: kraft.Default}, nil
	}
	name, err := coord.DesanitizeEntity(element)
	return kraft.QuotaName{Is: kraft.Named, Name: name}, err
}

// withPlainPasswords decodes the passwords among a broker's settings, because KRaft keeps them in plain text.
func (r *treeReader) withPlainPasswords(broker string, values map[string]string) map[string]string {
	for key, stored := range values {
		if !strings.Contains(stored, "encryptedPassword:") {
			continue
		}
		var err error
		if values[key], err = r.decode(stored); err != nil {
			r.refusals.add("stored passwords cannot be decoded. Give all brokers the same password.encoder.secret, or delete these settings", "%s of broker %s", key, broker)
		}
	}
	return values
}

func (r *treeReader) credentials(user kraft.QuotaName, values map[string]string) error {
	for _, m := range scram.Mechanisms() {
		if text, set := values[m.Name]; set && user.Is == kraft.Named {
			c, err := m.ParseCredential(text)
			if err != nil {
				return err
			}
			r.image.Credentials[kraft.Login{User: user.Name, Mechanism: m.Code}] = kraft.Credential(c)
		}
	}
	return nil
}

func isQuota(e kraft.QuotaEntity, key string) bool {
	if e.IP.Is != kraft.Absent {
		return key == quota.ConnectionRateKey
	}
	_, ok := quota.KindOfKey(key)
	return ok
}

func (r *treeReader) quotas(e kraft.QuotaEntity, path []string, values map[string]string) error {
	for key, text := range values {
		if !isQuota(e, key) {
			continue
		}
		switch v, err := strconv.ParseFloat(strings.TrimSpace(text), 64); {
		case err != nil || math.IsNaN(v):
			return fmt.Errorf("%s is not a number", key)
		case v <= 0 && key != quota.ConnectionRateKey:
			r.notes.add("quotas of 0 or less have had no effect, and are left out", "%s of %s", key, strings.Join(path, "/"))
		default:
			kraft.Set(r.image.Quotas, e, key, v)
		}
	}
	return nil
}

func (r *treeReader) rules(pattern, resource, name string, data []byte) error {
	entries, err := coord.DecodeACLs(data)
	for _, e := range entries {
		kind, e1 := acl.ParsePatternType(pattern)
		of, e2 := acl.ParseResourceType(resource)
		op, e3 := acl.ParseOperation(e.Operation)
		permission, e4 := acl.ParsePermission(e.PermissionType)
		if err := errors.Join(e1, e2, e3, e4); err != nil {
			return err
		}
		rule := kraft.ACL{ResourceType: int8(of), Name: name, PatternType: int8(kind), Principal: e.Principal, Host: e.Host, Operation: int8(op), Permission: int8(permission)}
		id := sha256.Sum256(fmt.Appendf(nil, "%d %d %d %d %q %q %q", of, kind, op, permission, name, e.Principal, e.Host)) // the same on all nodes
		r.image.ACLs[kraft.UUID(id[:16])] = rule
	}
	return err
}
