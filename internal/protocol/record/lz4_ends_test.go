package record

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"
)

// lz4Sequence returns literals and a match. Without a match, it is the last sequence of a block.
func lz4Sequence(literals []byte, match, offset int) []byte {
	length := func(n int) []byte {
		if n < 15 {
			return nil
		}
		return append(bytes.Repeat([]byte{255}, (n-15)/255), byte((n-15)%255))
	}
	s := slices.Concat([]byte{byte(min(len(literals), 15) << 4)}, length(len(literals)), literals)
	if match == 0 {
		return s
	}
	s[0] |= byte(min(match-4, 15))
	return append(binary.LittleEndian.AppendUint16(s, uint16(offset)), length(match-4)...)
}

// lz4Ending is a block by its last match. last is the number of literals after that, or -1 if no sequence follows.
type lz4Ending struct{ size, literals, match, offset, last int }

func (e lz4Ending) block(text func(n int) []byte) []byte {
	const first = 40
	filler := e.size - first - e.literals - e.match - max(e.last, 0)
	block := slices.Concat(lz4Sequence(text(first), filler, first), lz4Sequence(text(e.literals), e.match, e.offset))
	if e.last >= 0 {
		block = append(block, lz4Sequence(text(e.last), 0, 0)...)
	}
	return block
}

func frameOfLZ4Blocks(blocks ...[]byte) []byte {
	frame := []byte{0x04, 0x22, 0x4d, 0x18, 0x60, 0x40, 0x82}
	for _, block := range blocks {
		frame = append(binary.LittleEndian.AppendUint32(frame, uint32(len(block))), block...)
	}
	return append(frame, 0, 0, 0, 0)
}

func someText(n int) []byte { return []byte("the quick brown fox jumps over the lazy dog")[:n] }

// The verdicts are those of Kafka 4.4's Lz4BlockInputStream and of liblz4 1.9.4.
func TestProducersMayEndLZ4BlocksOnlyAsLiblz4Allows(t *testing.T) {
	const full = 64 << 10
	for ending, want := range map[lz4Ending]bool{
		{1000, 8, 8, 16, -1}:     false,
		{1000, 14, 300, 16, -1}:  false,
		{1000, 8, 8, 16, 0}:      false,
		{1000, 8, 8, 16, 4}:      false,
		{1000, 8, 4, 16, 5}:      true,
		{1000, 13, 8, 16, 0}:     false,
		{1000, 14, 8, 16, 0}:     true,
		{1000, 15, 8, 16, 4}:     false,
		{1000, 8, 19, 16, 3}:     false,
		{1000, 8, 19, 16, 4}:     true,
		{1000, 8, 600, 16, 2}:    false,
		{1000, 8, 600, 16, 3}:    true,
		{full, 8, 600, 16, 4}:    false,
		{full, 8, 6, 16, 5}:      false,
		{full, 8, 7, 16, 5}:      true,
		{full, 0, 4, 16, 6}:      false,
		{full - 2, 8, 4, 16, 5}:  false,
		{full - 3, 8, 4, 16, 5}:  true,
		{full, 14, 18, 16, 0}:    true,
		{full, 14, 18, 1, 0}:     false,
		{full - 5, 14, 18, 1, 0}: true,
	} {
		frame := frameOfLZ4Blocks(ending.block(someText), lz4Sequence(someText(20), 0, 0))
		for _, room := range []int{0, 2 * full} { // for the library's decoder, and for the fast one
			if _, err := decompress(make([]byte, 0, room), frame, LZ4, 2*full, true); (err == nil) != want {
				t.Errorf("%+v from a producer, with room for %d bytes: %v", ending, room, err)
			}
			if _, err := decompress(make([]byte, 0, room), frame, LZ4, 2*full, false); err != nil {
				t.Errorf("%+v from a log, with room for %d bytes: %v", ending, room, err)
			}
		}
	}
}

func TestABatchThatIsReadAsAStreamMayNotEndWithAnLZ4Match(t *testing.T) {
	good, bad := lz4Ending{60_000, 8, 8, 16, 5}.block(someText), lz4Ending{1000, 8, 8, 16, -1}.block(someText)
	b := first(t, sample(t, LZ4, 1))
	b.Raw = slices.Concat(b.Raw[:HeaderSize], frameOfLZ4Blocks(append(slices.Repeat([][]byte{good}, 100), bad)...))
	for _, strict := range []bool{false, true} {
		r := Reader{strict: strict}
		if err := r.Reset(b, 0); (err != nil) != strict || !strict && r.stream == nil {
			t.Errorf("strict %v: %v", strict, err)
		}
		r.Close()
	}
}

// The literals are of bytes that look like tokens, offsets and lengths.
func TestNoBadEndOfAnLZ4BlockLooksSafe(t *testing.T) {
	const full = 64 << 10
	rng := rand.New(rand.NewPCG(1, 2))
	text := func(n int) (b []byte) {
		for range n {
			b = append(b, []byte{0, 0, 1, 2, 0x10, 0x50, 0x60, 255}[rng.IntN(8)])
		}
		return b
	}
	room, safe := make([]byte, full), 0
	for range 50_000 {
		e := lz4Ending{size: []int{1000, full - rng.IntN(6)}[rng.IntN(2)], literals: rng.IntN(17),
			match: 4 + rng.IntN([]int{4, 20, 800}[rng.IntN(3)]), offset: 1 + rng.IntN(40), last: rng.IntN(12) - 1}
		block := e.block(text)
		n, ok := decodeLZ4Block(room, block, true)
		if !ok || n != e.size {
			t.Fatalf("%+v has %d bytes", e, n)
		}
		if hasSafeLZ4End(block, room[:n], full) {
			if err := checkLZ4Block(block, full); err != nil {
				t.Fatalf("%+v looks safe, and ends with %x: %v", e, block[len(block)-32:], err)
			}
			safe++
		}
	}
	if safe < 10_000 {
		t.Errorf("only %d blocks look safe", safe)
	}
}

func TestOwnLZ4BlocksEndAsLiblz4Allows(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	content := make([]byte, 70_000)
	for round := range 400 {
		size := 1 + rng.IntN(100)
		if round%20 == 0 {
			size = len(content) // a full block
		}
		for i := range size {
			content[i] = byte(rng.IntN(1 + round%7))
		}
		for _, level := range []int{0, 1} {
			frame, err := Compress(nil, content[:size], Compression{LZ4, level})
			if err != nil || checkLZ4Blocks(frame) != nil {
				t.Fatalf("%d bytes at level %d: %v, %v", size, level, err, checkLZ4Blocks(frame))
			}
		}
	}
}
