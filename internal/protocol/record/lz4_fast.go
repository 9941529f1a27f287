package record

import (
	"encoding/binary"

	"github.com/pierrec/lz4/v4"
)

// decodeLZ4Frame appends the content of a usual frame to dst, if that fits into its capacity and a total length of
// limit. The library's Reader would copy each block twice, and allocate for each frame. In all other cases it returns
// false, and that Reader decides. FuzzFastLZ4 holds both to the same results. If strict is set, it only accepts what
// checkLZ4Blocks accepts.
func decodeLZ4Frame(dst, src []byte, limit int, strict bool) ([]byte, bool) {
	if checkLZ4Frame(src) != nil { // so the blocks lie within src, and only a checksum follows them
		return nil, false
	}
	frame, flags, descriptorEnd, blockMax := src, src[lz4MagicSize], lz4DescriptorEnd(src), lz4BlockMax(src)
	isUsual := flags&lz4BlockChecksum == 0 && blockMax >= 64<<10
	if !isUsual || src[descriptorEnd] != byte(xxHash32(src[lz4MagicSize:descriptorEnd])>>8) {
		return nil, false
	}
	start := len(dst)
	for src = src[descriptorEnd+1:]; binary.LittleEndian.Uint32(src) != 0; {
		header := binary.LittleEndian.Uint32(src)
		block := src[4:][:header&^lz4Uncompressed]
		src = src[4+len(block):]
		n, ok := decodeLZ4Block(dst[len(dst):min(cap(dst), limit, len(dst)+blockMax)], block, header&lz4Uncompressed == 0)
		if !ok || len(block) > blockMax {
			return nil, false
		}
		if strict && header&lz4Uncompressed == 0 && !hasSafeLZ4End(block, dst[len(dst):len(dst)+n], blockMax) &&
			checkLZ4Block(block, blockMax) != nil {
			return nil, false
		}
		dst = dst[:len(dst)+n]
	}
	if flags&lz4ContentChecksum != 0 && binary.LittleEndian.Uint32(src[4:]) != xxHash32(dst[start:]) {
		return nil, false
	}
	return dst, flags&lz4ContentSize == 0 || binary.LittleEndian.Uint64(frame[lz4MagicSize+2:]) == uint64(len(dst)-start)
}

// decodeLZ4Block writes the content of a block to the beginning of room. It returns false unless there is any.
func decodeLZ4Block(room, block []byte, isCompressed bool) (n int, ok bool) {
	if !isCompressed {
		return copy(room, block), len(block) <= len(room)
	}
	if len(room) == 0 { // the library's assembly would write to a nil slice
		return 0, false
	}
	n, err := lz4.UncompressBlock(block, room)
	return n, err == nil && n > 0
}
