package archive

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

var firstKey, secondKey = strings.Repeat("fb", secretBytes), strings.Repeat("02", secretBytes)

func keyFile(t *testing.T, lines ...string) string {
	file := filepath.Join(t.TempDir(), "keys")
	must(t, os.WriteFile(file, []byte(strings.Join(lines, "\n")), 0o600))
	return file
}

func withKeys(t *testing.T, s *Bucket, lines ...string) *Bucket {
	keys, err := ReadKeyring(keyFile(t, lines...))
	must(t, err)
	return keys.Open(s.Store)
}

// putExtent stores an object with one extent.
func putExtent(t *testing.T, s *Bucket, key Key, offset int64, frames ...[]byte) Extent {
	o, err := s.NewObject(key, s.Format(), nil)
	must(t, err)
	for _, batches := range frames {
		o.Add(batches)
	}
	e := o.Extent(offset, offset+1)
	must(t, s.Put(t.Context(), string(key), o.Seal()))
	return e
}

func batchOf(t *testing.T, codec record.Codec, value []byte) []byte {
	b := record.NewBuilder(record.BuilderOptions{Compression: record.Compression{Codec: codec}})
	b.Append(0, nil, value)
	batch, err := b.Build()
	must(t, err)
	return batch
}

func readAll(t *testing.T, s *Bucket, extents ...Extent) (all []byte, err error) {
	skip := func(_ Extent, err error) error { t.Errorf("an extent is skipped: %v", err); return nil }
	err = Partition{Extents: extents}.Read(t.Context(), s, cluster.TopicPartition{}, skip, func(batches []byte) error {
		all = append(all, batches...)
		return nil
	})
	return all, err
}

func TestOnlyBatchesThatShrinkAreCompressed(t *testing.T) {
	_, s, _ := writeSampleIn(t, true, "")
	text, noise := bytes.Repeat([]byte(`{"status":"paid"}`), 10_000), make([]byte, 100_000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise) // it never fails
	for name, c := range map[string]struct {
		batches []byte
		shrinks bool
	}{
		"text":         {batchOf(t, record.None, text), true},
		"noise":        {batchOf(t, record.None, noise), false},
		"with a codec": {bytes.Repeat(batchOf(t, record.Gzip, text), 10), false},
	} {
		e := putExtent(t, s, NewKey(Pieces, 1, 0), 0, c.batches, c.batches)
		if c.shrinks && e.Stored > e.Size/3 || !c.shrinks && e.Stored != e.Size+2*frameHeaderBytes {
			t.Errorf("%s: %d bytes take %d", name, e.Size, e.Stored)
		}
		got, err := readAll(t, s, e)
		if err != nil || !bytes.Equal(got, bytes.Repeat(c.batches, 2)) || Bytes([]Extent{e}) != int64(len(got)) {
			t.Errorf("%s: read %d bytes of %d, %v", name, len(got), e.Size, err)
		}
	}
}

func TestFormatsAndKeysMixInACopy(t *testing.T) {
	_, old, _ := writeSample(t)
	batch := batchOf(t, record.None, bytes.Repeat([]byte("value"), 100))
	var extents []Extent
	for n, s := range []*Bucket{old, Plain(old.Store), withKeys(t, old, firstKey), withKeys(t, old, secondKey, firstKey)} {
		extents = append(extents, putExtent(t, s, NewKey(Pieces, 1, uint64(n)), 0, batch))
	}
	got, err := readAll(t, withKeys(t, old, secondKey, firstKey, "unencrypted"), extents...)
	if err != nil || !bytes.Equal(got, bytes.Repeat(batch, 4)) {
		t.Errorf("%d bytes, %v", len(got), err)
	}
}

func TestAPointWithFramesHasVersion2(t *testing.T) {
	_, s, p := writeSampleIn(t, true, "")
	s.Format = func() Format { return Format{} }
	must(t, p.Put(t.Context(), s, p))
	if object, _ := s.Get(t.Context(), string(p.Key)); !bytes.HasPrefix(object, []byte("klamm bucket 2\n")) {
		t.Errorf("got %q", object)
	}
}

