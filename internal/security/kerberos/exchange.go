package kerberos

import (
	"bytes"
	"encoding/asn1"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	forked "github.com/jcmturner/gofork/encoding/asn1"
	"github.com/jcmturner/gokrb5/v8/asn1tools"
	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana"
	"github.com/jcmturner/gokrb5/v8/iana/asnAppTag"
	"github.com/jcmturner/gokrb5/v8/iana/chksumtype"
	"github.com/jcmturner/gokrb5/v8/iana/flags"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/iana/msgtype"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
)

// Exchange is one login. The client sends its ticket. If it asks the server to prove its identity, too, the server
// does, and the client answers with an empty message. Then the server offers its security layers, which are none, and
// the client confirms that.
type Exchange struct {
	a     *Acceptor
	state state
	key   types.EncryptionKey // of the messages after the ticket
	seq   uint64              // the sequence number of the server's first message

	principal string // of the client
	user      string
}

type state int

const (
	awaitsTicket state = iota
	awaitsEmpty
	awaitsLayer
	ended
)

// Begin starts a login.
func (a *Acceptor) Begin() *Exchange { return &Exchange{a: a} }

// Step takes the client's next message. It returns the answer, and the user's name when the login is complete.
func (e *Exchange) Step(message []byte) (answer []byte, user string, err error) {
	err = guard(func() error {
		answer, user, err = e.step(message)
		return err
	})
	if err != nil {
		e.state = ended
		return nil, "", err
	}
	return answer, user, nil
}

func (e *Exchange) step(message []byte) ([]byte, string, error) {
	switch e.state {
	case awaitsTicket:
		answer, err := e.acceptTicket(message)
		return answer, "", err
	case awaitsEmpty:
		if len(message) > 0 {
			return nil, "", errors.New("the client must answer the server's proof with an empty message")
		}
		answer, err := e.offerLayers()
		return answer, "", err
	case awaitsLayer:
		e.state = ended
		return []byte{}, e.user, e.checkLayer(message)
	}
	return nil, "", errors.New("the login has ended")
}

// mechanism is Kerberos 5. tokenAPReq and tokenAPRep begin the messages inside its tokens (RFC 4121, section 4.1).
var mechanism = asn1.ObjectIdentifier{1, 2, 840, 113554, 1, 2, 2}

const (
	tokenAPReq = "\x01\x00"
	tokenAPRep = "\x02\x00"
)

// layersNone is the only offer: no security layer, and so messages of any size (RFC 4752, section 3.3).
var layersNone = []byte{1, 0, 0, 0}

func (e *Exchange) acceptTicket(message []byte) ([]byte, error) {
	request, err := parseToken(message)
	if err != nil {
		return nil, err
	}
	var req messages.APReq
	if err := req.Unmarshal(request); err != nil {
		return nil, fmt.Errorf("the client's ticket: %w", err)
	}
	if !req.Ticket.SName.Equal(e.a.service) || req.Ticket.Realm != e.a.realm {
		return nil, fmt.Errorf("the client's ticket is for %.200s@%.200s, and this broker is %s", req.Ticket.SName.PrincipalNameString(), req.Ticket.Realm, e.a.principal)
	}
	keys, err := readKeytab(e.a.keytab)
	if err != nil {
		return nil, err
	}
	if err := e.a.verify(&req, keys); err != nil {
		return nil, fmt.Errorf("the client's ticket: %w", err)
	}
	auth, ticket := &req.Authenticator, &req.Ticket.DecryptedEncPart
	if auth.Cksum.CksumType != chksumtype.GSSAPI || auth.CRealm != ticket.CRealm || len(ticket.CName.NameString) == 0 {
		return nil, errors.New("the client's ticket was not sent for a GSSAPI login")
	}
	e.key, e.seq = ticket.Key, uint64(auth.SeqNumber)
	if len(auth.SubKey.KeyValue) > 0 {
		e.key = auth.SubKey
	}
	if !wraps(e.key) {
		return nil, fmt.Errorf("the client's session key has encryption type %d; the broker supports AES: check permitted_enctypes and the keys of the principals", e.key.KeyType)
	}
	e.principal = ticket.CName.PrincipalNameString() + "@" + ticket.CRealm
	if e.user, err = e.a.userName(ticket.CName.NameString, ticket.CRealm); err != nil {
		return nil, err
	}
	if err := e.a.seen.add(e.principal, req.EncryptedAuthenticator.Cipher, time.Now()); err != nil {
		return nil, fmt.Errorf("%s: %w", e.principal, err)
	}
	if types.IsFlagSet(&req.APOptions, flags.APOptionMutualRequired) {
		e.state = awaitsEmpty
		return proof(auth, ticket.Key)
	}
	return e.offerLayers()
}

// verify decrypts and checks a ticket. As in Java, every key of the principal is tried, because people choose the
// version numbers in keytabs, and the addresses in a ticket do not matter, because networks translate them.
func (a *Acceptor) verify(req *messages.APReq, keys *keytab.Keytab) error {
	for _, k := range keys.Entries {
		if k.Principal.Realm != a.realm || !slices.Equal(k.Principal.Components, a.service.NameString) ||
			k.Key.KeyType != req.Ticket.EncPart.EType || req.Ticket.Decrypt(k.Key) != nil {
			continue
		}
		var from types.HostAddress
		if named := req.Ticket.DecryptedEncPart.CAddr; len(named) > 0 {
			from = named[0]
		}
		only := keytab.New()
		k.KVNO = uint32(req.Ticket.EncPart.KVNO)
		only.Entries = append(only.Entries, k)
		_, err := req.Verify(only, clockSkew, from, nil)
		return err
	}
	return fmt.Errorf("no key in %s decrypts it (version %d, encryption type %d): export the keys of %s again",
		a.keytab, req.Ticket.EncPart.KVNO, req.Ticket.EncPart.EType, a.principal)
}

