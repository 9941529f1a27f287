package coord

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"klamm/internal/protocol/cluster"
)

// ClusterVersionPath holds the version of the whole cluster:
//
//	{"version":1,"cluster_version":i,"release":s,"created_with":i}
//
// It is the highest KlammVersion that all klamm brokers have supported at one time, and it never falls. A format that
// older releases would misread may only be written once the version allows it. Releases before version 4 neither write
// nor read the node.
const ClusterVersionPath = KlammPath + "/version"

// The values of KlammVersion that features wait for.
const (
	// VersionTransactions has transactions, with transaction.version 2.
	VersionTransactions = 2
	// VersionTrash has the trash and protected topics, and connections between brokers that begin with a proof.
	VersionTrash = 3
	// VersionStored is the first that keeps ClusterVersionPath. It has consumer groups and share groups.
	VersionStored = 4
	// VersionKafka4 has what Kafka 4 has added: stopped members, forwarding, dead letter topics, and more settings.
	VersionKafka4 = 5
	// VersionMerge has restores that merge an auto-created topic, and names reserved in the store. It also has the
	// floors of undo entries, erasures, eligible replicas, and compressed and encrypted backups.
	VersionMerge = 6
	// VersionResets has resets of running groups, merges of whole batches, and merges of topics that were created on
	// purpose. It also has losses by a leader change, fills that keep the records after a hole, undeclared settings of
	// topics, ACLs for names with a slash, subscriptions to client metrics, the schema registry, and streams groups.
	VersionResets = 7
	// VersionSafeDefaults has the default limit for timestamps in the future, and log start offsets in the store.
	VersionSafeDefaults = 8
)

// ReleaseOf returns the number of the first release that supports a version.
func ReleaseOf(version int32) string {
	switch {
	case version < VersionTrash:
		return "0.1.0"
	case version == VersionTrash:
		return "0.2.0"
	case version == VersionStored:
		return "0.3.0"
	case version == VersionKafka4:
		return "0.4.0"
	case version == VersionMerge:
		return "0.5.0"
	case version == VersionResets:
		return "0.6.0"
	case version == VersionSafeDefaults:
		return "0.7.0"
	}
	return "a later release"
}

// ClusterVersion is the content of ClusterVersionPath.
type ClusterVersion struct {
	Version int32
	// Release is the first release that supports Version. It is stored because older releases cannot know it.
	Release string
	// CreatedWith is the version of the cluster's first klamm broker; 0 if that was before VersionStored.
	CreatedWith int32
}

// EncodeClusterVersion returns the data of ClusterVersionPath.
func EncodeClusterVersion(v ClusterVersion) []byte {
	b := appendInt([]byte(`{"version":1,"cluster_version":`), v.Version)
	b = appendString(append(b, `,"release":`...), v.Release)
	return append(appendInt(append(b, `,"created_with":`...), v.CreatedWith), '}')
}

// DecodeClusterVersion decodes ClusterVersionPath. It ignores fields of later releases.
func DecodeClusterVersion(data []byte) (ClusterVersion, error) {
	var j struct {
		Version     int32  `json:"cluster_version"`
		Release     string `json:"release"`
		CreatedWith int32  `json:"created_with"`
	}
	if err := decodeJSON("cluster version", data, &j); err != nil {
		return ClusterVersion{}, err
	}
	if j.Version < 1 {
		return ClusterVersion{}, fmt.Errorf("decode cluster version: want cluster_version in %q", data)
	}
	return ClusterVersion(j), nil
}

// LaterVersionError reports that a cluster's state needs a later release than this one.
type LaterVersionError struct{ ClusterVersion }

// Error returns a message with the release that is needed.
func (e *LaterVersionError) Error() string {
	return fmt.Sprintf("the cluster has version %d, and this release of klamm supports versions up to %d; use klamm %s or later",
		e.Version, KlammVersion, e.Release)
}

// Supported returns a *LaterVersionError if this release must not use the cluster's state.
func (v ClusterVersion) Supported() error {
	if v.Version > KlammVersion {
		return &LaterVersionError{v}
	}
	return nil
}

// CheckClusterVersion returns an error if the store needs a later release, or if its version cannot be read.
func CheckClusterVersion(ctx context.Context, s Store) error {
	node, err := s.Get(ctx, ClusterVersionPath)
	if errors.Is(err, ErrNoNode) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", ClusterVersionPath, err)
	}
	return CheckClusterVersionOf([]Node{{Path: ClusterVersionPath, Data: node.Data}})
}

// CheckClusterVersionOf is CheckClusterVersion for a copy of the tree, such as a backup.
func CheckClusterVersionOf(nodes []Node) error {
	at := slices.IndexFunc(nodes, func(n Node) bool { return n.Path == ClusterVersionPath })
	if at < 0 {
		return nil
	}
	v, err := DecodeClusterVersion(nodes[at].Data)
	if err != nil {
		return damagedVersion(err)
	}
	return v.Supported()
}

