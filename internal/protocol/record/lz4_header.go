package record

import (
	"encoding/binary"
	"math/bits"
)

// lz4MagicSize is the size of an LZ4 frame's magic number. The frame's descriptor follows: flags, block size,
// optionally the content size (8 bytes) and a dictionary id (4 bytes), depending on the flags, and a checksum of one
// byte.
const lz4MagicSize = 4

// lz4DescriptorEnd returns the position of the descriptor's checksum.
func lz4DescriptorEnd(frame []byte) int {
	end := lz4MagicSize + 2
	if frame[lz4MagicSize]&lz4ContentSize != 0 {
		end += 8
	}
	if frame[lz4MagicSize]&lz4Dictionary != 0 {
		end += 4
	}
	return end
}

// lz4BlockMax returns the most content that a block of the frame may have.
func lz4BlockMax(frame []byte) int { return 1 << (8 + 2*(frame[lz4MagicSize+1]&lz4BlockSizeBits>>4)) }

// setLZ4HeaderChecksum writes the checksum of an LZ4 frame's descriptor. Kafka's clients before 0.10 include the magic
// number in it. Messages of magic 0 require that (broken), and all others forbid it (KAFKA-3160).
func setLZ4HeaderChecksum(frame []byte, broken bool) {
	if len(frame) <= lz4MagicSize {
		return
	}
	end := lz4DescriptorEnd(frame)
	if end >= len(frame) {
		return
	}
	start := lz4MagicSize
	if broken {
		start = 0
	}
	frame[end] = byte(xxHash32(frame[start:end]) >> 8)
}

const (
	xxPrime1 uint32 = 2654435761
	xxPrime2 uint32 = 2246822519
	xxPrime3 uint32 = 3266489917
	xxPrime4 uint32 = 668265263
	xxPrime5 uint32 = 374761393
)

// xxHash32 returns the XXH32 hash with seed 0.
func xxHash32(b []byte) uint32 {
	size := uint32(len(b))
	h := xxPrime5
	if len(b) >= 16 {
		var seed uint32 // a variable, because the initial values overflow
		v1, v2, v3, v4 := seed+xxPrime1+xxPrime2, seed+xxPrime2, seed, seed-xxPrime1
		for i := 0; i < len(b)-15; i += 16 {
			s := b[i : i+16 : i+16]
			v1, v2, v3, v4 = xxRound(v1, s[0:]), xxRound(v2, s[4:]), xxRound(v3, s[8:]), xxRound(v4, s[12:])
		}
		b = b[len(b)&^15:]
		h = bits.RotateLeft32(v1, 1) + bits.RotateLeft32(v2, 7) + bits.RotateLeft32(v3, 12) + bits.RotateLeft32(v4, 18)
	}
	h += size
	for ; len(b) >= 4; b = b[4:] {
		h = bits.RotateLeft32(h+binary.LittleEndian.Uint32(b)*xxPrime3, 17) * xxPrime4
	}
	for _, c := range b {
		h = bits.RotateLeft32(h+uint32(c)*xxPrime5, 11) * xxPrime1
	}
	h = (h ^ h>>15) * xxPrime2
	h = (h ^ h>>13) * xxPrime3
	return h ^ h>>16
}

func xxRound(lane uint32, b []byte) uint32 {
	return bits.RotateLeft32(lane+binary.LittleEndian.Uint32(b)*xxPrime2, 13) * xxPrime1
}
