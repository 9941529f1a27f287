package api

import (
	"bytes"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
	"klamm/internal/security/token"
	"klamm/internal/testkit/fuzz"
)

// fuzzUsers are a super user, a user with rights on names that begin with t, and a user without rights.
var fuzzUsers = []string{"admin", "member", "stranger"}

// FuzzHandleSecured is like FuzzHandle, for a broker with logins, access rules, delegation tokens and the audit. A user
// without rights must not change the store, except for tokens of its own. Other brokers must arrive at the same rules.
func FuzzHandleSecured(f *testing.F) {
	for _, req := range fuzzSeeds(f) {
		for user := range fuzzUsers {
			f.Add(req.Key(), req.GetVersion(), wire.AppendRequestBody(nil, req), uint8(user))
		}
	}
	properties := fuzzProperties()
	maps.Copy(properties, withAuthorizer)
	properties["super.users"] = "User:admin;User:ANONYMOUS" // giveState does not log in
	f.Fuzz(func(t *testing.T, key, version int16, body []byte, number uint8) {
		req, user := fuzzedRequest(key, version, body), fuzzUsers[int(number)%len(fuzzUsers)]
		if req == nil {
			return
		}
		inBubble(t, properties, func(b *testBroker) {
			if !b.serves(req) {
				return
			}
			b.giveSecuredState(req)
			running := newTestAuthorizer(b.t, b.ctx, b, b.h.d.Log)
			go func() { _ = running.Run(b.ctx) }()
			dial, before := b.listenFor(user), b.stateOfOthers(user)
			fuzz.LimitAllocations(b.t, handleAllowance, len(body))
			for range 2 {
				b.askOn(dial(), req, anyTimeout)
			}
			if user == "stranger" {
				same(b.t, before, b.stateOfOthers(user))
			}
			restarted := newTestAuthorizer(b.t, b.ctx, b, b.h.d.Log)
			same(b.t, b.h.d.Authorizer.Find(allRules), running.Find(allRules))
			same(b.t, b.h.d.Authorizer.Find(allRules), restarted.Find(allRules))
			b.checkStoredNodes()
		})
	})
}

var allRules = acl.Filter{Type: acl.AnyResource, Kind: acl.AnyPattern, Operation: acl.AnyOperation, Permission: acl.AnyPermission}

// giveSecuredState adds the audit, rules and a token to giveState. If the request has a secret of one byte, it gets
// that of the token, because random changes would never find it.
func (b *testBroker) giveSecuredState(req kmsg.Request) {
	b.giveState()
	b.asKlamm(0, 1, 2)
	audited(b)
	b.h.d.Audit = func(klammapi.Change) {}
	for _, t := range []acl.ResourceType{acl.Topic, acl.Group, acl.TransactionalID} {
		b.must(b.h.d.Authorizer.Create(b.ctx, []acl.Binding{{Pattern: acl.Pattern{Type: t, Name: "t", Kind: acl.Prefixed},
			Entry: acl.Entry{Principal: "User:member", Host: acl.Wildcard, Operation: acl.All, Permission: acl.Allow}}})[0])
	}
	b.h.d.Tokens = b.loadTokens()
	made, err := b.h.d.Tokens.Create(b.ctx, "User:member", "User:member", nil, 0)
	b.must(err)
	if renew, ok := req.(*kmsg.RenewDelegationTokenRequest); ok && len(renew.HMAC) == 1 {
		renew.HMAC = made.HMAC
	}
	if expire, ok := req.(*kmsg.ExpireDelegationTokenRequest); ok && len(expire.HMAC) == 1 {
		expire.HMAC = made.HMAC
	}
}

// stateOfOthers returns the data in the store by path, without the tokens of a user and the notifications of tokens.
func (b *testBroker) stateOfOthers(user string) map[string]string {
	synctest.Wait()
	state := map[string]string{}
	for _, n := range b.engine.Dump() {
		if !strings.HasPrefix(n.Path, coord.DelegationTokenChangesPath) {
			state[n.Path] = string(n.Data)
		}
	}
	for _, own := range b.h.d.Tokens.List(func(t *token.Token) bool { return t.Owner == "User:"+user }) {
		delete(state, coord.DelegationTokenPath(own.TokenID))
	}
	return state
}

// checkStoredNodes fails the test if a path or a JSON node is not UTF-8, or if a token cannot be decoded. All brokers
// would fail to read such a node, so a comparison of their states does not show it.
func (b *testBroker) checkStoredNodes() {
	for _, n := range b.engine.Dump() {
		if !utf8.ValidString(n.Path) || bytes.HasPrefix(n.Data, []byte("{")) && !utf8.Valid(n.Data) {
			b.t.Errorf("%q with the data %q is not UTF-8", n.Path, n.Data)
		}
		if strings.HasPrefix(n.Path, coord.DelegationTokensPath+"/") {
			_, err := coord.DecodeDelegationToken(n.Data)
			b.must(err)
		}
	}
}
