package bucket

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/storage/archive"
)

// writeKeys writes a key file with a key for each hexadecimal digit, and returns their ids. The first key is in use.
func writeKeys(t *testing.T, file, digits string) []archive.KeyID {
	var text strings.Builder
	for _, digit := range digits {
		text.WriteString(strings.Repeat(string(digit), 64) + "\n")
	}
	if err := os.WriteFile(file, []byte(text.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	keys, err := archive.ReadKeyring(file)
	if err != nil {
		t.Fatal(err)
	}
	return keys.IDs
}

// withKeys returns a rig whose two brokers have some keys.
func withKeys(t *testing.T, own, theirs string) *rig {
	file := filepath.Join(t.TempDir(), "keys")
	theirIDs := writeKeys(t, file, theirs)
	writeKeys(t, file, own)
	r := newRig(t, func(cfg *config.Broker, _ *coord.Bucket) { cfg.Bucket.KeyFile = file })
	r.other = func() (any, error) { return brokerKeys{IDs: theirIDs}, nil }
	return r
}

func TestWritingNeedsTheSameKeysOnAllBrokersAndARestoreAtLeastThose(t *testing.T) {
	const differ = "give all brokers the same bucket.key.file"
	for _, c := range []struct{ own, theirs, write, restore string }{
		{"abc", "abc", "", ""},
		{"abc", "acb", "", ""},
		{"ab", "ba", differ, ""},
		{"a", "ab", differ, ""},
		{"ab", "a", differ, differ},
		{"ab", "ac", differ, differ},
	} {
		t.Run(c.own+" and "+c.theirs, func(t *testing.T) {
			r := withKeys(t, c.own, c.theirs)
			wantError(t, r.chooseFormat(t.Context()), c.write)
			if isChosen := r.chosenFormat() != (archive.Format{}); isChosen != (c.write == "") {
				t.Errorf("the format is %+v", r.chosenFormat())
			}
			wantError(t, r.CheckRestore(t.Context()), c.restore)
		})
	}
}

func TestANewKeyWaitsForABrokerWhoseKeysAreUnknown(t *testing.T) {
	for want, response := range map[string]func() (any, error){
		"cannot compare the keys": func() (any, error) { return nil, errors.New("it has not responded") },
		"broker 2: no such file":  func() (any, error) { return brokerKeys{Error: "no such file"}, nil },
		"":                        func() (any, error) { return nil, ErrOff }, // it uploads nothing
	} {
		r := withKeys(t, "a", "a")
		r.other = response
		wantError(t, r.chooseFormat(t.Context()), want)
	}
}

func TestAKeyFileThatCannotReadTheBackupStopsTheRounds(t *testing.T) {
	r := withKeys(t, "a", "a")
	r.must(r.chooseFormat(t.Context()))
	p := &archive.Point{Key: somePoint}
	r.must(p.Put(t.Context(), r.objects, &archive.Point{}))
	r.must(r.changeStored(t.Context(), func(b *coord.Bucket) error {
		b.Point = string(p.Key)
		return nil
	}))
	replaceEverywhere := func(digits string) error {
		ids := writeKeys(t, r.cfg.KeyFile, digits)
		r.other = func() (any, error) { return brokerKeys{IDs: ids}, nil }
		return r.chooseFormat(t.Context())
	}
	if err := replaceEverywhere("b"); !errors.Is(err, archive.ErrKey) {
		t.Errorf("without the key of the newest point: %v", err)
	}
	r.must(replaceEverywhere("ba"))
}
