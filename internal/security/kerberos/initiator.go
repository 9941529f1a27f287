package kerberos

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana/chksumtype"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
	"golang.org/x/sync/singleflight"
)

// refreshAfter is the age of a ticket after which a login requests its successor. It is short, because a broker that
// gets new keys may refuse older tickets.
const refreshAfter = time.Minute

// Initiator logs in to brokers. It is safe for concurrent use.
type Initiator struct {
	request  func(host string) (ticket, error)
	requests singleflight.Group
	tickets  sync.Map // by host
}

// NewInitiator reads the configuration of the realm and the credentials. It does not connect to the KDC.
func NewInitiator(c Credentials) (*Initiator, error) {
	return &Initiator{request: c.requestTicket}, guard(func() error {
		_, _, err := c.open()
		return err
	})
}

// ticketFor returns a ticket for a host. It does not wait for the KDC while it has a valid one.
func (i *Initiator) ticketFor(ctx context.Context, host string) (ticket, error) {
	stored, _ := i.tickets.Load(host)
	last, _ := stored.(ticket)
	isValid := time.Now().Before(last.ends)
	if isValid && time.Since(last.received) < refreshAfter {
		return last, nil
	}
	answered := i.requests.DoChan(host, func() (any, error) {
		var next ticket
		err := guard(func() (err error) {
			next, err = i.request(host)
			return err
		})
		if err == nil {
			next.received = time.Now()
			i.tickets.Store(host, next)
		}
		return next, err
	})
	if isValid {
		return last, nil
	}
	select {
	case r := <-answered:
		return r.Val.(ticket), r.Err
	case <-ctx.Done():
		return ticket{}, fmt.Errorf("wait for a Kerberos ticket for %s: %w", host, ctx.Err())
	}
}

// Login is the client's side of one login.
type Login struct {
	key types.EncryptionKey
	seq uint64
}

// Begin returns the first message for the broker at host:port.
func (i *Initiator) Begin(ctx context.Context, addr string) (*Login, []byte, error) {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, nil, err
	}
	t, err := i.ticketFor(ctx, strings.ToLower(host))
	if err != nil {
		return nil, nil, err
	}
	if !wraps(t.key) {
		return nil, nil, fmt.Errorf("the ticket for %s has encryption type %d, and klamm needs AES: check the keys of the principals", host, t.key.KeyType)
	}
	auth, err := types.NewAuthenticator(t.clientRealm, t.client)
	if err != nil {
		return nil, nil, err
	}
	if err := auth.GenerateSeqNumberAndSubKey(t.key.KeyType, len(t.key.KeyValue)); err != nil {
		return nil, nil, err
	}
	// The checksum has 16 bytes of unused channel bindings with their length, and the flags (RFC 4121, section 4.1.1).
	bindings := append(binary.LittleEndian.AppendUint32(nil, 16), make([]byte, 16)...)
	auth.Cksum = types.Checksum{CksumType: chksumtype.GSSAPI, Checksum: binary.LittleEndian.AppendUint32(bindings, gssapi.ContextFlagInteg)}
	req, err := messages.NewAPReq(t.Ticket, t.key, auth)
	if err != nil {
		return nil, nil, err
	}
	message, err := req.Marshal()
	if err != nil {
		return nil, nil, err
	}
	message, err = frame(tokenAPReq, message)
	return &Login{auth.SubKey, uint64(auth.SeqNumber)}, message, err
}

// Finish checks the broker's offer of security layers, and returns the last message. The offer proves the broker's
// identity: its checksum needs the key of this login, which only the owner of the keytab can read.
func (l *Login) Finish(offer []byte) ([]byte, error) {
	var w gssapi.WrapToken
	if err := w.Unmarshal(unrotated(offer), true); err != nil {
		return nil, fmt.Errorf("the broker's answer to the ticket: %w", err)
	}
	if ok, err := w.Verify(l.key, keyusage.GSSAPI_ACCEPTOR_SEAL); err != nil || !ok {
		return nil, errors.New("the broker did not prove that it has the keys of its principal")
	}
	if len(w.Payload) != len(layersNone) || w.Payload[0]&layersNone[0] == 0 {
		return nil, errors.New("the broker demands a security layer, and klamm has none: use SASL_SSL")
	}
	return wrapLayers(gssapi.WrapToken{SndSeqNum: l.seq}, l.key, keyusage.GSSAPI_INITIATOR_SEAL)
}
