package certs

import (
	"encoding/asn1"
	"errors"
	"slices"
)

// element is a value of ASN.1 in BER. Unlike the DER that encoding/asn1 reads, BER may leave lengths open and split
// strings, and some programs write PKCS12 so. The zero element stands for one that is absent.
type element struct {
	tag      byte
	raw      []byte // with tag and length
	content  []byte // of a primitive value
	children []element
}

const (
	tagInteger     = 0x02
	tagSequence    = 0x30
	tagConstructed = 0x20
	berDepthMax    = 32
	berElementsMax = 1 << 17 // Java's file of all public authorities has about 2,000 at one level
)

var errDamaged = errors.New("it is damaged or incomplete")

// parseBER parses the first value of data.
func parseBER(data []byte) (element, error) {
	left := berElementsMax
	e, ok := readElement(data, 0, &left)
	if !ok {
		return element{}, errDamaged
	}
	return e, nil
}

func readElement(data []byte, depth int, left *int) (element, bool) {
	if *left--; len(data) < 2 || depth > berDepthMax || *left < 0 {
		return element{}, false
	}
	e, size, body := element{tag: data[0]}, uint64(data[1]), data[2:]
	open := size == 0x80 && e.tag&tagConstructed != 0
	if size >= 0x80 {
		digits := int(size & 0x7f)
		if digits > min(4, len(body)) {
			return e, false
		}
		for size = 0; digits > 0; digits-- {
			size, body = size<<8|uint64(body[0]), body[1:]
		}
	}
	if size > uint64(len(body)) {
		return e, false
	}
	header := len(data) - len(body)
	if !open {
		body, e.raw = body[:size], data[:header+int(size)]
	}
	if e.tag&tagConstructed == 0 {
		e.content = body
		return e, true
	}
	for open || len(body) > 0 {
		if open && len(body) >= 2 && body[0] == 0 && body[1] == 0 {
			e.raw = data[:len(data)-len(body)+2]
			break
		}
		child, ok := readElement(body, depth+1, left)
		if !ok {
			return e, false
		}
		e.children, body = append(e.children, child), body[len(child.raw):]
	}
	return e, true
}

// at returns a descendant by its indexes.
func (e element) at(path ...int) element {
	for _, i := range path {
		if i >= len(e.children) {
			return element{}
		}
		e = e.children[i]
	}
	return e
}

// bytes returns the content of a string, which may be in pieces or inside a tag.
func (e element) bytes() []byte {
	out := slices.Clip(e.content)
	for _, c := range e.children {
		out = append(out, c.bytes()...)
	}
	return out
}

// oid returns an object identifier with dots, or "".
func (e element) oid() string {
	var id asn1.ObjectIdentifier
	_, _ = asn1.Unmarshal(e.raw, &id) // it stays empty after an error
	return id.String()
}

// number returns an integer, or 0.
func (e element) number() int {
	var n int32
	_, _ = asn1.Unmarshal(e.raw, &n) // it stays 0 after an error
	return int(n)
}
