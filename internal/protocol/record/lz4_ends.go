package record

import (
	"encoding/binary"
	"errors"
)

// An LZ4 block is a series of sequences: a token, literals, and a match that repeats earlier output. The last sequence
// has only literals. The format keeps matches away from the end of a block, and liblz4 relies on that in Kafka's
// consumers and in librdkafka. The library that klamm uses does not check it.

const (
	lz4LastLiterals = 5  // the bytes of literals that end a block
	lz4LastMatch    = 12 // the last match begins this far before the end
	lz4MinMatch     = 4
	lz4LongLength   = 15 // in a half of a token: further bytes add to the length
)

var errLZ4End = errors.New("consumers need blocks that end with five literals, and whose last match begins twelve " +
	"bytes before the end; use another lz4 library in the producer")

// checkLZ4Blocks is checkLZ4Block for all blocks of a frame that has passed checkLZ4Frame.
func checkLZ4Blocks(frame []byte) error {
	for rest := frame[lz4DescriptorEnd(frame)+1:]; binary.LittleEndian.Uint32(rest) != 0; {
		header := binary.LittleEndian.Uint32(rest)
		block := rest[4:][:header&^lz4Uncompressed]
		if header&lz4Uncompressed == 0 {
			if err := checkLZ4Block(block, lz4BlockMax(frame)); err != nil {
				return err
			}
		}
		if rest = rest[4+len(block):]; frame[lz4MagicSize]&lz4BlockChecksum != 0 {
			rest = rest[4:]
		}
	}
	return nil
}

// checkLZ4Block returns an error if liblz4 refuses the end of a block. That accepts a few more ends than the format
// does, because it only knows the room for the content, and skips checks for short sequences.
func checkLZ4Block(block []byte, room int) error {
	at, size := 0, 0
	length := func(half byte) int {
		n := int(half)
		for more := half == lz4LongLength; more && at < len(block) && n <= room; at++ {
			n += int(block[at])
			more = block[at] == 255
		}
		return n
	}
	for at < len(block) {
		token := block[at]
		at++
		isUnchecked := token>>4 != lz4LongLength && len(block)-at > 16 && room-size >= 32
		literals := length(token >> 4)
		if at, size = at+literals, size+literals; at > len(block) || size > room {
			return errMalformed
		}
		if at == len(block) {
			return nil
		}
		// An offset, a token and the last literals must follow.
		if !isUnchecked && (len(block)-at < 3+lz4LastLiterals || room-size < lz4LastMatch) {
			break
		}
		isLong := token&15 == lz4LongLength
		isUnchecked = isUnchecked && !isLong && binary.LittleEndian.Uint16(block[at:]) >= 8
		at += 2
		size += lz4MinMatch + length(token&15)
		if isLong && len(block)-at < lz4LastLiterals-1 || !isUnchecked && room-size < lz4LastLiterals {
			break
		}
	}
	return errLZ4End
}

// hasSafeLZ4End reports whether the content of a block proves that checkLZ4Block would accept it. That function must
// begin at the first sequence, which would add 60 % to the time of a decompression. This one tries each way in which
// the last bytes could be a bad end, and nearly always finds that they would have produced another content.
func hasSafeLZ4End(block, content []byte, room int) bool {
	if min(len(block), len(content)) < 32 || mayEndWithLZ4Match(block, content) {
		return false
	}
	for literals := range lz4LastMatch - lz4MinMatch {
		token, end := len(block)-literals-1, len(content)-literals
		if int(block[token]>>4) != literals || !mayEndWithLZ4Match(block[:token], content[:end]) {
			continue
		}
		if literals < lz4LastLiterals {
			return false
		}
		// In a full block, a short match begins too late. The byte before its offset is a literal, or else its token.
		for n := lz4MinMatch; room-(end-n) < lz4LastMatch; n++ {
			if before := block[token-3]; before == content[end-n-1] || int(before) == n-lz4MinMatch {
				return false
			}
		}
	}
	return true
}

// mayEndWithLZ4Match reports whether the last bytes of block can be a match that has produced the end of content. Such
// a match is an offset and any further bytes of its length, of which all but the last are 255.
func mayEndWithLZ4Match(block, content []byte) bool {
	last := len(content) - lz4MinMatch
	repeats := func(at int) bool {
		offset := int(binary.LittleEndian.Uint16(block[at:]))
		return offset <= last && string(content[last:]) == string(content[last-offset:][:lz4MinMatch])
	}
	return repeats(len(block)-2) || repeats(len(block)-3) || block[len(block)-2] == 255
}
