package coord

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"klamm/internal/protocol/cluster"
)

// KlammBroker is the content of a broker's node below KlammBrokersPath.
type KlammBroker struct {
	// LogDirs are the names of the last start of each of the broker's log dirs; nil if they were not written yet. At
	// its start the broker compares them with the names in the dirs. So it notices a dir that is missing, empty or
	// replaced by an older copy. The names are a commitlog.Witness.
	LogDirs []string
	// Supports is the KlammVersion of the broker's last start. WriteKlammBroker sets it.
	Supports int32
	// Forgotten reports that the operator has given the broker up, so that it gets no new replicas and the
	// cluster's version does not wait for it. It ends with the broker's next start.
	Forgotten bool
	// User is the SCRAM user with which the broker logs in to the others. It is "" for none, and before 0.4.0.
	User string
	// Rack and Endpoints are those of its last start. They are empty before 0.4.0.
	Rack      string
	Endpoints []cluster.Endpoint
	// Shared is config.Shared of the broker's file at its last start. It is nil before 0.5.0.
	Shared map[string]string
}

// storedEndpoint is a cluster.Endpoint in a broker's node.
type storedEndpoint struct {
	Listener         string `json:"listener"`
	SecurityProtocol string `json:"protocol"`
	Host             string `json:"host"`
	Port             int32  `json:"port"`
}

// EncodeKlammBroker returns the data of a broker's node.
func EncodeKlammBroker(b KlammBroker) []byte {
	out := []byte(`{"version":1,"log_dirs":[`)
	for i, d := range b.LogDirs {
		if i > 0 {
			out = append(out, ',')
		}
		out = appendString(out, d)
	}
	out = append(out, ']')
	if b.Supports > 0 {
		out = appendInt(append(out, `,"supports":`...), b.Supports)
	}
	if b.Forgotten {
		out = append(out, `,"forgotten":true`...)
	}
	if b.User != "" {
		out = appendString(append(out, `,"user":`...), b.User)
	}
	if b.Rack != "" {
		out = appendString(append(out, `,"rack":`...), b.Rack)
	}
	if len(b.Endpoints) > 0 {
		stored := make([]storedEndpoint, len(b.Endpoints))
		for i, e := range b.Endpoints {
			stored[i] = storedEndpoint(e)
		}
		list, _ := json.Marshal(stored) // strings and numbers cannot fail
		out = append(append(out, `,"endpoints":`...), list...)
	}
	if b.Shared != nil {
		shared, _ := json.Marshal(b.Shared) // strings cannot fail
		out = append(append(out, `,"shared":`...), shared...)
	}
	return append(out, '}')
}

// DecodeKlammBroker decodes a broker's node. Earlier versions of klamm left it empty.
func DecodeKlammBroker(data []byte) (KlammBroker, error) {
	if len(data) == 0 {
		return KlammBroker{}, nil
	}
	var j struct {
		Version   int32             `json:"version"`
		LogDirs   []string          `json:"log_dirs"`
		Supports  int32             `json:"supports"`
		Forgotten bool              `json:"forgotten"`
		User      string            `json:"user"`
		Rack      string            `json:"rack"`
		Endpoints []storedEndpoint  `json:"endpoints"`
		Shared    map[string]string `json:"shared"`
	}
	if err := decodeJSON("klamm broker", data, &j); err != nil {
		return KlammBroker{}, err
	}
	if j.Supports == 0 {
		j.Supports = 3 // only 0.2.0 wrote the node without the field
	}
	b := KlammBroker{LogDirs: j.LogDirs, Supports: j.Supports, Forgotten: j.Forgotten, User: j.User, Rack: j.Rack,
		Shared: j.Shared}
	for _, e := range j.Endpoints {
		b.Endpoints = append(b.Endpoints, cluster.Endpoint(e))
	}
	return b, nil
}

// ReadKlammBroker reads a broker's node. It returns an empty KlammBroker if the node does not exist.
func ReadKlammBroker(ctx context.Context, s Store, id cluster.BrokerID) (KlammBroker, error) {
	node, err := s.Get(ctx, KlammBrokerPath(id))
	if errors.Is(err, ErrNoNode) {
		return KlammBroker{}, nil
	}
	if err != nil {
		return KlammBroker{}, fmt.Errorf("read %s: %w", KlammBrokerPath(id), err)
	}
	return DecodeKlammBroker(node.Data)
}

// ReadMembers returns the brokers that have run klamm and were not forgotten, sorted by id, as of their last start. It
// leaves out those whose node cannot be read.
func ReadMembers(ctx context.Context, s Store) ([]cluster.Broker, error) {
	var reads Reads
	known, err := readKlammBrokers(ctx, s, &reads)
	if err == nil {
		err = reads.Do(ctx, s)
	}
	if err != nil {
		return nil, err
	}
	var members []cluster.Broker
	for _, id := range slices.Sorted(maps.Keys(known)) {
		if b := known[id]; b.WasRead() && !b.Value.Forgotten {
			members = append(members, cluster.Broker{ID: id, Rack: b.Value.Rack, Endpoints: b.Value.Endpoints})
		}
	}
	return members, nil
}

// readKlammBrokers adds the nodes of all brokers to reads.
func readKlammBrokers(ctx context.Context, s Store, reads *Reads) (map[cluster.BrokerID]*Found[KlammBroker], error) {
	names, err := List(ctx, s, KlammBrokersPath)
	if err != nil {
		return nil, fmt.Errorf("list the brokers that run klamm: %w", err)
	}
	known := map[cluster.BrokerID]*Found[KlammBroker]{}
	for _, name := range names {
		if id, ok := ParseBrokerName(name); ok {
			known[id] = Read(reads, KlammBrokerPath(id), DecodeKlammBroker)
		}
	}
	return known, nil
}

// WriteKlammBroker replaces the node of this process's broker. It is safe to repeat.
func WriteKlammBroker(ctx context.Context, s Store, id cluster.BrokerID, b KlammBroker) error {
	b.Supports, b.Forgotten = KlammVersion, false
	path, data := KlammBrokerPath(id), EncodeKlammBroker(b)
	_, err := s.Multi(ctx, Set(path, data, AnyVersion))
	if errors.Is(err, ErrNoNode) {
		err = EnsurePath(ctx, s, path, data)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}

// ForgetKlammBroker marks a broker as given up. It keeps the names of its log dirs, in case it returns all the same.
func ForgetKlammBroker(ctx context.Context, s Store, id cluster.BrokerID) error {
	return setForgotten(ctx, s, id, true)
}

// KeepKlammBroker takes ForgetKlammBroker back, for a broker that has not stopped.
func KeepKlammBroker(ctx context.Context, s Store, id cluster.BrokerID) error {
	return setForgotten(ctx, s, id, false)
}

func setForgotten(ctx context.Context, s Store, id cluster.BrokerID, forgotten bool) error {
	var reads Reads
	b := Read(&reads, KlammBrokerPath(id), DecodeKlammBroker)
	err := reads.Do(ctx, s)
	if err == nil && b.WasRead() && (forgotten || b.Value.Forgotten) {
		b.Value.Supports, b.Value.Forgotten = max(1, b.Value.Supports), forgotten
		_, err = s.Multi(ctx, Set(b.Path, EncodeKlammBroker(b.Value), b.Stat.Version))
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", b.Path, err)
	}
	return nil
}
