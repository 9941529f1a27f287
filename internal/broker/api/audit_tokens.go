package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// The audit names a delegation token by its id and its owner, and never has its secret.

func tokenCreated(*Handlers, *wire.Request) func(wire.Response) []changeItem {
	return func(answer wire.Response) []changeItem {
		resp := answer.(*kmsg.CreateDelegationTokenResponse)
		if cluster.ErrorCode(resp.ErrorCode) == cluster.PolicyViolation {
			return nil // there are too many tokens; for the audit this code means a protected topic
		}
		return []changeItem{{what: "create " + tokenName(resp.TokenID, resp.PrincipalType+":"+resp.PrincipalName), code: resp.ErrorCode}}
	}
}

func tokenRenewed(h *Handlers, r *wire.Request) func(wire.Response) []changeItem {
	what := "renew " + h.tokenWith(r.Msg.(*kmsg.RenewDelegationTokenRequest).HMAC)
	return func(answer wire.Response) []changeItem {
		return []changeItem{{what: what, code: answer.(*kmsg.RenewDelegationTokenResponse).ErrorCode}}
	}
}

func tokenExpired(h *Handlers, r *wire.Request) func(wire.Response) []changeItem {
	what := "expire " + h.tokenWith(r.Msg.(*kmsg.ExpireDelegationTokenRequest).HMAC)
	return func(answer wire.Response) []changeItem {
		return []changeItem{{what: what, code: answer.(*kmsg.ExpireDelegationTokenResponse).ErrorCode}}
	}
}

// tokenWith names the token that has a secret.
func (h *Handlers) tokenWith(secret []byte) string {
	if h.d.Tokens != nil {
		if t := h.d.Tokens.WithSecret(secret); t != nil {
			return tokenName(t.TokenID, t.Owner)
		}
	}
	return "a delegation token"
}

func tokenName(id, owner string) string {
	if id == "" {
		return "a delegation token of " + owner
	}
	return "delegation token " + id + " of " + owner
}
