package record

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/klauspost/compress/zstd"

	"klamm/internal/testkit/fuzz"
)

// zstdWithWindow compresses like a producer that does not know the size in advance.
func zstdWithWindow(t *testing.T, content []byte, windowLog byte) []byte {
	var out bytes.Buffer
	w, err := zstd.NewWriter(&out, zstd.WithWindowSize(min(1<<windowLog, 16<<20)), zstd.WithEncoderConcurrency(1))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.Write(content); errors.Join(err, w.Flush(), w.Close()) != nil {
		t.Fatal("cannot compress")
	}
	out.Bytes()[zstdWindowAt] = (windowLog - zstdWindowLogMin) << 3
	return out.Bytes()
}

func copyZstd(to io.Writer, src []byte) error {
	s, err := openZstd(src)
	if err != nil {
		return err
	}
	defer s.close()
	_, err = io.Copy(to, s)
	return err
}

func TestAZstdStreamDoesNotAllocateAClaimedWindow(t *testing.T) {
	src := zstdWithWindow(t, make([]byte, 5<<20), 27)
	fuzz.LimitAllocations(t, 2*windowMax, 0)
	if err := copyZstd(io.Discard, src); err != nil {
		t.Error(err)
	}
}

func TestAZstdStreamDoesNotAllocateAClaimedContentSize(t *testing.T) {
	src := []byte{0x28, 0xb5, 0x2f, 0xfd, 0xa0, 0, 0, 0, 4, 8, 0, 0, 'a', 9, 0, 0, 'b'} // claims 64 MiB, and has 2 bytes
	fuzz.LimitAllocations(t, fuzz.Small, 0)
	if err := copyZstd(io.Discard, src); !errors.Is(err, errMalformed) {
		t.Errorf("got %v", err)
	}
}

func TestAReducedZstdWindowReachesTheStartOfItsFrame(t *testing.T) {
	noise := make([]byte, 64<<10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	far := slices.Concat(noise, make([]byte, windowMax+1<<20), noise)
	second := zstdWithWindow(t, far, 27)
	if len(second) > len(noise)*3/2 {
		t.Fatal("the end of the frame does not refer to its start")
	}
	src := slices.Concat(zstdWithWindow(t, noise, 17), second)
	stored := bytes.Clone(src)
	var got bytes.Buffer
	if err := copyZstd(&got, src); err != nil || !bytes.Equal(got.Bytes(), slices.Concat(noise, far)) {
		t.Errorf("got %d bytes, %v", got.Len(), err)
	}
	if !bytes.Equal(src, stored) {
		t.Error("reading has changed the batch")
	}
}
