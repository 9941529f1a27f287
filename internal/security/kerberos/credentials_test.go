package kerberos

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"testing"

	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/types"

	"klamm/internal/testkit/fuzz"
)

// cacheOf returns a file of kinit with one ticket. It has one address, whatever number it claims.
func cacheOf(t testing.TB, version byte, addresses int32) []byte {
	issued, err := issue(t)
	if err != nil {
		t.Fatal(err)
	}
	sealed, err := issued.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	file := []byte{5, version}
	add := func(fields ...any) {
		for _, field := range fields {
			if text, ok := field.(string); ok {
				file, field = binary.BigEndian.AppendUint32(file, uint32(len(text))), []byte(text)
			}
			if file, err = binary.Append(file, binary.BigEndian, field); err != nil {
				t.Fatal(err)
			}
		}
	}
	keyType := []int16{int16(cipher), int16(cipher)}
	if version == 4 {
		add([]int16{12, 1, 8}, int64(0)) // the header, with the offset of the KDC's clock
		keyType = keyType[:1]
	}
	add([]int32{1, 1}, testRealm, "alice")
	add([]int32{1, 1}, testRealm, "alice", []int32{2, 2}, testRealm, "krbtgt", testRealm, keyType, "key")
	add([]int32{0, 0, math.MaxInt32, 0}, false, int32(0)) // times and flags
	add(addresses, int16(2), "\x7f\x00\x00\x01", int32(0), string(sealed), "")
	return file
}

func writeFile(t *testing.T, file string, data []byte) {
	if err := os.WriteFile(file, data, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestOnlyCompleteTicketCachesAreRead(t *testing.T) {
	dir := t.TempDir()
	for _, version := range []byte{3, 4} {
		data := cacheOf(t, version, 1)
		for n := range len(data) + 1 {
			c := Credentials{Cache: filepath.Join(dir, fmt.Sprint(version, "-", n))}
			writeFile(t, c.Cache, data[:n])
			if got, err := c.readCache(); (err == nil && got.client.PrincipalNameString() == "alice") != (n == len(data)) {
				t.Errorf("version %d, %d of %d bytes: %v", version, n, len(data), err)
			}
		}
	}
}

func TestAWrongCountInATicketCacheTakesNoMemory(t *testing.T) {
	c, data := Credentials{Cache: filepath.Join(t.TempDir(), "cache")}, cacheOf(t, 4, 1<<22)
	writeFile(t, c.Cache, data)
	fuzz.LimitAllocations(t, fuzz.Small, len(data))
	if _, err := c.readCache(); err == nil {
		t.Error("the file is accepted")
	}
}

// FuzzFilesAndOffers passes its input to a client as a ticket cache, a keytab and a broker's answer.
func FuzzFilesAndOffers(f *testing.F) {
	login := &Login{key: types.EncryptionKey{KeyType: cipher, KeyValue: bytes.Repeat([]byte{1}, len(keysOf(f, service, "").Entries[0].Key.KeyValue))}}
	offer, err := wrapLayers(gssapi.WrapToken{Flags: 1}, login.key, keyusage.GSSAPI_ACCEPTOR_SEAL)
	if err == nil {
		_, err = login.Finish(offer)
	}
	if err != nil {
		f.Fatal(err)
	}
	keys, err := keysOf(f, service, "secret").Marshal()
	if err != nil {
		f.Fatal(err)
	}
	for _, seed := range [][]byte{offer, keys, cacheOf(f, 3, 1), cacheOf(f, 4, 1)} {
		f.Add(seed)
	}
	file := filepath.Join(f.TempDir(), "file")
	f.Fuzz(func(t *testing.T, data []byte) {
		fuzz.LimitAllocations(t, fuzz.Small, len(data))
		writeFile(t, file, data)
		_, _ = Credentials{Cache: file}.readCache()
		_, _ = readKeytab(file)
		_, _ = login.Finish(data)
	})
}
