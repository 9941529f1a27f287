package archive

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"klamm/internal/base/textfile"
)

// ErrKey reports an object that may be sound, but that the keys at hand do not open. It never proves a loss.
var ErrKey = errors.New("wrong or missing key")

// KeyID names an encryption key, and reveals nothing of it.
type KeyID [8]byte

// Unencrypted is the id for objects in clear. A key file must list it, or anybody who can write to the bucket could
// replace an encrypted backup by a forged one.
var Unencrypted KeyID

const unencryptedLine = "unencrypted"

// String returns the id as messages show it.
func (id KeyID) String() string {
	if id == Unencrypted {
		return unencryptedLine
	}
	return hex.EncodeToString(id[:])
}

// MarshalText returns the id in hexadecimal.
func (id KeyID) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, id[:]), nil }

// UnmarshalText reads the result of MarshalText.
func (id *KeyID) UnmarshalText(text []byte) error {
	if len(text) != hex.EncodedLen(len(id)) {
		return fmt.Errorf("%q is not the id of a key", text)
	}
	_, err := hex.Decode(id[:], text)
	return err
}

// Keyring has the keys of a key file. It is immutable.
type Keyring struct {
	// IDs has at least one id. The first is for new objects.
	IDs     []KeyID
	file    string
	secrets map[KeyID][]byte
}

func noKeys() *Keyring {
	return &Keyring{IDs: []KeyID{Unencrypted}, secrets: map[KeyID][]byte{Unencrypted: nil}}
}

const secretBytes = 32

// ReadKeyring reads a key file. Without a name, the keyring only has Unencrypted. No error quotes the file.
func ReadKeyring(file string) (*Keyring, error) {
	const advice = "make one with `openssl rand -hex 32`"
	if file == "" {
		return noKeys(), nil
	}
	r := &Keyring{file: file, secrets: map[KeyID][]byte{}}
	text, err := textfile.ReadCommented(file) // all else but ASCII is refused below
	if err != nil {
		return nil, fmt.Errorf("%w: cannot read the backup's key file: %w", ErrKey, err)
	}
	for number, line := range textfile.Lines(text) {
		line, _, _ = strings.Cut(line, "#")
		line = strings.Trim(strings.TrimSpace(line), `"'`)
		switch secret := decodeSecret(line); {
		case secret != nil:
			r.add(KeyID(derive(secret, "key id")), secret)
		case strings.EqualFold(line, unencryptedLine):
			r.add(Unencrypted, nil)
		case line != "":
			return nil, fmt.Errorf("%w: %w", ErrKey, textfile.Errorf(file, number,
				"a key is %d random bytes in hexadecimal or base64, and not a password; %s", secretBytes, advice))
		}
	}
	if len(r.IDs) == 0 {
		return nil, fmt.Errorf("%w: the file %s has no key; %s", ErrKey, file, advice)
	}
	return r, nil
}

func (r *Keyring) add(id KeyID, secret []byte) {
	if _, has := r.secrets[id]; !has {
		r.IDs, r.secrets[id] = append(r.IDs, id), secret
	}
}

// decodeSecret returns nil unless the text is a key.
func decodeSecret(text string) []byte {
	decoders := []func(string) ([]byte, error){hex.DecodeString, base64.RawStdEncoding.DecodeString,
		base64.RawURLEncoding.DecodeString}
	for _, decode := range decoders {
		if secret, err := decode(strings.TrimSuffix(text, "=")); err == nil && len(secret) == secretBytes {
			return secret
		}
	}
	return nil
}

func derive(secret []byte, purpose string) []byte {
	derived, err := hkdf.Key(sha256.New, secret, nil, headerPrefix+purpose, secretBytes)
	if err != nil {
		panic("archive: " + err.Error()) // the sizes are constant
	}
	return derived
}

// Check returns ErrKey unless the keyring has the key of an object.
func (r *Keyring) Check(object Key, id KeyID) error {
	switch _, has := r.secrets[id]; {
	case has:
		return nil
	case r.file == "":
		return fmt.Errorf("%w: %s needs the key with the id %s; name the backup's key file in bucket.key.file, or with "+
			"--key-file in a command without --config", ErrKey, object, id)
	case id == Unencrypted:
		return fmt.Errorf("%w: %s is not encrypted, so it could be forged. If the backup began without a key, add the "+
			"line %q to the end of %s", ErrKey, object, unencryptedLine, r.file)
	}
	return fmt.Errorf("%w: %s needs the key with the id %s, and %s only has %v; add that key to the file", ErrKey, object,
		id, r.file, r.IDs)
}

// cipher returns nil for Unencrypted. Each object has its own AES key, which binds its content to its name, and keeps
// random nonces safe in a backup of any size.
func (r *Keyring) cipher(object Key, id KeyID) (cipher.AEAD, error) {
	if err := r.Check(object, id); err != nil || id == Unencrypted {
		return nil, err
	}
	block, err := aes.NewCipher(derive(r.secrets[id], "object "+string(object)))
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}
