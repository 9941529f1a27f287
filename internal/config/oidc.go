package config

import "strings"

// OIDC is the identity provider where people can sign in to the console (OpenID Connect).
type OIDC struct {
	Issuer       string   `key:"web.oidc.issuer" default:"" is:"own" doc:"Address of an identity provider where people can sign in to the console (OpenID Connect). The brokers must accept its tokens by OAUTHBEARER."`
	ClientID     string   `key:"web.oidc.client.id" default:"" is:"own" doc:"Client id of the console at web.oidc.issuer."`
	ClientSecret string   `key:"web.oidc.client.secret" default:"" is:"password own" doc:"Secret of web.oidc.client.id; empty for a public client."`
	Parameters   []string `key:"web.oidc.parameters" default:"" is:"own" doc:"Further parameters of the authorization request, as name=value. Some providers only grant offline_access with prompt=consent."`
	Scopes       []string `key:"web.oidc.scopes" default:"openid,profile" is:"own" doc:"Scopes that the console requests, such as offline_access for a refresh token, or the scope of the brokers' audience. openid is always among them."`
	Token        string   `key:"web.oidc.token" default:"auto" oneof:"auto,access,id" is:"own" doc:"Token with which the console authenticates to the brokers: access, id, or auto for the access token if the brokers accept it and else the ID token."`
	RedirectURL  string   `key:"web.oidc.redirect.url" default:"" is:"own" doc:"Address to which the provider sends people back, as browsers see it: https://HOST/login/return. Empty: below web.url, or the address in the request."`
}

// checkOIDC checks that the console can use the tokens of the provider.
func (c *checker) checkOIDC(b *Broker) {
	issuer := c.text("web.oidc.issuer")
	if issuer == "" {
		return
	}
	if !strings.HasPrefix(issuer, "https://") && !strings.HasPrefix(issuer, "http://") {
		c.fault("web.oidc.issuer", "must be an address such as https://login.example.net")
	}
	if c.text("web.oidc.client.id") == "" {
		c.fault("web.oidc.issuer", "web.oidc.client.id is needed, too")
	}
	for _, s := range b.Security {
		if s.SASL != nil && s.SASL.OAuth != nil {
			return
		}
	}
	c.fault("web.oidc.issuer", "the console authenticates to the broker with the provider's tokens: add OAUTHBEARER to sasl.enabled.mechanisms of a listener for clients")
}
