package kerberos

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/jcmturner/gofork/encoding/asn1"
	"github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/iana/errorcode"
	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/iana/msgtype"
	"github.com/jcmturner/gokrb5/v8/iana/patype"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"

	"klamm/internal/testkit/fuzz"
)

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func parseRealms(t testing.TB, text string) *config.Config {
	realms, err := config.NewFromString(text)
	noError(t, err)
	return realms
}

func refusalOf(t testing.TB, code int32, hints []byte) []byte {
	refusal := messages.NewKRBError(types.NewPrincipalName(0, "krbtgt"), testRealm, code, "")
	refusal.EData = hints
	data, err := refusal.Marshal()
	noError(t, err)
	return data
}

// fakeKDC gives the answers that a real KDC does not give. It uses alice's key for everything.
type fakeKDC struct {
	t      testing.TB
	realms *config.Config
	keys   *keytab.Keytab
	issued ticket
	edit   func(*messages.EncKDCRepPart) // changes a reply before it is encoded
	pass   func([]byte) []byte           // replaces an answer, or a part of it before the encryption
}

func newFakeKDC(t testing.TB) fakeKDC {
	issued, err := issue(t)
	noError(t, err)
	return fakeKDC{t, parseRealms(t, realmAt("kdc")), keysOf(t, "alice", "secret"), issued, func(*messages.EncKDCRepPart) {}, bytes.Clone}
}

// request logs in as alice and returns her ticket for the broker.
func (f fakeKDC) request() (ticket, error) {
	k := &kdcClient{realms: f.realms, keys: f.keys, send: f.answer}
	granting, err := k.logIn(f.issued.client, testRealm)
	if err != nil {
		return ticket{}, err
	}
	return k.serviceTicket(granting, f.issued.SName)
}

func (f fakeKDC) answer(_ *config.Config, realm string, request []byte) (data []byte, err error) {
	var login messages.ASReq
	var next messages.TGSReq
	switch {
	case login.Unmarshal(request) != nil:
		if err := next.Unmarshal(request); err != nil {
			return nil, err
		}
		data, err = (&messages.TGSRep{KDCRepFields: f.reply(realm, next.ReqBody, msgtype.KRB_TGS_REP, keyusage.TGS_REP_ENCPART_SESSION_KEY)}).Marshal()
	case login.PAData.Contains(patype.PA_ENC_TIMESTAMP):
		data, err = (&messages.ASRep{KDCRepFields: f.reply(realm, login.ReqBody, msgtype.KRB_AS_REP, keyusage.AS_REP_ENCPART)}).Marshal()
	default:
		ciphers, err := asn1.Marshal(types.ETypeInfo2{{EType: etypeID.AES128_CTS_HMAC_SHA1_96}, {EType: cipher}}) // alice lacks the first
		noError(f.t, err)
		hints, err := asn1.Marshal(types.PADataSequence{{PADataType: patype.PA_ETYPE_INFO2, PADataValue: f.pass(ciphers)}})
		noError(f.t, err)
		data = refusalOf(f.t, errorcode.KDC_ERR_PREAUTH_REQUIRED, hints)
	}
	return f.pass(data), err
}

func (f fakeKDC) reply(realm string, req messages.KDCReqBody, kind int, usage uint32) messages.KDCRepFields {
	key := f.keys.Entries[0].Key
	part := messages.EncKDCRepPart{Key: key, Nonce: req.Nonce, Flags: types.NewKrbFlags(), AuthTime: time.Now().UTC(), EndTime: f.issued.ends, SRealm: realm, SName: req.SName}
	f.edit(&part)
	plain, err := part.Marshal()
	noError(f.t, err)
	sealed, err := crypto.GetEncryptedData(f.pass(plain), key, usage, 1)
	noError(f.t, err)
	f.issued.Realm = realm
	return messages.KDCRepFields{PVNO: 5, MsgType: kind, CRealm: testRealm, CName: f.issued.client, Ticket: f.issued.Ticket, EncPart: sealed}
}

func TestAnAnswerToAnotherRequestIsRefused(t *testing.T) {
	for _, replayed := range []string{"krbtgt", "kafka"} {
		kdc := newFakeKDC(t)
		kdc.edit = func(p *messages.EncKDCRepPart) {
			if p.SName.NameString[0] == replayed {
				p.Nonce ^= 1
			}
		}
		if _, err := kdc.request(); err == nil || !strings.Contains(err.Error(), "nonce") {
			t.Errorf("the ticket for %s: %v", replayed, err)
		}
	}
}

func TestReferralsAreFollowedUpToALimit(t *testing.T) {
	for referrals, want := range map[int]string{0: testRealm, 1: "OTHER", maxReferrals: "OTHER", maxReferrals + 1: ""} {
		kdc, left := newFakeKDC(t), referrals
		kdc.edit = func(p *messages.EncKDCRepPart) {
			if p.SName.Equal(kdc.issued.SName) && left > 0 {
				left, p.SName = left-1, types.NewPrincipalName(0, "krbtgt/OTHER")
			}
		}
		if got, err := kdc.request(); got.Realm != want || (err != nil) != (want == "") {
			t.Errorf("%d referrals: a ticket of realm %q, %v", referrals, got.Realm, err)
		}
	}
}

// FuzzKDCAnswers replaces one answer of a KDC, or one encrypted part, by its input.
func FuzzKDCAnswers(f *testing.F) {
	kdc, parts := newFakeKDC(f), uint8(0)
	kdc.pass = func(data []byte) []byte {
		f.Add(parts, data)
		parts++
		return data
	}
	_, err := kdc.request()
	noError(f, err)
	f.Fuzz(func(t *testing.T, replaced uint8, input []byte) {
		fuzz.LimitAllocations(t, fuzz.Small, len(input))
		_, _ = readFramed(bytes.NewReader(input))
		kdc, seen := kdc, uint8(0)
		kdc.t, kdc.pass = t, func(data []byte) []byte {
			if seen++; seen == replaced%parts+1 {
				return input
			}
			return data
		}
		i := &Initiator{request: func(string) (ticket, error) { return kdc.request() }}
		_, _, _ = i.Begin(t.Context(), "broker:9092")
	})
}
