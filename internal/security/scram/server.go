package scram

import (
	"crypto/hmac"
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// ErrRefused means that the password is wrong or that the user does not exist. A client must not be able to distinguish
// the two.
var ErrRefused = errors.New("invalid credentials")

// Lookup returns the credential of a user, or of a delegation token if token is true (KIP-48). If there is none it
// returns false and the credential of another user as a sample. Then the exchange continues until its last step, with a
// salt and a number of iterations like those of the sample, because a client sees them.
type Lookup func(user string, token bool) (Credential, bool)

// Server is the server's side of one exchange. It is not safe for concurrent use.
type Server struct {
	m      *Mechanism
	lookup Lookup
	pepper []byte // a name that does not exist gets the same salt each time

	step        int
	user        string
	token       bool
	known       bool
	credential  Credential
	clientNonce string
	nonce       string // the client's part and the server's
	gs2         string
	firstBare   string
	serverFirst string
}

// NewServer starts an exchange. The pepper is a secret that the brokers share. The salts of unknown users are computed
// from it.
func (m *Mechanism) NewServer(lookup Lookup, pepper []byte) *Server {
	return &Server{m: m, lookup: lookup, pepper: pepper}
}

// User returns the name that the client claims, which is proven once the exchange is done. Token reports whether it is
// the id of a delegation token.
func (s *Server) User() (name string, token bool) { return s.user, s.token }

// messageMax is the largest message of a client, which contains a name and a nonce. The server keeps several copies
// until the client continues, and has no other reason to trust the client.
const messageMax = 4 << 10

// Step takes the client's next message and returns the answer. done is true when the client has proven that it is User.
// An error ends the exchange: it is ErrRefused or describes a malformed message.
func (s *Server) Step(message []byte) (answer []byte, done bool, err error) {
	if len(message) > messageMax {
		return nil, false, fmt.Errorf("a message of %d bytes is longer than %d", len(message), messageMax)
	}
	s.step++
	switch s.step {
	case 1:
		answer, err = s.first(string(message))
		return answer, false, err
	case 2:
		answer, err = s.final(string(message))
		return answer, err == nil, err
	}
	return nil, false, errors.New("the exchange is over")
}

// first handles "n,[a=authzid],n=user,r=nonce[,extensions]".
func (s *Server) first(message string) ([]byte, error) {
	parts := strings.SplitN(message, ",", 3)
	if len(parts) != 3 || parts[0] != "n" {
		return nil, errors.New("malformed first message: channel binding is not supported")
	}
	s.gs2, s.firstBare = parts[0]+","+parts[1]+",", parts[2]
	fields, err := attributes(parts[2])
	if err != nil {
		return nil, fmt.Errorf("malformed first message: %w", err)
	}
	if len(fields) < 2 || fields[0][0] != "n" || fields[1][0] != "r" || fields[1][1] == "" {
		return nil, errors.New("malformed first message: it must begin with name and nonce")
	}
	if s.user, err = plainName(fields[0][1]); err != nil || s.user == "" {
		return nil, errors.New("malformed first message: no user name")
	}
	for _, f := range fields[2:] {
		// Kafka: ScramExtensions; unknown extensions are ignored.
		s.token = s.token || f[0] == "tokenauth" && strings.EqualFold(f[1], "true")
	}
	if authzid, ok := strings.CutPrefix(parts[1], "a="); parts[1] != "" {
		name, err := plainName(authzid)
		// A client may not act for someone else (CVE-2017-12610).
		if !ok || err != nil || name != s.user {
			return nil, errors.New("the authorization id must be the user name")
		}
	}
	if s.credential, s.known = s.lookup(s.user, s.token); !s.known {
		s.credential = s.standIn(s.credential)
	}
	s.clientNonce = fields[1][1]
	s.nonce = s.clientNonce + newNonce()
	s.serverFirst = "r=" + s.nonce + ",s=" + base64.StdEncoding.EncodeToString(s.credential.Salt) + ",i=" + strconv.Itoa(s.credential.Iterations)
	return []byte(s.serverFirst), nil
}

// standIn returns a credential for a user that does not exist. No password fits it. Its salt and iterations look like
// those of the sample.
func (s *Server) standIn(sample Credential) Credential {
	size := s.m.new().Size()
	return Credential{Salt: s.m.MadeUpSalt(s.pepper, s.user, sample), StoredKey: make([]byte, size), ServerKey: make([]byte, size),
		Iterations: max(sample.Iterations, s.m.MinIterations)}
}

// MadeUpSalt returns the salt of a user without a credential. A name always gets the same salt, and the salt looks like
// the one of the sample.
func (m *Mechanism) MadeUpSalt(pepper []byte, user string, sample Credential) []byte {
	salt := m.hmac(pepper, []byte(user))
	if n := len(sample.Salt); n > 0 && n < len(salt) {
		salt = salt[:n]
	}
	if base36(sample.Salt) {
		for i := range salt {
			salt[i] = base36Digits[salt[i]%36]
		}
	}
	return salt
}

// base36 reports whether a salt is a number in text, like those that Kafka's tools make.
func base36(salt []byte) bool {
	for _, b := range salt {
		if strings.IndexByte(base36Digits, b) < 0 {
			return false
		}
	}
	return len(salt) > 0
}

const base36Digits = "0123456789abcdefghijklmnopqrstuvwxyz"

// final handles "c=binding,r=nonce[,extensions],p=proof".
func (s *Server) final(message string) ([]byte, error) {
	cut := strings.LastIndex(message, ",p=")
	if cut < 0 {
		return nil, errors.New("malformed final message: no proof")
	}
	withoutProof := message[:cut]
	proof, err := base64.StdEncoding.DecodeString(message[cut+3:])
	if err != nil || len(proof) != s.m.new().Size() {
		return nil, errors.New("malformed final message: the proof does not have the length of the hash")
	}
	fields, err := attributes(withoutProof)
	if err != nil {
		return nil, fmt.Errorf("malformed final message: %w", err)
	}
	if len(fields) < 2 || fields[0][0] != "c" || fields[1][0] != "r" {
		return nil, errors.New("malformed final message: it must begin with channel binding and nonce")
	}
	if fields[0][1] != base64.StdEncoding.EncodeToString([]byte(s.gs2)) {
		return nil, errors.New("channel binding differs from the first message's")
	}
	// librdkafka before 2.6.1 repeats its own part, which Kafka 3.9 accepts. Any other nonce would be CVE-2024-56128.
	if nonce := fields[1][1]; nonce != s.nonce && nonce != s.clientNonce+s.nonce {
		return nil, errors.New("nonce differs from the one that was given")
	}
	auth := []byte(s.firstBare + "," + s.serverFirst + "," + withoutProof)
	clientKey := xor(proof, s.m.hmac(s.credential.StoredKey, auth))
	fits := hmac.Equal(s.m.hash(clientKey), s.credential.StoredKey)
	signature := s.m.hmac(s.credential.ServerKey, auth)
	if !fits || !s.known {
		return nil, ErrRefused
	}
	return []byte("v=" + base64.StdEncoding.EncodeToString(signature)), nil
}
