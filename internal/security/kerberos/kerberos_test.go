package kerberos

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	forked "github.com/jcmturner/gofork/encoding/asn1"
	"github.com/jcmturner/gokrb5/v8/asn1tools"
	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana/asnAppTag"
	"github.com/jcmturner/gokrb5/v8/iana/chksumtype"
	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/iana/flags"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"

	"klamm/internal/testkit/fuzz"
)

const (
	testRealm = "EXAMPLE.ORG"
	service   = "kafka/broker"
	cipher    = etypeID.AES256_CTS_HMAC_SHA1_96
)

// keysOf returns the keys of a service, as the realm has them.
func keysOf(t testing.TB, principal, password string) *keytab.Keytab {
	t.Helper()
	keys := keytab.New()
	if err := keys.AddEntry(principal, testRealm, password, time.Now(), 1, cipher); err != nil {
		t.Fatal(err)
	}
	return keys
}

func acceptor(t testing.TB, rules ...string) *Acceptor {
	t.Helper()
	text, err := keysOf(t, service, "secret").Marshal()
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "keytab")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	a, err := New(Options{Keytab: file, Principal: service + "@" + testRealm, Rules: append(rules, "DEFAULT")})
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// client is a client with a ticket. Tests change its fields to get a refusal.
type client struct {
	name, service, password string
	life                    time.Duration
	mutual                  bool
	layer                   []byte // its answer to the server's offer
	change                  func(*messages.Ticket)

	session, sub types.EncryptionKey
	sent         types.Authenticator
}

func newClient() *client {
	return &client{name: "alice", service: service, password: "secret", life: time.Hour, layer: []byte{1, 0, 0, 0}}
}

// ticket returns the first message.
func (c *client) ticket(t testing.TB) []byte {
	t.Helper()
	name, _ := types.ParseSPNString(c.name)
	to, _ := types.ParseSPNString(c.service)
	now := time.Now().UTC().Truncate(time.Second)
	ticket, session, err := messages.NewTicket(name, testRealm, to, testRealm, types.NewKrbFlags(), keysOf(t, c.service, c.password), cipher, 1, now.Add(-2*time.Hour), now.Add(-2*time.Hour),
		now.Add(c.life), now.Add(c.life))
	noError(t, err)
	if c.change != nil {
		c.change(&ticket)
	}
	c.session = session
	c.sent, err = types.NewAuthenticator(testRealm, name)
	noError(t, err)
	noError(t, c.sent.GenerateSeqNumberAndSubKey(cipher, 32))
	c.sub = c.sent.SubKey
	c.sent.Cksum = types.Checksum{CksumType: chksumtype.GSSAPI, Checksum: make([]byte, 24)}
	req, err := messages.NewAPReq(ticket, session, c.sent)
	noError(t, err)
	if c.mutual {
		types.SetFlag(&req.APOptions, flags.APOptionMutualRequired)
	}
	text, err := req.Marshal()
	noError(t, err)
	token, err := frame(tokenAPReq, text)
	noError(t, err)
	return token
}

// login runs a whole exchange.
func (c *client) login(t testing.TB, a *Acceptor) (string, error) {
	t.Helper()
	return c.finish(t, a.Begin(), c.ticket(t))
}

func (c *client) finish(t testing.TB, e *Exchange, ticket []byte) (string, error) {
	t.Helper()
	answer, _, err := e.Step(ticket)
	if err != nil {
		return "", err
	}
	if c.mutual {
		c.checkProof(t, answer)
		if answer, _, err = e.Step(nil); err != nil {
			return "", err
		}
	}
	var offer gssapi.WrapToken
	if err := offer.Unmarshal(answer, true); err != nil {
		t.Fatal(err)
	}
	if ok, err := offer.Verify(c.sub, keyusage.GSSAPI_ACCEPTOR_SEAL); !ok || !bytes.Equal(offer.Payload, layersNone) || offer.SndSeqNum != uint64(c.sent.SeqNumber) {
		t.Fatalf("the offer is %+v, %v", offer, err)
	}
	choice, err := gssapi.NewInitiatorWrapToken(c.layer, c.sub)
	if err != nil {
		t.Fatal(err)
	}
	message, err := choice.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	_, user, err := e.Step(message)
	return user, err
}

