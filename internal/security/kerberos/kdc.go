package kerberos

import (
	"errors"
	"fmt"

	"github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/credentials"
	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/iana/errorcode"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/iana/patype"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
)

// maxReferrals ends a request that the KDCs of several realms refer to each other.
const maxReferrals = 6

// kdcClient requests tickets. gokrb5 builds, decrypts and verifies the messages. Its own client is not used, because
// that allocates any length that an answer claims, and its connections cannot be replaced.
type kdcClient struct {
	realms *config.Config
	keys   *keytab.Keytab // nil with a ticket cache
	send   func(realms *config.Config, realm string, request []byte) ([]byte, error)
}

type kdcMessage interface {
	Marshal() ([]byte, error)
	Unmarshal([]byte) error
}

// exchange sends a request and decodes the reply. A refusal of the KDC is a messages.KRBError.
func (k *kdcClient) exchange(realm string, request, reply kdcMessage) error {
	data, err := request.Marshal()
	if err != nil {
		return err
	}
	if data, err = k.send(k.realms, realm, data); err != nil {
		return err
	}
	var refusal messages.KRBError
	if refusal.Unmarshal(data) == nil {
		return refusal
	}
	return reply.Unmarshal(data)
}

// logIn returns a ticket-granting ticket (RFC 4120, section 3.1).
func (k *kdcClient) logIn(name types.PrincipalName, realm string) (ticket, error) {
	req, err := messages.NewASReqForTGT(realm, k.realms, name)
	if err != nil {
		return ticket{}, err
	}
	var reply messages.ASRep
	err = k.exchange(realm, &req, &reply)
	if refusal, ok := errors.AsType[messages.KRBError](err); ok && demandsProof(refusal) {
		if req.PAData, err = k.proof(name, realm, refusal); err == nil {
			err = k.exchange(realm, &req, &reply)
		}
	}
	if err != nil {
		return ticket{}, err
	}
	reply.EncPart.KVNO = 0 // use the newest key, whatever number the keytab has for it
	if ok, err := reply.Verify(k.realms, credentials.NewFromPrincipalName(name, realm).WithKeytab(k.keys), req); !ok {
		return ticket{}, fmt.Errorf("the answer does not match the request or the keytab: %w", err)
	}
	return ticketOf(reply.KDCRepFields), nil
}

func demandsProof(refusal messages.KRBError) bool {
	return refusal.ErrorCode == errorcode.KDC_ERR_PREAUTH_REQUIRED || refusal.ErrorCode == errorcode.KDC_ERR_PREAUTH_FAILED
}

// proof returns the pre-authentication that a refusal demands: the encrypted time (RFC 4120, section 5.2.7.2).
func (k *kdcClient) proof(name types.PrincipalName, realm string, refusal messages.KRBError) (types.PADataSequence, error) {
	offered := offeredCiphers(refusal)
	for _, cipher := range offered {
		key, version, err := k.keys.GetEncryptionKey(name, realm, 0, cipher)
		if err != nil {
			continue
		}
		now, err := types.GetPAEncTSEncAsnMarshalled()
		if err != nil {
			return nil, err
		}
		sealed, err := crypto.GetEncryptedData(now, key, keyusage.AS_REQ_PA_ENC_TIMESTAMP, version)
		if err != nil {
			return nil, err
		}
		value, err := sealed.Marshal()
		return types.PADataSequence{{PADataType: patype.PA_ENC_TIMESTAMP, PADataValue: value}}, err
	}
	return nil, fmt.Errorf("the keytab has no key of this principal with one of the KDC's encryption types %v: export the keys again", offered)
}

// offeredCiphers returns the encryption types that a KDC accepts for pre-authentication. Every KDC with AES lists them
// in ETYPE-INFO2 (RFC 4120, section 3.1.3).
func offeredCiphers(refusal messages.KRBError) (ciphers []int32) {
	var hints types.PADataSequence
	if hints.Unmarshal(refusal.EData) != nil {
		return nil
	}
	for _, hint := range hints {
		if entries, err := hint.GetETypeInfo2(); err == nil {
			for _, e := range entries {
				ciphers = append(ciphers, e.EType)
			}
		}
	}
	return ciphers
}

// serviceTicket returns a ticket for a service. It follows referrals to other realms (RFC 6806, section 8).
func (k *kdcClient) serviceTicket(granting ticket, service types.PrincipalName) (ticket, error) {
	realm := granting.clientRealm
	for range maxReferrals + 1 {
		req, err := messages.NewTGSReq(granting.client, realm, k.realms, granting.Ticket, granting.key, service, false)
		if err != nil {
			return ticket{}, err
		}
		var reply messages.TGSRep
		if err := k.exchange(realm, &req, &reply); err != nil {
			return ticket{}, err
		}
		if err := reply.DecryptEncPart(granting.key); err != nil {
			return ticket{}, err
		}
		req.ReqBody.Addresses = reply.DecryptedEncPart.CAddr // the KDC copies them from the ticket of kinit
		if ok, err := reply.Verify(k.realms, req); !ok {
			return ticket{}, fmt.Errorf("the answer does not match the request: %w", err)
		}
		// Unlike the name in the ticket, this one is authenticated.
		issued := reply.DecryptedEncPart.SName.NameString
		if len(issued) != 2 || issued[0] != "krbtgt" {
			return ticketOf(reply.KDCRepFields), nil
		}
		granting, realm = ticketOf(reply.KDCRepFields), issued[1]
	}
	return ticket{}, fmt.Errorf("more than %d referrals, the last to realm %s: check the trust between the realms", maxReferrals, realm)
}
