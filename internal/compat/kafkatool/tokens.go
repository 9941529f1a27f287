package kafkatool

import (
	"cmp"
	"encoding/base64"
	"errors"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

var tokensTool = tool{name: "kafka-delegation-tokens.sh", does: "create, renew, expire and describe delegation tokens", check: checkTokenOptions, report: reportTokensError, run: delegationTokens, options: []option{
	bootstrapOption, configOption, {name: "create", help: "Create a token."}, {name: "describe", help: "Describe tokens."}, {name: "expire", help: "Expire a token."},
	{name: "expiry-time-period", arg: "ms", bits: 64, help: "With --expire: until then; -1 at once."}, {name: "hmac", arg: "base64", help: "The token's HMAC."},
	{name: "max-life-time-period", arg: "ms", bits: 64, help: "With --create: -1 for the brokers' limit."}, {name: "owner-principal", many: true, arg: "type:name", help: "The token's owner."},
	{name: "renew", help: "Renew a token."}, {name: "renew-time-period", arg: "ms", bits: 64, help: "With --renew: -1 for the brokers' default."}, {name: "renewer-principal", many: true, arg: "type:name", help: "Who may renew it."},
}}

func principals(texts []string) ([]kadm.Principal, error) {
	var out []kadm.Principal
	for _, text := range texts {
		kind, name, ok := strings.Cut(strings.TrimSpace(text), ":")
		if !ok {
			return nil, says("expected a string in format principalType:principalName but got %s", text)
		}
		out = append(out, kadm.Principal{Type: kind, Name: name})
	}
	return out, nil
}

func principalText(p kadm.Principal) string { return p.Type + ":" + p.Name }

func principalList(all []kadm.Principal) string {
	var texts []string
	for _, p := range all {
		texts = append(texts, principalText(p))
	}
	return "[" + strings.Join(texts, ", ") + "]"
}

var tokenActions = []string{"create", "renew", "expire", "describe"}

func checkTokenOptions(a *arguments) error {
	return cmp.Or(
		a.exactlyOne("Command must include exactly one action: --create, --renew, --expire or --describe", tokenActions...),
		a.needs("max-life-time-period", "create"),
		a.needs("renew-time-period", "renew"),
		a.needs("expiry-time-period", "expire"),
		a.needs("expire", "expiry-time-period"),
		a.excludes("hmac", "create", "describe"),
		a.excludes("renew", "renewer-principal", "owner-principal"),
		a.excludes("expire", "owner-principal"),
		a.require("command-config"),
	)
}

func delegationTokens(c *call) error {
	return map[string]func(*call) error{"create": createToken, "renew": prolongToken, "expire": prolongToken, "describe": describeTokens}[c.oneOf(tokenActions...)](c)
}

func reportTokensError(c *call, err error) {
	c.errorf("%s\n", errorText(err))
	if _, refused := errors.AsType[*kerr.Error](err); refused {
		c.errorf("java.util.concurrent.ExecutionException: %s\n", errorText(err))
	}
}

const tokenTime = "2006-01-02T15:04"

func (c *call) printTokens(tokens ...kadm.DelegationToken) {
	c.printf("\n%-15s %-30s %-15s %-15s %-25s %-15s %-15s %-15s", "TOKENID", "HMAC", "OWNER", "REQUESTER", "RENEWERS", "ISSUEDATE", "EXPIRYDATE", "MAXDATE")
	for _, t := range tokens {
		c.printf("\n%-15s %-30s %-15s %-15s %-25s %-15s %-15s %-15s", t.TokenID, base64.StdEncoding.EncodeToString(t.HMAC), principalText(t.Owner), principalText(t.TokenRequesterPrincipal),
			principalList(t.Renewers), t.IssueTimestamp.Format(tokenTime), t.ExpiryTimestamp.Format(tokenTime), t.MaxTimestamp.Format(tokenTime))
	}
	c.printf("\n")
}

func createToken(c *call) error {
	renewers, err := principals(c.all("renewer-principal"))
	if err != nil {
		return err
	}
	owners, err := principals(c.all("owner-principal"))
	if err != nil {
		return err
	}
	life := c.number("max-life-time-period", -1)
	c.printf("Calling create token operation with renewers :%s , max-life-time-period :%d\n", principalList(renewers), life)
	req := kadm.CreateDelegationToken{Renewers: renewers}
	if life >= 0 {
		req.MaxLifetime = time.Duration(life) * time.Millisecond
	}
	if len(owners) > 0 {
		req.Owner = &owners[0]
	}
	t, err := c.adm.CreateDelegationToken(c, req)
	if err != nil {
		return err
	}
	c.printf("Created delegation token with tokenId : %s\n", t.TokenID)
	c.printTokens(t)
	return nil
}

// prolongToken renews or expires a token: both set the time at which it ends.
func prolongToken(c *call) error {
	if err := c.require("hmac"); err != nil {
		return err
	}
	hmac, err := base64.StdEncoding.DecodeString(strings.TrimSpace(c.value("hmac")))
	if err != nil {
		return usage("--hmac is not base64: %v", err)
	}
	if c.has("renew") {
		period := c.number("renew-time-period", -1)
		c.printf("Calling renew token operation with hmac :%s , renew-time-period :%d\n", c.value("hmac"), period)
		ends, err := c.adm.RenewDelegationToken(c, hmac, time.Duration(period)*time.Millisecond)
		if err == nil {
			c.printf("Completed renew operation. New expiry date : %s\n", ends.Format(tokenTime))
		}
		return err
	}
	period := c.number("expiry-time-period", -1)
	c.printf("Calling expire token operation with hmac :%s , expire-time-period :%d\n", c.value("hmac"), period)
	ends, err := c.adm.ExpireDelegationToken(c, hmac, time.Duration(period)*time.Millisecond)
	if err == nil {
		c.printf("Completed expire operation. New expiry date : %s\n", ends.Format(tokenTime))
	}
	return err
}

func describeTokens(c *call) error {
	owners, err := principals(c.all("owner-principal"))
	if err != nil {
		return err
	}
	if len(owners) == 0 {
		c.printf("Calling describe token operation for current user.\n")
	} else {
		c.printf("Calling describe token operation for owners: %s\n", principalList(owners))
	}
	tokens, err := c.adm.DescribeDelegationTokens(c, owners...)
	if err != nil {
		return err
	}
	c.printf("Total number of tokens : %d\n", len(tokens))
	c.printTokens(tokens...)
	return nil
}
