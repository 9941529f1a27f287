package certs

import (
	"bytes"
	"crypto"
	"crypto/sha1"
	"crypto/subtle"
	"errors"
	"slices"

	"golang.org/x/crypto/cryptobyte"
)

// The algorithms that protect the keys of Java's own formats.
const (
	oidJKSKey   = "1.3.6.1.4.1.42.2.17.1.1"
	oidJCEKSKey = "1.3.6.1.4.1.42.2.19.1"
)

// isJKS reports whether data is JKS or JCEKS, which differ in the protection of keys.
func isJKS(data []byte) bool {
	return bytes.HasPrefix(data, []byte{0xfe, 0xed, 0xfe, 0xed}) || bytes.HasPrefix(data, []byte{0xce, 0xce, 0xce, 0xce})
}

// parseJKS parses a store in Java's format. As in Java, the checksum is only verified with a password.
func parseJKS(data []byte, password string) (*store, error) {
	const magicBytes, timeBytes, keyTag, certificateTag = 4, 8, 1, 2
	s, out := cryptobyte.String(data), &store{}
	var version, entries uint32
	var name cryptobyte.String
	readBytes := func(b *[]byte) bool {
		var n uint32
		return s.ReadUint32(&n) && s.ReadBytes(b, int(n))
	}
	if !s.Skip(magicBytes) || !s.ReadUint32(&version) || !s.ReadUint32(&entries) {
		return nil, errDamaged
	}
	for range entries {
		var entry keyEntry
		tag, certificates := uint32(0), uint32(1)
		if !s.ReadUint32(&tag) || !s.ReadUint16LengthPrefixed(&name) || !s.Skip(timeBytes) ||
			tag == keyTag && (!readBytes(&entry.key) || !s.ReadUint32(&certificates)) {
			return nil, errDamaged
		}
		if tag != keyTag && tag != certificateTag {
			return nil, errors.New("it has an entry that is neither a private key nor a certificate: convert it with keytool -importkeystore -deststoretype PKCS12")
		}
		for range certificates {
			var der []byte
			// From version 2 on, a certificate begins with the name of its type.
			if version > 1 && !s.ReadUint16LengthPrefixed(&name) || !readBytes(&der) {
				return nil, errDamaged
			}
			entry.chain = append(entry.chain, der)
		}
		if len(entry.chain) > 0 {
			out.trusted = append(out.trusted, entry.chain[0])
		}
		if tag == keyTag {
			out.keys = append(out.keys, entry)
		}
	}
	if len(s) < sha1.Size {
		return nil, errDamaged
	}
	content := data[:len(data)-len(s)]
	if password != "" && !slices.ContainsFunc(jksPasswords(password), func(p []byte) bool {
		return sha1.Sum(slices.Concat(p, []byte("Mighty Aphrodite"), content)) == [sha1.Size]byte(s) // the text is a constant of the format
	}) {
		return nil, errPassword
	}
	return out, nil
}

// jksPasswords returns the forms of a password: Java's, and that of programs which take each byte for a character.
func jksPasswords(password string) [][]byte {
	var wide []byte
	for _, b := range []byte(password) {
		wide = append(wide, 0, b)
	}
	return [][]byte{javaChars(password), wide}
}

// jksDecrypt decrypts a key of JKS: a salt, the key under a stream of SHA-1 sums, and a checksum.
func jksDecrypt(data []byte, password string) ([]byte, error) {
	if len(data) < 2*sha1.Size {
		return nil, errDamaged
	}
	for _, p := range jksPasswords(password) {
		plain, sum := slices.Clone(data[sha1.Size:len(data)-sha1.Size]), [sha1.Size]byte(data)
		for part := range slices.Chunk(plain, sha1.Size) {
			sum = sha1.Sum(slices.Concat(p, sum[:]))
			subtle.XORBytes(part, part, sum[:])
		}
		if sum = sha1.Sum(slices.Concat(p, plain)); bytes.HasSuffix(data, sum[:]) {
			return plain, nil
		}
	}
	return nil, errPassword
}

// jceksKey derives the key and the initial vector of Java's PBEWithMD5AndTripleDES from each half of the salt.
func jceksKey(password string, salt []byte, iterations int) (key, iv []byte) {
	first, second := slices.Clone(salt[:4]), salt[4:]
	if bytes.Equal(first, second) {
		slices.Reverse(first)
	}
	sums := slices.Concat(iterate(crypto.MD5, first, []byte(password), iterations), iterate(crypto.MD5, second, []byte(password), iterations))
	return sums[:24], sums[24:]
}