// checkProof checks that the server could read the client's message.
func (c *client) checkProof(t testing.TB, token []byte) {
	t.Helper()
	_, text, ok := bytes.Cut(token, []byte(tokenAPRep))
	var reply messages.APRep
	if err := reply.Unmarshal(text); err != nil || !ok {
		t.Fatalf("the proof is %x: %v", token, err)
	}
	plain, err := crypto.DecryptEncPart(reply.EncPart, c.session, keyusage.AP_REP_ENCPART)
	if err != nil {
		t.Fatal(err)
	}
	var part messages.EncAPRepPart
	if err := part.Unmarshal(plain); err != nil || !part.CTime.Equal(c.sent.CTime.Truncate(time.Second)) || part.Cusec != c.sent.Cusec || part.SequenceNumber != c.sent.SeqNumber {
		t.Errorf("the proof has %+v, %v; the client sent %+v", part, err, c.sent)
	}
}

func TestAClientLogsInWithATicket(t *testing.T) {
	a := acceptor(t)
	for _, mutual := range []bool{false, true} {
		for _, name := range []string{"", "alice", "alice@" + testRealm} {
			c := newClient()
			c.mutual, c.layer = mutual, append(c.layer, name...)
			if user, err := c.login(t, a); user != "alice" || err != nil {
				t.Errorf("mutual %v, as %q: user %q, %v", mutual, name, user, err)
			}
		}
	}
}

func TestTheRealmAndTheKeytabAreReadAsInJava(t *testing.T) {
	a, err := New(Options{Keytab: "FILE:" + acceptor(t).keytab, Principal: service, Rules: []string{"DEFAULT"}})
	if err != nil {
		t.Fatal(err)
	}
	if user, err := newClient().login(t, a); user != "alice" || err != nil {
		t.Errorf("user %q, %v", user, err)
	}
}

func TestTicketsWithAddressesOrAnotherKeyVersionAreAccepted(t *testing.T) {
	c, key := newClient(), keysOf(t, service, "secret").Entries[0].Key
	c.change = func(ticket *messages.Ticket) {
		noError(t, ticket.Decrypt(key))
		part := ticket.DecryptedEncPart
		part.CAddr = types.HostAddresses{{AddrType: 2, Address: []byte{192, 0, 2, 1}}}
		plain, err := forked.Marshal(part)
		noError(t, err)
		ticket.EncPart, err = crypto.GetEncryptedData(asn1tools.AddASNAppTag(plain, asnAppTag.EncTicketPart), key, keyusage.KDC_REP_TICKET, 7)
		noError(t, err)
		ticket.DecryptedEncPart = messages.EncTicketPart{}
	}
	if user, err := c.login(t, acceptor(t)); user != "alice" || err != nil {
		t.Errorf("user %q, %v", user, err)
	}
}

func TestLoginsThatProveNothingAreRefused(t *testing.T) {
	a := acceptor(t)
	for want, change := range map[string]func(c *client){
		"this broker is kafka/broker": func(c *client) { c.service = "http/broker" },
		"ticket":                      func(c *client) { c.password = "guessed" },
		"expired":                     func(c *client) { c.life = -time.Hour },
		"asked to be \"bob\"":         func(c *client) { c.layer = append(c.layer, "bob"...) },
		"wants a security layer":      func(c *client) { c.layer = []byte{2, 0, 1, 0} },
	} {
		c := newClient()
		change(c)
		if user, err := c.login(t, a); user != "" || err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("user %q, error %v, want %q", user, err, want)
		}
	}
	c := newClient()
	ticket := c.ticket(t)
	if _, err := c.finish(t, a.Begin(), ticket); err != nil {
		t.Fatal(err)
	}
	if _, err := c.finish(t, a.Begin(), ticket); err == nil || !strings.Contains(err.Error(), "used before") {
		t.Errorf("the same messages again: %v", err)
	}
	other := newClient()
	ticket = other.ticket(t)
	e := a.Begin()
	if _, _, err := e.Step(ticket); err != nil {
		t.Fatal(err)
	}
	forged, _ := gssapi.NewInitiatorWrapToken([]byte{1, 0, 0, 0}, c.sub)
	message, _ := forged.Marshal()
	for range 2 {
		if _, user, err := e.Step(message); user != "" || err == nil {
			t.Errorf("a client without the session key is %q", user)
		}
	}
}

