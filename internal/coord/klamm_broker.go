package coord

import (
	"context"
	"errors"
	"fmt"

	"klamm/internal/protocol/cluster"
)

// KlammBroker is the content of a broker's node below KlammBrokersPath.
type KlammBroker struct {
	// LogDirs are the names of the last start of each of the broker's log dirs; nil if they were not written yet. At
	// its start the broker compares them with the names in the dirs. So it notices a dir that is missing, empty or
	// replaced by an older copy. The names are a commitlog.Witness.
	LogDirs []string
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
	return append(out, `]}`...)
}

// DecodeKlammBroker decodes a broker's node. Earlier versions of klamm left it empty.
func DecodeKlammBroker(data []byte) (KlammBroker, error) {
	if len(data) == 0 {
		return KlammBroker{}, nil
	}
	var j struct {
		Version int32    `json:"version"`
		LogDirs []string `json:"log_dirs"`
	}
	if err := decodeJSON("klamm broker", data, &j); err != nil {
		return KlammBroker{}, err
	}
	return KlammBroker{LogDirs: j.LogDirs}, nil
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

// WriteKlammBroker replaces a broker's node. It is safe to repeat.
func WriteKlammBroker(ctx context.Context, s Store, id cluster.BrokerID, b KlammBroker) error {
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
