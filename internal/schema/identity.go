package schema

import (
	"crypto/sha256"
	"io"
	"slices"
)

// Identity is what the spellings of a schema have in common. It is small, so a registry can keep it for each version.
// Its methods compare two schemas of one type. They do not look at references.
type Identity struct {
	normalized digest // of the normalized text, without placeholders
	whole      digest // of Avro with its references filled in
	positions  digest // of the messages of Protobuf
	// converted is set for a descriptor, with each outline that another registry may have made of it. outline is set
	// for a text that may be the result of that.
	converted [2]digest
	outline   digest
}

// digest is a hash. The zero value stands for none.
type digest [sha256.Size]byte

func digestOf(text string) digest {
	h := sha256.New()
	_, _ = io.WriteString(h, text) // a hash never fails
	return digest(h.Sum(nil))
}

// Is reports whether a schema is a stored one in another spelling. Other registries store less than a descriptor has,
// so that also matches what they would have stored for it.
func (id Identity) Is(stored Identity) bool {
	return id.normalized == stored.normalized || stored.outline != digest{} && slices.Contains(id.converted[:], stored.outline)
}

// IsWhole reports whether two Avro schemas are the same once their references are filled in.
func (id Identity) IsWhole(stored Identity) bool {
	return id.whole != digest{} && id.whole == stored.whole
}

// HasPositionsOf reports whether records name the messages of two Protobuf schemas alike. Other types always do.
func (id Identity) HasPositionsOf(stored Identity) bool { return id.positions == stored.positions }