// Heimdal sends the checksum in front of the text.
func TestTheChecksumMayComeFirst(t *testing.T) {
	w, err := gssapi.NewInitiatorWrapToken([]byte("text"), types.EncryptionKey{KeyType: cipher, KeyValue: make([]byte, 32)})
	if err != nil {
		t.Fatal(err)
	}
	straight, _ := w.Marshal()
	w.RRC = w.EC
	header, _ := w.Marshal()
	rotated := bytes.Join([][]byte{header[:gssapi.HdrLen], w.CheckSum, w.Payload}, nil)
	if got := unrotated(rotated); !bytes.Equal(got[gssapi.HdrLen:], straight[gssapi.HdrLen:]) {
		t.Errorf("%x is read as %x, want %x", rotated, got, straight)
	}
}

func TestPrincipalsBecomeUsersByTheFirstRuleThatApplies(t *testing.T) {
	for _, c := range []struct{ rule, principal, want string }{
		{"DEFAULT", "alice", "alice"},
		{"DEFAULT", "alice/admin", "alice"},
		{"DEFAULT", "alice@ELSEWHERE", ""},
		{"RULE:[1:$1@$0](.*@ELSEWHERE)s/@.*//", "alice@ELSEWHERE", "alice"},
		{"RULE:[1:$1@$0](.*@ELSEWHERE)", "alice@ELSEWHERE", ""}, // the name would have an @
		{"RULE:[2:$1-$2]", "alice/admin", "alice-admin"},
		{"RULE:[2:$1-$2]", "alice", "alice"}, // by DEFAULT
		{"RULE:[2:$2]/U", "alice/admin", "ADMIN"},
		{"RULE:[1:$1](A.*)/L", "ALICE", "alice"},
		{"RULE:[1:$1]s/l(.)/$1x/g", "lalila", "axixax"},
		{"RULE:[1:$1]s/l(.)/$1x/", "lalila", "axlila"},
		{"DEFAULT", "a/b/c", ""},
	} {
		a := acceptor(t, c.rule)
		name, realm, ok := strings.Cut(c.principal, "@")
		if !ok {
			realm = testRealm
		}
		if got, err := a.userName(strings.Split(name, "/"), realm); got != c.want || (err == nil) != (c.want != "") {
			t.Errorf("%s maps %s to %q, %v; want %q", c.rule, c.principal, got, err, c.want)
		}
	}
	for _, text := range []string{"", "RULE:", "RULE:[x:$1]", "RULE:[1:$1", "RULE:[1:$1](()", "default", "RULE:[1:$1]s/a/b"} {
		if _, err := parseRule(text); err == nil {
			t.Errorf("rule %q is accepted", text)
		}
	}
}