func TestAWrongKeyIsNoDamage(t *testing.T) {
	_, encrypted, p := writeSampleIn(t, true, keyFile(t, firstKey))
	_, plain, plainPoint := writeSampleIn(t, false, "")
	check := func(s *Bucket, p *Point, want string) {
		t.Helper()
		_, loadErr := Load(t.Context(), s, p.Key)
		_, readErr := readAll(t, s, p.Topics["t"].Partitions[0].Extents...)
		r, verifyErr := Verify(t.Context(), s, func(int, int) {})
		for _, err := range []error{loadErr, readErr, verifyErr} {
			if !errors.Is(err, ErrKey) || IsUnusable(err) || !strings.Contains(err.Error(), want) || len(r.Damage) > 0 {
				t.Errorf("got %v and the damage %v, want %q", err, r.Damage, want)
			}
		}
	}
	check(Plain(encrypted.Store), p, "bucket.key.file")
	check(withKeys(t, plain, firstKey), plainPoint, "could be forged")
	other := withKeys(t, encrypted, secondKey)
	check(other, p, encrypted.Format().Key.String())
	p.Chain = nil
	must(t, p.Put(t.Context(), other, nil)) // now only its extents need the first key
	check(other, p, encrypted.Format().Key.String())
}

// The checksums are right in all cases, since anybody can compute them.
func TestEncryptedFramesAreBoundToTheirPlace(t *testing.T) {
	_, s, _ := writeSampleIn(t, true, keyFile(t, firstKey))
	keys, _ := s.Keys()
	key, batch := NewKey(Pieces, 1, 0), batchOf(t, record.None, []byte("secret"))
	e := putExtent(t, s, key, 0, batch, batch)
	object, err := s.Get(t.Context(), string(key))
	if err != nil || bytes.Contains(object, []byte("secret")) {
		t.Fatalf("%q, %v", object, err)
	}
	frames := object[e.Position:e.End()]
	first, second := frames[:len(frames)/2], frames[len(frames)/2:]
	plain, _ := appendFrame(nil, nil, slices.Concat(batch, batch), false)
	forged := [][]byte{slices.Concat(second, first), slices.Clone(first), plain}
	for i := range frames {
		forged = append(forged, slices.Concat(frames[:i], []byte{frames[i] + 1}, frames[i+1:]))
	}
	for i, stored := range forged {
		e.CRC = checksum(stored)
		if _, err := e.unpack(nil, keys, stored); !errors.Is(err, ErrDamaged) {
			t.Errorf("case %d: %v", i, err)
		}
	}
	if _, err := keys.Content(NewKey(Pieces, 1, 1), object); !errors.Is(err, ErrDamaged) {
		t.Errorf("under another name: %v", err)
	}
}

// A release must read what an earlier one has written.
func TestTheBytesOfAnEncryptedObject(t *testing.T) {
	const stored = "a2xhbW0gYnVja2V0IDIKjAlZsBQCO3QAAAH0AAAANNasV/Hfgu8wzIeTui6F5fqGEbv+zW" +
		"Qc2qdBMhWHjo+KNM1kIwQHZmoLJaSg8FavG/vcxv84iQpF"
	keys, err := ReadKeyring(keyFile(t, firstKey))
	must(t, err)
	object, err := base64.StdEncoding.DecodeString(stored)
	must(t, err)
	if got, err := keys.Content(NewKey(Pieces, 1, 0), object); string(got) != strings.Repeat("batch", 100) {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestKeyFilesAsPeopleSaveThem(t *testing.T) {
	secret, _ := hex.DecodeString(firstKey)
	want := []KeyID{KeyID(derive(secret, "key id"))}
	utf16 := "\xff\xfe" + strings.Join(strings.Split(firstKey+"\r\n", ""), "\x00") + "\x00"
	for _, text := range []string{firstKey, "\ufeff" + firstKey + "\r\n\r\n", utf16, strings.ToUpper(firstKey),
		"# the backup\n\t" + firstKey + " # since May\n", `"` + firstKey + `" `, firstKey + "\n" + firstKey,
		base64.StdEncoding.EncodeToString(secret), base64.RawURLEncoding.EncodeToString(secret)} {
		if keys, err := ReadKeyring(keyFile(t, text)); err != nil || !slices.Equal(keys.IDs, want) {
			t.Errorf("%q: %v", text, err)
		}
	}
	for _, text := range []string{"", "# " + firstKey, firstKey[2:], firstKey + firstKey, "my password fbfb", string(secret)} {
		_, err := ReadKeyring(keyFile(t, text))
		if got := fmt.Sprint(err); !errors.Is(err, ErrKey) || !strings.Contains(got, "openssl") || strings.Contains(got, "fbfb") {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestOnlyAWholeObjectIsOfALaterRelease(t *testing.T) {
	object := (&Builder{data: []byte(framedHeader + "some content")}).Seal()
	object[len(headerPrefix)] ^= 1
	if _, err := noKeys().Content("k", object); !errors.Is(err, ErrDamaged) {
		t.Errorf("with a flipped bit: %v", err)
	}
	object = (&Builder{data: object}).Seal()
	if _, err := noKeys().Content("k", object); !errors.Is(err, ErrLater) {
		t.Errorf("with a checksum that matches: %v", err)
	}
}
