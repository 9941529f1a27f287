package wire

import (
	"io"
	"math/bits"
	"sync"
	"sync/atomic"

	"klamm/internal/base/budget"
)

const (
	minClassBits = 9  // 512 B, the smallest pooled buffer
	maxClassBits = 22 // 4 MiB, the largest pooled buffer; the garbage collector frees larger ones
)

// buffer is a pooled, reference-counted block of memory. It starts with one reference. The last release returns it to
// its pool.
type buffer struct {
	b    []byte
	refs atomic.Int32

	account *budget.Account // the account that counts the memory; may be nil
	counted int64
	dropped int // bytes of the frame that skimProduce has not kept
}

// count charges the buffer's memory to an account until the last release, without waiting for room.
func (b *buffer) count(account *budget.Account) {
	b.account, b.counted = account, int64(cap(b.b))
	account.Add(b.counted)
}

// pools[i] holds buffers with a capacity of at least 1<<(minClassBits+i) bytes.
var pools [maxClassBits - minClassBits + 1]sync.Pool

// getBuffer returns an empty buffer with room for at least n bytes.
func getBuffer(n int) *buffer {
	class := max(bits.Len(uint(max(n, 1)-1)), minClassBits)
	if class > maxClassBits {
		buf := &buffer{b: make([]byte, 0, n)}
		buf.refs.Store(1)
		return buf
	}
	buf, ok := pools[class-minClassBits].Get().(*buffer)
	if !ok {
		buf = &buffer{b: make([]byte, 0, 1<<class)}
	}
	buf.refs.Store(1)
	return buf
}

// capacityFor returns the capacity of the buffer for n bytes.
func capacityFor(n int) int {
	if n > 1<<maxClassBits {
		return n
	}
	return 1 << max(bits.Len(uint(max(n, 1)-1)), minClassBits)
}

// retain adds a reference.
func (b *buffer) retain() {
	if b.refs.Add(1) <= 1 {
		panic("wire: buffer retained after its last release")
	}
}

// release drops a reference.
func (b *buffer) release() {
	switch left := b.refs.Add(-1); {
	case left > 0:
		return
	case left < 0:
		panic("wire: buffer released too often")
	}
	if b.account != nil {
		b.account.Give(b.counted)
		b.account, b.counted = nil, 0
	}
	class := bits.Len(uint(cap(b.b))) - 1 // the largest class whose minimum capacity this buffer has
	if class < minClassBits || class > maxClassBits {
		return
	}
	b.b, b.dropped = b.b[:0], 0
	pools[class-minClassBits].Put(b)
}

// unboundedBuffer allocates memory whose size no client can influence.
func unboundedBuffer(n int, _ int64) (*buffer, error) { return getBuffer(n), nil }

// frameGrowth is the factor by which the buffer of a frame may grow when it is full.
const frameGrowth = 8

// nextSize returns the size of the next buffer for a frame of n bytes. The sizes are chosen from the end, so that the
// last two buffers together are only an eighth larger than the frame.
func nextSize(have, n int) int {
	for n > have*frameGrowth {
		n = (n + frameGrowth - 1) / frameGrowth
	}
	return n
}

// FrameMemory returns the most memory that a frame of n bytes needs while it arrives.
func FrameMemory(n int) int64 {
	if n <= trustedStart {
		return int64(capacityFor(n))
	}
	return int64(capacityFor(n) + max(capacityFor(n/frameGrowth+1), min(capacityFor(n)/2, trustedMax)))
}

// readFrame reads exactly n bytes. It begins with at most trusted bytes of memory, and takes more when they are full.
// So a false length costs at most frameGrowth times the bytes that have arrived. trusted is at least 1. allocate
// returns the memory.
func readFrame(r io.Reader, n, trusted int, allocate func(n int, held int64) (*buffer, error)) (*buffer, error) {
	buf, err := allocate(min(n, trusted), 0)
	if err != nil {
		return nil, err
	}
	for {
		have := len(buf.b)
		want := min(n, cap(buf.b))
		if _, err := io.ReadFull(r, buf.b[have:want]); err != nil {
			buf.release()
			return nil, err
		}
		buf.b = buf.b[:want]
		if want == n {
			return buf, nil
		}
		grown, err := allocate(nextSize(want, n), buf.counted)
		if err != nil {
			buf.release()
			return nil, err
		}
		grown.b = append(grown.b, buf.b...)
		buf.release()
		buf = grown
	}
}