func TestLoginsAreRememberedWhileTheyAreValid(t *testing.T) {
	var r replays
	now := time.Now()
	for after, isKnown := range map[time.Duration]bool{0: true, 2*clockSkew - 1: true, 2 * clockSkew: true, 6 * clockSkew: false} {
		r = replays{}
		if err := r.add("alice", []byte("x"), now); err != nil {
			t.Fatal(err)
		}
		if err := r.add("alice", []byte("x"), now.Add(after)); (err != nil) != isKnown {
			t.Errorf("after %v: %v", after, err)
		}
	}
	for i := range loginsMax + 1 {
		err := r.add("mallory", []byte{byte(i), byte(i >> 8), byte(i >> 16)}, now)
		if (err != nil) != (i == loginsMax) {
			t.Fatalf("login %d: %v", i, err)
		}
	}
	if err := r.add("bob", []byte("x"), now); err != nil {
		t.Errorf("another principal: %v", err)
	}
}

// Clients that have not logged in choose these messages.
func FuzzExchange(f *testing.F) {
	a := acceptor(f)
	f.Add(newClient().ticket(f), []byte{5, 4, 0, 0xff, 0, 12, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0})
	f.Fuzz(func(t *testing.T, first, second []byte) {
		fuzz.LimitAllocations(t, fuzz.Small, len(first)+len(second))
		e := a.Begin()
		for _, message := range [][]byte{first, second, second} {
			if _, user, _ := e.Step(message); user != "" {
				t.Errorf("%x and %x log in as %q", first, second, user)
			}
		}
	})
}

// FuzzEncryptedMessages fuzzes the messages of a client with a valid ticket. Such a client chooses the content of the
// authenticator and of its last message, which FuzzExchange cannot encrypt or sign.
func FuzzEncryptedMessages(f *testing.F) {
	a, c := acceptor(f, `RULE:[1:$1@$0](.*@EXAMPLE.ORG)s/@.*//L`), newClient()
	c.life = 1000 * time.Hour
	var req messages.APReq
	token, errToken := parseToken(c.ticket(f))
	c.sent.CTime = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	valid, errValid := c.sent.Marshal()
	if err := errors.Join(errToken, errValid, req.Unmarshal(token)); err != nil {
		f.Fatal(err)
	}
	const layout = "20060102150405Z"
	login := func(t testing.TB, authenticator, layer []byte, mutual bool) string {
		authenticator = bytes.Replace(authenticator, []byte(c.sent.CTime.Format(layout)), []byte(time.Now().UTC().Format(layout)), 1)
		a.seen = replays{}
		e := a.Begin()
		if _, _, err := e.Step(c.withAuthenticator(t, req, authenticator, mutual)); err != nil {
			return ""
		}
		if mutual {
			_, _, _ = e.Step(nil)
		}
		if choice, err := gssapi.NewInitiatorWrapToken(layer, e.key); err == nil {
			layer, _ = choice.Marshal()
		}
		_, user, _ := e.Step(layer)
		return user
	}
	if user := login(f, valid, []byte("\x01\x00\x00\x00alice"), true); user != "alice" {
		f.Fatalf("the valid messages log in as %q", user)
	}
	f.Add(valid, []byte("\x01\x00\x00\x00alice"), true)
	f.Fuzz(func(t *testing.T, authenticator, layer []byte, mutual bool) {
		fuzz.LimitAllocations(t, fuzz.Small, len(authenticator)+len(layer))
		if user := login(t, authenticator, layer, mutual); user != "" && user != "alice" {
			t.Errorf("the ticket of alice logs in as %q", user)
		}
	})
}

// withAuthenticator returns the first message with any bytes as its authenticator.
func (c *client) withAuthenticator(t testing.TB, req messages.APReq, plain []byte, mutual bool) []byte {
	t.Helper()
	req.APOptions = types.NewKrbFlags()
	if mutual {
		types.SetFlag(&req.APOptions, flags.APOptionMutualRequired)
	}
	var errSeal error
	req.EncryptedAuthenticator, errSeal = crypto.GetEncryptedData(plain, c.session, keyusage.AP_REQ_AUTHENTICATOR, 1)
	text, errText := req.Marshal()
	token, errToken := frame(tokenAPReq, text)
	if err := errors.Join(errSeal, errText, errToken); err != nil {
		t.Fatal(err)
	}
	return token
}
