package bucket

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"klamm/internal/base/objstore"
	"klamm/internal/broker/peers"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/archive"
)

// The controller's broker chooses the format and the key of all objects. Brokers read their key file at each use, so a
// new key needs no restart, and a file that was lost or overwritten is noticed before the day of a restore.

// chooseFormat must succeed before the writer writes anything.
func (s *Service) chooseFormat(ctx context.Context) error {
	s.choosing.Lock()
	defer s.choosing.Unlock()
	keys, err := s.readKeys()
	if err != nil {
		return err
	}
	f := archive.Format{Framed: true, Key: keys.IDs[0]}
	if !slices.Equal(keys.IDs, s.checkedKeys) {
		if err := s.checkKeys(ctx, f); err != nil {
			return err
		}
	}
	s.checkedKeys = keys.IDs
	s.format.Store(&f)
	return nil
}

// checkKeys requires that this broker can read the backup. The backup only gets its first key, or another one, if all
// running brokers agree. Otherwise one broker with a wrong file could write objects that nobody else can read.
func (s *Service) checkKeys(ctx context.Context, f archive.Format) error {
	stored, err := coord.ReadBucket(ctx, s.store)
	if err != nil {
		return err
	}
	if head := archive.Key(stored.Point); head != "" {
		used, err := archive.KeyOf(ctx, s.objects, head)
		if err == nil && (s.checkedKeys != nil || used != f.Key) { // the writer may have the point in memory
			_, err = archive.Load(ctx, s.objects, head)
		}
		// An empty directory has no key to compare. The writer tells a new one from one that is not mounted.
		isGone := archive.IsLost(err) || errors.Is(err, objstore.ErrEmptyDir)
		if err == nil && used == f.Key || err != nil && !isGone {
			return err
		}
	}
	return cmp.Or(s.compareKeys(ctx, areSameKeys))
}

// keysTimeout limits the request for a broker's brokerKeys.
const keysTimeout = 5 * time.Second

type brokerKeys struct {
	IDs   []archive.KeyID
	Error string `json:",omitempty"`
}

func (s *Service) ownKeys() brokerKeys {
	keys, err := s.readKeys()
	if err != nil {
		return brokerKeys{Error: err.Error()}
	}
	return brokerKeys{IDs: keys.IDs}
}

func hasKeys(have, want []archive.KeyID) bool {
	return !slices.ContainsFunc(want, func(id archive.KeyID) bool { return !slices.Contains(have, id) })
}

func areSameKeys(a, b []archive.KeyID) bool { return len(a) == len(b) && a[0] == b[0] && hasKeys(a, b) }

// compareKeys names a running broker whose keys do not suit those of this one, and one that has not said which it has.
func (s *Service) compareKeys(ctx context.Context, suit func(theirs, own []archive.KeyID) bool) (differs, silent error) {
	own, err := s.readKeys()
	if err != nil {
		return err, nil
	}
	others := slices.DeleteFunc(s.brokers.Brokers(), func(id cluster.BrokerID) bool { return id == s.o.Broker })
	keys, errs := make([]brokerKeys, len(others)), make([]error, len(others))
	var asking sync.WaitGroup
	for i, id := range others {
		asking.Go(func() { errs[i] = s.brokers.call(ctx, id, klammapi.BucketKeysPath, keysTimeout, struct{}{}, &keys[i]) })
	}
	asking.Wait()
	for i, id := range others {
		switch {
		case peers.IsNotServed(errs[i]): // it has no bucket.url yet
		case errs[i] != nil:
			silent = errors.New("cannot compare the keys of the brokers: " + errs[i].Error())
		case keys[i].Error != "":
			differs = fmt.Errorf("broker %d: %s", id, keys[i].Error)
		case !suit(keys[i].IDs, own.IDs):
			differs = fmt.Errorf("%w: broker %d has the keys %v, and broker %d has %v; give all brokers the same "+
				"bucket.key.file", archive.ErrKey, id, keys[i].IDs, s.o.Broker, own.IDs)
		}
	}
	return differs, silent
}

// CheckRestore refuses the restore of a topic if a broker could not take part in it, or not decrypt its replicas.
func (s *Service) CheckRestore(ctx context.Context) error {
	if !s.o.IsSupported() {
		return refuse("the backup is not in use: %v", errUnsupported)
	}
	if differs, _ := s.compareKeys(ctx, hasKeys); differs != nil {
		return refuse("%v", differs)
	}
	return nil
}