func damagedVersion(err error) error {
	return fmt.Errorf("%s is damaged: %w; if no broker has run a later release, delete the node, and the brokers write it again",
		ClusterVersionPath, err)
}

// Support is the version that a klamm broker supports, or supported when it last ran.
type Support struct {
	Version int32
	Running bool
}

// Versions holds the version of a cluster and those of its klamm brokers. Kafka's brokers and forgotten ones are left
// out.
type Versions struct {
	Stored  ClusterVersion // the zero value if the node does not exist
	Brokers map[cluster.BrokerID]Support
	// Kafka has the brokers that could coordinate groups and are not known to run klamm: the registered ones, and
	// absent ones with a replica of the offsets topic.
	Kafka map[cluster.BrokerID]Support
	// OffsetsHolders are the brokers with a replica of the offsets topic.
	OffsetsHolders map[cluster.BrokerID]bool
	Formats        Formats
	// HasRegistry is set if a running broker has schema.registry.listen.
	HasRegistry bool
	// KeepsWayBack is set by a broker to whose disks a Kafka may return that cannot skip the records of new groups.
	KeepsWayBack bool
	node         int32 // data version of ClusterVersionPath
}

// Common returns the highest version that all brokers support, also the absent ones.
func (v Versions) Common() int32 {
	common := int32(KlammVersion)
	for _, b := range v.Brokers {
		common = min(common, b.Version)
	}
	return common
}

// Usable returns the version whose features work now. It is below the stored one while a broker runs a release that is
// too old to notice that version.
func (v Versions) Usable() int32 {
	// Clusters have used the features up to VersionTrash without a stored version, so a broker that was retired long
	// ago must not take them away.
	usable := max(v.Stored.Version, VersionTrash)
	for _, b := range v.Brokers {
		if b.Running {
			usable = min(usable, b.Version)
		}
	}
	return usable
}

// AllowsNewGroups reports whether every broker that could become the coordinator of a consumer group or a share group
// supports it. Others would skip its records, and so end it.
func (v Versions) AllowsNewGroups() bool {
	return v.Usable() >= VersionStored && len(v.Kafka) == 0 && !v.KeepsWayBack
}

// IsLikeKafka4 reports whether Kafka 4 is the reference for the cluster's behaviour. Otherwise a broker of Kafka 3 or
// of an earlier release could become the controller, and the limits of ZooKeeper mode apply.
func (v Versions) IsLikeKafka4() bool { return v.Usable() >= VersionKafka4 && len(v.Kafka) == 0 }

// HasMerges reports whether all brokers take part in a restore that replaces another topic.
func (v Versions) HasMerges() bool { return v.Usable() >= VersionMerge && len(v.Kafka) == 0 }

// HasWholeMerges reports whether all brokers copy whole batches in a merge, and know where a number of partitions came
// from.
func (v Versions) HasWholeMerges() bool { return v.Usable() >= VersionResets && len(v.Kafka) == 0 }

// HasLiveResets reports whether every broker that could become a group's coordinator would finish a reset of its
// positions. One of Kafka would leave its members without their partitions.
func (v Versions) HasLiveResets() bool { return v.Usable() >= VersionResets && len(v.Kafka) == 0 }

// HasEligibleReplicas reports whether every leader and every controller knows cluster.LeaderAndISR.Eligible.
func (v Versions) HasEligibleReplicas() bool { return v.Usable() >= VersionMerge && len(v.Kafka) == 0 }

// HasBucketFrames reports whether all brokers read version 2 of the backup's objects.
func (v Versions) HasBucketFrames() bool { return v.Usable() >= VersionMerge }

// HasStoredStarts reports whether all leaders store the log start offsets that requests set.
func (v Versions) HasStoredStarts() bool {
	return v.Usable() >= VersionSafeDefaults && len(v.Kafka) == 0
}

// HasPartialUndo reports whether an undo entry can give up a part of its records.
func (v Versions) HasPartialUndo() bool { return v.Usable() >= VersionMerge }

// Require returns an error unless the features of a version work. It says what the named feature waits for.
func (v Versions) Require(version int32, feature string) cluster.APIError {
	for id, b := range v.Kafka {
		if b.Running && version >= VersionKafka4 {
			return cluster.Errorf(cluster.PolicyViolation, "%s needs klamm on all brokers, and broker %d runs Kafka.", feature, id)
		}
	}
	if v.Usable() >= version {
		return cluster.APIError{}
	}
	step := "remove klamm.cluster.version.max from the settings of the brokers"
	if old := v.Below(version); len(old) > 0 {
		step = fmt.Sprintf("upgrade the brokers %v to klamm %s or later", old, ReleaseOf(version))
	}
	return cluster.Errorf(cluster.PolicyViolation, "%s needs version %d of the cluster, which has version %d: %s.", feature, version, v.Usable(), step)
}

