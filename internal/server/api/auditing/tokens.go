package auditing

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// The audit names a delegation token by its id and its owner, and never has its secret.

// TokenCreated describes the token that a request has created.
func TokenCreated(*Broker, *wire.Request) func(wire.Response) []Item {
	return func(answer wire.Response) []Item {
		resp := answer.(*kmsg.CreateDelegationTokenResponse)
		if cluster.ErrorCode(resp.ErrorCode) == cluster.PolicyViolation {
			return nil // there are too many tokens; for the audit this code means a protected topic
		}
		return []Item{{What: "create " + tokenName(resp.TokenID, resp.PrincipalType+":"+resp.PrincipalName), Code: resp.ErrorCode}}
	}
}

// TokenRenewed describes the token that a request has renewed.
func TokenRenewed(b *Broker, r *wire.Request) func(wire.Response) []Item {
	what := "renew " + b.tokenWith(r.Msg.(*kmsg.RenewDelegationTokenRequest).HMAC)
	return func(answer wire.Response) []Item {
		return []Item{{What: what, Code: answer.(*kmsg.RenewDelegationTokenResponse).ErrorCode}}
	}
}

// TokenExpired describes the token that a request has expired.
func TokenExpired(b *Broker, r *wire.Request) func(wire.Response) []Item {
	what := "expire " + b.tokenWith(r.Msg.(*kmsg.ExpireDelegationTokenRequest).HMAC)
	return func(answer wire.Response) []Item {
		return []Item{{What: what, Code: answer.(*kmsg.ExpireDelegationTokenResponse).ErrorCode}}
	}
}

// tokenWith names the token that has a secret.
func (b *Broker) tokenWith(secret []byte) string {
	if b.Tokens != nil {
		if t := b.Tokens.WithSecret(secret); t != nil {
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