// wraps reports whether messages under a key have the form of RFC 4121. Older ciphers have another one.
func wraps(key types.EncryptionKey) bool {
	return key.KeyType >= 17 && key.KeyType <= 20 // AES with SHA-1 and SHA-2
}

// parseToken returns the AP-REQ in a client's first message.
func parseToken(message []byte) ([]byte, error) {
	var outer asn1.RawValue
	if rest, err := asn1.Unmarshal(message, &outer); err != nil || len(rest) > 0 || outer.Class != asn1.ClassApplication || outer.Tag != 0 {
		return nil, errors.New("the first message is not a GSSAPI token")
	}
	var oid asn1.ObjectIdentifier
	inner, err := asn1.Unmarshal(outer.Bytes, &oid)
	if err != nil || !oid.Equal(mechanism) {
		return nil, errors.New("the client did not choose Kerberos 5")
	}
	request, ok := bytes.CutPrefix(inner, []byte(tokenAPReq))
	if !ok {
		return nil, errors.New("the client's first message has no ticket")
	}
	return request, nil
}

// proof returns the AP-REP: only the owner of the keytab can read the time in the client's message, and return it.
func proof(auth *types.Authenticator, session types.EncryptionKey) ([]byte, error) {
	part, err := forked.Marshal(messages.EncAPRepPart{CTime: auth.CTime, Cusec: auth.Cusec, SequenceNumber: auth.SeqNumber})
	if err != nil {
		return nil, err
	}
	sealed, err := crypto.GetEncryptedData(asn1tools.AddASNAppTag(part, asnAppTag.EncAPRepPart), session, keyusage.AP_REP_ENCPART, 0)
	if err != nil {
		return nil, err
	}
	reply, err := forked.Marshal(messages.APRep{PVNO: iana.PVNO, MsgType: msgtype.KRB_AP_REP, EncPart: sealed})
	if err != nil {
		return nil, err
	}
	return frame(tokenAPRep, asn1tools.AddASNAppTag(reply, asnAppTag.APREP))
}

// frame returns a token of the mechanism.
func frame(id string, message []byte) ([]byte, error) {
	oid, err := asn1.Marshal(mechanism)
	if err != nil {
		return nil, err
	}
	return asn1.Marshal(asn1.RawValue{Class: asn1.ClassApplication, IsCompound: true, Bytes: bytes.Join([][]byte{oid, []byte(id), message}, nil)})
}

const fromAcceptor = 1 // flag of messages of the server

func (e *Exchange) offerLayers() ([]byte, error) {
	e.state = awaitsLayer
	return wrapLayers(gssapi.WrapToken{Flags: fromAcceptor, SndSeqNum: e.seq}, e.key, keyusage.GSSAPI_ACCEPTOR_SEAL)
}

// wrapLayers returns a signed message with layersNone.
func wrapLayers(w gssapi.WrapToken, key types.EncryptionKey, usage uint32) ([]byte, error) {
	cipher, err := crypto.GetEtype(key.KeyType)
	if err != nil {
		return nil, err
	}
	w.EC, w.Payload = uint16(cipher.GetHMACBitLength()/8), layersNone
	if err := w.SetCheckSum(key, usage); err != nil {
		return nil, err
	}
	return w.Marshal()
}

// unrotated moves the checksum of a message behind its text. Heimdal sends it in front (RFC 4121, section 4.2.5).
func unrotated(message []byte) []byte {
	if len(message) <= gssapi.HdrLen {
		return message
	}
	header, body := message[:gssapi.HdrLen], message[gssapi.HdrLen:]
	n := int(binary.BigEndian.Uint16(header[6:])) % len(body)
	return bytes.Join([][]byte{header, body[n:], body[:n]}, nil)
}

// checkLayer checks the client's last message: the chosen layer, and the name that it wants to have.
func (e *Exchange) checkLayer(message []byte) error {
	var w gssapi.WrapToken
	if err := w.Unmarshal(unrotated(message), false); err != nil {
		return fmt.Errorf("the client's choice of a security layer: %w", err)
	}
	if w.Flags != 0 {
		return errors.New("the client's choice of a security layer is encrypted")
	}
	if ok, err := w.Verify(e.key, keyusage.GSSAPI_INITIATOR_SEAL); err != nil || !ok {
		return errors.New("the client's choice of a security layer has a wrong checksum")
	}
	if len(w.Payload) < len(layersNone) || w.Payload[0] != layersNone[0] {
		return errors.New("the client wants a security layer; the broker has none: use SASL_SSL")
	}
	name := string(w.Payload[len(layersNone):])
	if short, _, _ := strings.Cut(e.principal, "@"); name != "" && name != e.principal && name != short {
		return fmt.Errorf("%s asked to be %.200q", e.principal, name)
	}
	return nil
}
