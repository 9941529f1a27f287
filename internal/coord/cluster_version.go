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
// It is the highest KlammVersion that all klamm brokers have supported at one time, but at least MinVersion, and it
// never falls. A format that older releases would misread may only be written once the version allows it.
const ClusterVersionPath = KlammPath + "/version"

// The versions under which this release serves.
const (
	// MinVersion is the oldest one, so features never wait for it. A store with a lower version gets it when all brokers
	// have been stopped. The data of all versions stays readable; docs/reference/versions.md has what each has added.
	MinVersion = 7
	// VersionSafeDefaults has the default limit for timestamps in the future, and log start offsets in the store.
	VersionSafeDefaults = 8
)

// ReleaseOf returns the number of the first release that supports a version.
func ReleaseOf(version int32) string {
	switch {
	case version < 3:
		return "0.1.0"
	case version <= KlammVersion:
		return fmt.Sprintf("0.%d.0", version-1)
	}
	return "a later release"
}

// IgnoresClusterVersion reports whether a broker that supports a version starts on any store. Releases 0.1.0 and 0.2.0
// neither write nor read ClusterVersionPath.
func IgnoresClusterVersion(supports int32) bool { return supports < 4 }

// ClusterVersion is the content of ClusterVersionPath.
type ClusterVersion struct {
	Version int32
	// Release is the first release that supports Version. It is stored because older releases cannot know it.
	Release string
	// CreatedWith is the version of the cluster's first klamm broker; 0 if that was before 0.3.0.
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
	// Forgotten has the brokers with KlammBroker.Forgotten. Those that still run are also in Brokers.
	Forgotten []cluster.BrokerID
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
	usable := max(v.Stored.Version, MinVersion)
	for _, b := range v.Brokers {
		if b.Running {
			usable = min(usable, b.Version)
		}
	}
	return usable
}

// OnlyKlamm reports whether no broker of Kafka is in the cluster, or may return to it. Otherwise one could become the
// controller, a leader or a coordinator, so the limits of Kafka 3 on ZooKeeper apply, and klamm's own formats wait.
func (v Versions) OnlyKlamm() bool { return len(v.Kafka) == 0 }

// AllowsNewGroups reports whether every broker that could become the coordinator of a consumer group or a share group
// supports it. Others would skip its records, and so end it.
func (v Versions) AllowsNewGroups() bool { return v.OnlyKlamm() && !v.KeepsWayBack }

// HasSafeDefaults reports whether all brokers have the features of VersionSafeDefaults.
func (v Versions) HasSafeDefaults() bool { return v.Usable() >= VersionSafeDefaults && v.OnlyKlamm() }

// Require returns an error unless the features of a version work, and no running broker is one of Kafka. It says what
// the named feature waits for.
func (v Versions) Require(version int32, feature string) cluster.APIError {
	for id, b := range v.Kafka {
		if b.Running {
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
	if g.versions == nil {
		v, err := ReadVersions(ctx, g.Store)
		if err != nil {
			return APIError(err)
		}
		g.versions = &v
	}
	return g.versions.Require(version, feature)
}

// HasRegistry is that of Versions. Require must have passed.
func (g *VersionGate) HasRegistry() bool { return g.versions.HasRegistry }

// Below returns the brokers that do not support a version, in order.
func (v Versions) Below(version int32) []cluster.BrokerID {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(v.Brokers)), func(id cluster.BrokerID) bool {
		return v.Brokers[id].Version >= version
	})
}

// Next returns the version that the cluster should have, which is at most limit unless it is higher already. It is
// at least MinVersion, whatever the limit and the absent brokers are.
func (v Versions) Next(limit int32) ClusterVersion {
	next := v.Stored
	if next.Version == 0 && len(v.Brokers) == 0 {
		next.CreatedWith = KlammVersion
	}
	if to := max(MinVersion, min(v.Common(), limit)); to > next.Version {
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
		} else if b.Exists() {
			v.Forgotten = append(v.Forgotten, id)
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
			v.Forgotten = slices.DeleteFunc(v.Forgotten, func(other cluster.BrokerID) bool { return other == id })
			v.Kafka[id] = Support{Running: true}
		default:
			v.Brokers[id] = Support{Version: b.Value.Klamm.Version, Running: true}
			v.HasRegistry = v.HasRegistry || b.Value.Klamm.Registry
		}
	}
	return v, nil
}

// RaiseClusterVersion stores Versions.Next, and returns the result. It returns a *LaterVersionError, and writes
// nothing, if this release does not support the stored version.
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
