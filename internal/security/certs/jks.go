package certs

import (
	"bytes"
	"errors"

	"github.com/pavlo-v-chernykh/keystore-go/v4"
	"golang.org/x/crypto/cryptobyte"
)

// loadJKS parses a store in Java's format. The library allocates memory for each length before it reads the data. So
// the lengths are checked first: a damaged file that is reloaded must not end the broker.
func loadJKS(data []byte, password string) (keystore.KeyStore, error) {
	store := keystore.New()
	if !hasValidLengths(data) {
		return store, errors.New("the JKS file is damaged or incomplete")
	}
	return store, store.Load(bytes.NewReader(data), []byte(password))
}

// hasValidLengths reports whether all entries of a JKS file end inside it.
func hasValidLengths(s cryptobyte.String) bool {
	const magicBytes, timeBytes, privateKeyTag = 4, 8, 1
	var version, entries uint32
	var text cryptobyte.String
	skipBytes := func() bool {
		var n uint32
		return s.ReadUint32(&n) && s.Skip(int(n))
	}
	if !s.Skip(magicBytes) || !s.ReadUint32(&version) || !s.ReadUint32(&entries) {
		return false
	}
	for range entries {
		tag, certificates := uint32(0), uint32(1)
		if !s.ReadUint32(&tag) || !s.ReadUint16LengthPrefixed(&text) || !s.Skip(timeBytes) {
			return false
		}
		if tag == privateKeyTag && (!skipBytes() || !s.ReadUint32(&certificates)) {
			return false
		}
		for range certificates {
			// From version 2 on, a certificate begins with the name of its type.
			if version > 1 && !s.ReadUint16LengthPrefixed(&text) || !skipBytes() {
				return false
			}
		}
	}
	return true
}