// VersionGate answers Require for the items of one request. It reads the versions when it is first asked.
type VersionGate struct {
	Store    Store
	versions *Versions
}

// Require is Versions.Require. If the versions cannot be read, it returns that error.
func (g *VersionGate) Require(ctx context.Context, version int32, feature string) cluster.APIError {
	if _, err := g.Usable(ctx); err != nil {
		return APIError(err)
	}
	return g.versions.Require(version, feature)
}

// Usable is Versions.Usable.
func (g *VersionGate) Usable(ctx context.Context) (int32, error) {
	if g.versions == nil {
		v, err := ReadVersions(ctx, g.Store)
		if err != nil {
			return 0, err
		}
		g.versions = &v
	}
	return g.versions.Usable(), nil
}

// Below returns the brokers that do not support a version, in order.
func (v Versions) Below(version int32) []cluster.BrokerID {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(v.Brokers)), func(id cluster.BrokerID) bool {
		return v.Brokers[id].Version >= version
	})
}

// Next returns the version that the cluster should have, which is at most limit unless it is higher already.
func (v Versions) Next(limit int32) ClusterVersion {
	next := v.Stored
	if next.Version == 0 && len(v.Brokers) == 0 {
		next.CreatedWith = KlammVersion
	}
	if to := max(1, min(v.Common(), limit)); to > next.Version {
		next.Version, next.Release = to, ReleaseOf(to)
	}
	return next
}

// ReadVersions reads the versions of the cluster and of its brokers.
func ReadVersions(ctx context.Context, s Store) (Versions, error) {
	registered, err := ReadBrokers(ctx, s)
	if err != nil {
		return Versions{}, err
	}
	var reads Reads
	known, err := readKlammBrokers(ctx, s, &reads)
	if err != nil {
		return Versions{}, err
	}
	formats, err := List(ctx, s, FormatsPath)
	if err != nil {
		return Versions{}, fmt.Errorf("list the formats of the logs: %w", err)
	}
	shares, txns := reads.Presence(TopicPath(cluster.ShareStateTopic)), reads.Presence(TopicPath(cluster.TransactionStateTopic))
	stored := Read(&reads, ClusterVersionPath, DecodeClusterVersion)
	offsets := reads.Topic(cluster.GroupOffsetsTopic)
	if err := reads.Do(ctx, s); err != nil {
		return Versions{}, fmt.Errorf("read the cluster's version: %w", err)
	}
	switch {
	case stored.Malformed:
		return Versions{}, damagedVersion(stored.Err)
	case stored.Exists() && stored.Err != nil:
		return Versions{}, fmt.Errorf("read %s: %w", ClusterVersionPath, stored.Err)
	}
	v := Versions{Stored: stored.Value, Brokers: map[cluster.BrokerID]Support{}, node: stored.Stat.Version,
		Kafka: map[cluster.BrokerID]Support{}, OffsetsHolders: map[cluster.BrokerID]bool{}}
	v.Formats = Formats{formats, shares.Exists(), txns.Exists()}
	for _, assignment := range offsets.Value.Partitions {
		for _, id := range assignment.Replicas {
			if v.OffsetsHolders[id] = true; known[id] == nil && registered[id] == nil {
				v.Kafka[id] = Support{}
			}
		}
	}
	for id, b := range known {
		if b.Exists() && !b.Value.Forgotten {
			v.Brokers[id] = Support{Version: max(1, b.Value.Supports)} // a node that cannot be read promises nothing
		}
	}
	for id, b := range registered {
		switch {
		case b.Err != nil:
			if b.Exists() {
				v.Kafka[id] = Support{Running: true}
			}
		case b.Value.Klamm == nil:
			delete(v.Brokers, id)
			v.Kafka[id] = Support{Running: true}
		default:
			v.Brokers[id] = Support{Version: b.Value.Klamm.Version, Running: true}
			v.HasRegistry = v.HasRegistry || b.Value.Klamm.Registry
		}
	}
	return v, nil
}

// RaiseClusterVersion stores the version that the cluster should have, at most limit, and returns the result. It
// returns a *LaterVersionError, and writes nothing, if this release does not support the stored version.
func RaiseClusterVersion(ctx context.Context, s Store, limit int32) (Versions, error) {
	for {
		v, err := ReadVersions(ctx, s)
		if err == nil {
			err = v.Stored.Supported()
		}
		next := v.Next(limit)
		if err != nil || next == v.Stored {
			return v, err
		}
		write := Set(ClusterVersionPath, EncodeClusterVersion(next), v.node)
		if v.Stored.Version == 0 {
			write = Create(ClusterVersionPath, write.Data)
		}
		_, err = s.Multi(ctx, write)
		if err == nil {
			v.Stored = next
			return v, nil
		}
		if !errors.Is(err, ErrNodeExists) && !errors.Is(err, ErrBadVersion) { // else another broker was faster
			return v, fmt.Errorf("write %s: %w", ClusterVersionPath, err)
		}
	}
}
