package kerberos

import (
	"errors"
	"time"

	"github.com/jcmturner/gokrb5/v8/iana/nametype"
	"github.com/jcmturner/gokrb5/v8/types"
	"golang.org/x/crypto/cryptobyte"
)

// MIT Kerberos documents the file of kinit under "Credential cache file format". gokrb5's reader allocates as many
// entries as the file claims, so one damaged byte can end the process.

const (
	cacheVersion3 = 0x0503 // written by Java
	cacheVersion4 = 0x0504
)

var errDamagedCache = errors.New("the file is incomplete or damaged")

// cacheReader reads the fields of a ticket cache. After a failure it returns zero values.
type cacheReader struct {
	rest   cryptobyte.String
	failed bool
}

// grantingTicket returns the ticket-granting ticket in a ticket cache, or a zero ticket if there is none.
func grantingTicket(file []byte) (ticket, error) {
	r := &cacheReader{rest: file}
	version := r.uint16()
	if version == cacheVersion4 {
		r.bytes(int(r.uint16())) // the header
	} else if version != cacheVersion3 {
		return ticket{}, errors.New("the file is not a ticket cache of version 3 or 4")
	}
	client, realm := r.principal()
	wanted := types.NewPrincipalName(nametype.KRB_NT_SRV_INST, "krbtgt/"+realm)
	for !r.failed && !r.rest.Empty() {
		t := ticket{client: client, clientRealm: realm}
		if server, sealed := r.credential(version, &t); !r.failed && server.Equal(wanted) {
			if guard(func() error { return t.Unmarshal(sealed) }) != nil {
				return ticket{}, errDamagedCache
			}
			return t, nil
		}
	}
	if r.failed {
		return ticket{}, errDamagedCache
	}
	return ticket{}, nil
}

// credential reads one entry. It stores the key and the end in t, and returns the service and its encoded ticket.
func (r *cacheReader) credential(version uint16, t *ticket) (server types.PrincipalName, sealed []byte) {
	r.principal() // the client
	server, _ = r.principal()
	if version == cacheVersion3 {
		r.uint16() // this version has the key's type twice
	}
	t.key = types.EncryptionKey{KeyType: int32(int16(r.uint16())), KeyValue: r.data()}
	r.bytes(4 + 4) // the times of the login and of the start
	t.ends = time.Unix(int64(r.uint32()), 0)
	r.bytes(4 + 1 + 4) // the end of renewals, is_skey and the flags
	r.skipList()       // addresses
	r.skipList()       // authorization data
	sealed = r.data()
	r.data() // the second ticket
	return server, sealed
}

func (r *cacheReader) principal() (name types.PrincipalName, realm string) {
	name.NameType = int32(r.uint32())
	parts := r.uint32()
	realm = string(r.data())
	for ; parts > 0 && !r.failed; parts-- {
		name.NameString = append(name.NameString, string(r.data()))
	}
	return name, realm
}

func (r *cacheReader) skipList() {
	for n := r.uint32(); n > 0 && !r.failed; n-- {
		r.uint16() // the type
		r.data()
	}
}

// data reads a length and that number of bytes.
func (r *cacheReader) data() []byte { return r.bytes(int(r.uint32())) }

func (r *cacheReader) bytes(n int) (b []byte) {
	r.failed = r.failed || !r.rest.ReadBytes(&b, n)
	return b
}

func (r *cacheReader) uint16() (n uint16) {
	r.failed = r.failed || !r.rest.ReadUint16(&n)
	return n
}

func (r *cacheReader) uint32() (n uint32) {
	r.failed = r.failed || !r.rest.ReadUint32(&n)
	return n
}
