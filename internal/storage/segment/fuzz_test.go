package segment

import (
	"bytes"
	"testing"

	"klamm/internal/storage/producer"
	"klamm/internal/testkit/fuzz"
)

func FuzzDecodeAborted(f *testing.F) {
	f.Add(encodeAborted(producer.Abort{ProducerID: 1, First: 2, Last: 3, LastStable: 4}))
	f.Add(make([]byte, 33))
	f.Fuzz(func(t *testing.T, b []byte) {
		fuzz.LimitAllocations(t, fuzz.Small, len(b))
		entries, err := decodeAborted(b)
		if err != nil {
			return
		}
		var again []byte
		for _, e := range entries {
			again = append(again, encodeAborted(e)...)
		}
		if !bytes.Equal(again, b) {
			t.Errorf("%x, again %x", b, again)
		}
	})
}
