package recovery_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/storage/archive"
)

var oldBucketKey, newBucketKey = strings.Repeat("01", 32), strings.Repeat("02", 32)

// newStoppedBucketSite returns a site whose brokers have yet to start.
func newStoppedBucketSite(t *testing.T) *bucketSite {
	s := newBucketSite(t)
	s.Settings["offsets.topic.replication.factor"], s.Settings["transaction.state.log.replication.factor"] = "1", "1"
	return s
}

// useKeys writes a key file, for the test and for the brokers that start next.
func (s *bucketSite) useKeys(name string, lines ...string) {
	file := filepath.Join(s.Dir, name)
	s.Check(os.WriteFile(file+".new", []byte(strings.Join(lines, "\n")), 0o600))
	s.Check(os.Rename(file+".new", file))
	keys, err := archive.ReadKeyring(file)
	s.Check(err)
	s.Settings["bucket.key.file"], s.store = file, keys.Open(s.store.Store)
}

func (s *bucketSite) allObjects() (all []archive.Key) {
	for _, folder := range []string{archive.Points, archive.States, archive.Pieces, archive.Tails} {
		keys, err := archive.List(s.Context(), s.store, folder, 0)
		s.Check(err)
		all = append(all, keys...)
	}
	return all
}

func (s *bucketSite) awaitRoundError(want string) {
	s.Helper()
	s.awaitStatus(want, func(b *klammapi.Bucket) bool { return strings.Contains(b.Error, want) })
}

// wantContinued checks that a later point has the extents of t that an earlier one had.
func (s *bucketSite) wantContinued(earlier *archive.Point) {
	s.Helper()
	before, now := earlier.Topics["t"].Partitions[0].Extents, s.point().Topics["t"].Partitions[0].Extents
	if len(now) < len(before) || !slices.Equal(now[:len(before)], before) {
		s.Errorf("the extents were %v, and are %v", before, now)
	}
}

func TestAnEncryptedBackupRestoresATopicAndACluster(t *testing.T) {
	s := newStoppedBucketSite(t)
	s.useKeys("keys", oldBucketKey)
	s.Start(1, 2)
	s.Create("t", []int32{2, 1})
	want := s.writeTransactions("t")
	p := s.point()
	for _, key := range s.allObjects() {
		if err := archive.VerifyObject(t.Context(), archive.Plain(s.store.Store), key, archive.Extent{}); !errors.Is(err, archive.ErrKey) {
			t.Errorf("%s without a key: %v", key, err)
		}
	}
	s.klamm("backup restore t --as back --wait --yes", 0, "Restored")
	s.wantRecords("back", want...)
	r := s.rebuilt(p, coord.Rebuild{}, 1)
	r.Start(1)
	r.wantRecords("t", want...)
	if strings.Contains(s.First().Log.String(), oldBucketKey) {
		t.Error("the log has the key")
	}
}

func TestABackupWithAWrongKeyChangesNothing(t *testing.T) {
	s := newStoppedBucketSite(t)
	s.useKeys("keys", oldBucketKey)
	s.Start(1)
	s.Create("t", []int32{1})
	p := s.point()
	s.useKeys("keys", newBucketKey)
	s.awaitRoundError("add that key")
	before := s.allObjects()
	s.klamm("backup restore t --as back --skip-damaged --yes", 1, "add that key")
	s.klamm("backup adopt --yes", 1, "add that key")
	s.Stop(1)
	s.Settings["bucket.key.file"], s.Settings["bucket.history.ms"] = "", "0"
	s.Start(1)
	s.awaitRoundError("name the backup's key file")
	s.Stop(1)
	if after := s.allObjects(); !slices.Equal(after, before) {
		t.Errorf("the objects were %v, and are %v", before, after)
	}
	delete(s.Settings, "bucket.history.ms")
	s.useKeys("keys", oldBucketKey)
	s.Start(1)
	s.wantContinued(p)
}

func TestOneBrokerWithAnotherKeyIsNamed(t *testing.T) {
	s := newStoppedBucketSite(t)
	s.useKeys("first", oldBucketKey)
	s.Start(1)
	s.Create("t", []int32{1})
	s.point()
	s.useKeys("second", newBucketKey)
	s.Start(2)
	s.AwaitFinding("backup-keys-differ", true)
	s.klamm("backup restore t --as back --yes", 1, "broker 2 has the keys")
	s.Create("other", []int32{2})
	s.awaitRoundError("broker 2: wrong or missing key")

	s.useKeys("second", oldBucketKey)
	s.point()
	s.useKeys("first", newBucketKey, oldBucketKey)
	s.awaitRoundError("broker 2 has the keys")
	s.useKeys("second", oldBucketKey)
	s.wantSound() // no object has the new key
	s.useKeys("second", newBucketKey, oldBucketKey)
	s.point()
}

func (s *bucketSite) wantSound() {
	s.Helper()
	if r, err := archive.Verify(s.Context(), s.store, func(int, int) {}); err != nil || len(r.Damage) > 0 {
		s.Fatalf("%v, %v", r.Damage, err)
	}
}

// These are the steps of docs/reference/backup-encryption.md.
func TestABackupIsEncryptedLaterAndChangesItsKey(t *testing.T) {
	s := newBucketSite(t, 1)
	s.Create("t", []int32{1})
	want := s.writeTransactions("t")
	p := s.point()
	s.Stop(1)
	s.useKeys("keys", oldBucketKey)
	s.Start(1)
	s.awaitRoundError(`add the line "unencrypted"`)
	for _, lines := range [][]string{{oldBucketKey, "unencrypted"}, {newBucketKey, oldBucketKey}} {
		s.useKeys("keys", lines...)
		s.awaitStatus("the new key", func(b *klammapi.Bucket) bool { return b.KeyID == s.store.Format().Key.String() })
		s.wantContinued(p)
		s.klamm("backup prune --all --yes", 0, "Removed all")
		s.useKeys("keys", lines[0])
		for _, key := range s.allObjects() {
			s.Check(archive.VerifyObject(t.Context(), s.store, key, archive.Extent{}))
		}
		p = s.point()
	}
	r := s.rebuilt(p, coord.Rebuild{}, 1)
	r.Start(1)
	r.wantRecords("t", want...)
	r.wantCommitted("t", 5)
}
