package certs

import (
	"bytes"
	"crypto"
	"crypto/aes"
	"crypto/cipher"
	"crypto/des"
	_ "crypto/md5" // for crypto.MD5
	"crypto/pbkdf2"
	"crypto/rc4"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"unicode/utf16"

	"golang.org/x/crypto/scrypt"
)

// Stores live for many years, so this file has the old ciphers of Java and OpenSSL, too. It only decrypts local files.

var errPassword = errors.New("the password is wrong")

// iterationsMax is Java's limit. It keeps a damaged file from stopping a broker for hours.
const iterationsMax = 5_000_000

const (
	oidPKCS5  = "1.2.840.113549.1.5."
	oidPKCS12 = "1.2.840.113549.1.12."
	oidNIST   = "2.16.840.1.101.3.4."
	oidRSADSI = "1.2.840.113549."
)

// hashes has the hash functions by their identifiers, and by those of their HMACs.
var hashes = map[string]crypto.Hash{
	"1.3.14.3.2.26": crypto.SHA1, oidRSADSI + "2.7": crypto.SHA1,
	oidNIST + "2.4": crypto.SHA224, oidRSADSI + "2.8": crypto.SHA224,
	oidNIST + "2.1": crypto.SHA256, oidRSADSI + "2.9": crypto.SHA256,
	oidNIST + "2.2": crypto.SHA384, oidRSADSI + "2.10": crypto.SHA384,
	oidNIST + "2.3": crypto.SHA512, oidRSADSI + "2.11": crypto.SHA512,
	oidNIST + "2.5": crypto.SHA512_224, oidRSADSI + "2.12": crypto.SHA512_224,
	oidNIST + "2.6": crypto.SHA512_256, oidRSADSI + "2.13": crypto.SHA512_256,
}

type blockCipher struct {
	keyBytes int
	new      func(key []byte) (cipher.Block, error)
}

var (
	tripleDES = blockCipher{24, des.NewTripleDESCipher}
	// pbes2Ciphers are those of RFC 8018, and pkcs12Ciphers those of RFC 7292, appendix C. RC4 has no blocks.
	pbes2Ciphers = map[string]blockCipher{
		oidNIST + "1.2": {16, aes.NewCipher}, oidNIST + "1.22": {24, aes.NewCipher}, oidNIST + "1.42": {32, aes.NewCipher}, oidRSADSI + "3.7": tripleDES,
	}
	pkcs12Ciphers = map[string]blockCipher{
		oidPKCS12 + "1.1": {16, nil}, oidPKCS12 + "1.2": {5, nil}, oidPKCS12 + "1.3": tripleDES, oidPKCS12 + "1.5": {16, newRC2}, oidPKCS12 + "1.6": {5, newRC2},
	}
)

func unsupported(id string) error {
	return fmt.Errorf("it is protected by the algorithm %s, which klamm does not have: write it again with the defaults of keytool or OpenSSL", id)
}

// decrypt returns the ASN.1 value that is encrypted in data.
func decrypt(algorithm element, data []byte, password string) (element, error) {
	id, params := algorithm.at(0).oid(), algorithm.at(1)
	salt, iterations := params.at(0).bytes(), params.at(1).number()
	if iterations > iterationsMax {
		return element{}, errDamaged
	}
	c, isPKCS12 := pkcs12Ciphers[id]
	var key, iv []byte
	switch {
	case isPKCS12:
		key, iv = pkcs12Key(crypto.SHA1, 1, password, salt, iterations, c.keyBytes), pkcs12Key(crypto.SHA1, 2, password, salt, iterations, 8)
	case id == oidPKCS5+"3": // MD5 and DES, the default of OpenSSL 1.0
		sum := iterate(crypto.MD5, slices.Concat([]byte(password), salt), nil, iterations)
		c, key, iv = blockCipher{8, des.NewCipher}, sum[:8], sum[8:]
	case id == oidPKCS5+"13":
		var err error
		if c = pbes2Ciphers[params.at(1, 0).oid()]; c.new == nil {
			return element{}, unsupported(params.at(1, 0).oid())
		}
		if key, err = deriveKey(params.at(0), password, c.keyBytes); err != nil {
			return element{}, err
		}
		iv = params.at(1, 1).bytes()
	case id == oidJCEKSKey && len(salt) == 8:
		c = tripleDES
		key, iv = jceksKey(password, salt, iterations)
	case id == oidJKSKey:
		return decrypted(jksDecrypt(data, password))
	default:
		return element{}, unsupported(id)
	}
	return decrypted(c.decrypt(key, iv, data))
}

// decrypted parses the result of a decryption. With a wrong password, that is noise.
func decrypted(plain []byte, err error) (element, error) {
	if err != nil {
		return element{}, err
	}
	e, err := parseBER(plain)
	if err != nil || e.tag != tagSequence || len(e.raw) != len(plain) {
		return element{}, errPassword
	}
	return e, nil
}

func (c blockCipher) decrypt(key, iv, data []byte) ([]byte, error) {
	plain := make([]byte, len(data))
	if c.new == nil {
		stream, err := rc4.NewCipher(key)
		if err == nil {
			stream.XORKeyStream(plain, data)
		}
		return plain, err
	}
	block, err := c.new(key)
	if err != nil || len(iv) != block.BlockSize() || len(data) == 0 || len(data)%len(iv) != 0 {
		return nil, errDamaged
	}
	cipher.NewCBCDecrypter(block, iv).CryptBlocks(plain, data)
	padding := int(plain[len(plain)-1])
	if padding > len(iv) {
		return nil, errPassword
	}
	return plain[:len(plain)-padding], nil
}

// deriveKey runs PBKDF2 or scrypt. With a size of 0, the parameters have it.
func deriveKey(algorithm element, password string, size int) ([]byte, error) {
	id, params := algorithm.at(0).oid(), algorithm.at(1)
	salt, cost := params.at(0).bytes(), params.at(1).number()
	if size == 0 {
		size = params.at(2).number()
	}
	if cost < 1 || cost > iterationsMax || size < 1 || size > 128 {
		return nil, errDamaged
	}
	switch id {
	case oidPKCS5 + "12":
		h := crypto.SHA1
		if last := params.at(len(params.children) - 1); last.tag == tagSequence {
			if h = hashes[last.at(0).oid()]; h == 0 {
				return nil, unsupported(last.at(0).oid())
			}
		}
		return pbkdf2.Key(h.New, password, salt, cost, size)
	case "1.3.6.1.4.1.11591.4.11":
		r, p := params.at(2).number(), params.at(3).number()
		if r < 1 || p < 1 || p > 16 || r > 1<<19/cost { // at most 64 MiB
			return nil, errDamaged
		}
		return scrypt.Key([]byte(password), salt, cost, r, p, size)
	}
	return nil, unsupported(id)
}

// iterate hashes data, and then each sum again, always with the suffix.
func iterate(h crypto.Hash, data, suffix []byte, iterations int) []byte {
	sum := h.New()
	data = slices.Clone(data)
	for range max(iterations, 1) {
		sum.Reset()
		sum.Write(data)
		sum.Write(suffix)
		data = sum.Sum(data[:0])
	}
	return data
}

// javaChars returns a password as Java holds it, in UTF-16.
func javaChars(password string) []byte {
	var out []byte
	for _, unit := range utf16.Encode([]rune(password)) {
		out = binary.BigEndian.AppendUint16(out, unit)
	}
	return out
}

// pkcs12Key derives a key (purpose 1), an initial vector (2) or the key of a MAC (3), by RFC 7292, appendix B.
func pkcs12Key(h crypto.Hash, purpose byte, password string, salt []byte, iterations, size int) []byte {
	block := h.New().BlockSize()
	fill := func(b []byte) []byte {
		n := (len(b) + block - 1) / block * block
		return bytes.Repeat(b, n/max(len(b), 1)+1)[:n]
	}
	input := slices.Concat(fill(salt), fill(append(javaChars(password), 0, 0)))
	var out []byte
	for len(out) < size {
		sum := iterate(h, slices.Concat(bytes.Repeat([]byte{purpose}, block), input), nil, iterations)
		out = append(out, sum...)
		addend := fill(sum)
		for part := range slices.Chunk(input, block) {
			carry := 1
			for i := block - 1; i >= 0; i-- {
				carry += int(part[i]) + int(addend[i])
				part[i], carry = byte(carry), carry>>8
			}
		}
	}
	return out[:size]
}
