package config

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// TokenLogin has the settings with which a client gets tokens for OAUTHBEARER (KIP-768, KIP-1139).
type TokenLogin struct {
	URL                           string // sasl.oauthbearer.token.endpoint.url: https, http or file
	ClientID, ClientSecret, Scope string
	EncodeHeader                  bool              // sasl.oauthbearer.header.urlencode
	TLS                           *TLS              // for URL; nil unless it is https
	Extensions                    map[string]string // sent with the token (KIP-342)
}

// ownHandlers are Kafka's classes whose behavior klamm has built in, by setting.
var ownHandlers = map[string][]string{
	"sasl.login.callback.handler.class": {
		"org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler",
		"org.apache.kafka.common.security.oauthbearer.secured.OAuthBearerLoginCallbackHandler",
	},
	"sasl.oauthbearer.jwt.retriever.class": {
		"org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever",
		"org.apache.kafka.common.security.oauthbearer.ClientCredentialsJwtRetriever",
		"org.apache.kafka.common.security.oauthbearer.FileJwtRetriever",
	},
}

const tokenURLKey = "sasl.oauthbearer.token.endpoint.url"

// tokenLoginKeys are the settings that readTokenLogin reads.
var tokenLoginKeys = []string{
	tokenURLKey, "sasl.jaas.config", "sasl.login.callback.handler.class", "sasl.oauthbearer.jwt.retriever.class", "sasl.oauthbearer.scope",
	"sasl.oauthbearer.client.credentials.client.id", "sasl.oauthbearer.client.credentials.client.secret", "sasl.oauthbearer.header.urlencode",
}

// readTokenLogin reads the settings of OAUTHBEARER. Settings have priority over the older options of the JAAS entry, as
// in Kafka.
func readTokenLogin(props map[string]string) (*TokenLogin, error) {
	for key, own := range ownHandlers {
		if class := strings.TrimSpace(props[key]); class != "" && !slices.Contains(own, class) {
			return nil, fmt.Errorf("%s names the Java class %s, which klamm cannot load: remove the key, and use client credentials or a token in a file", key, class)
		}
	}
	options := map[string]string{}
	if text := props["sasl.jaas.config"]; strings.TrimSpace(text) != "" {
		login, err := parseJAAS(text, loginModules[oauthBearer])
		if err != nil {
			if _, malformed := ParseLoginModule(text); malformed != nil {
				err = errors.Unwrap(malformed)
			}
			return nil, fmt.Errorf(`sasl.jaas.config is not valid (%w): write %s required clientId="ID" clientSecret="SECRET"; or remove the key and set sasl.oauthbearer.client.credentials.client.id and .client.secret`,
				err, loginModules[oauthBearer])
		}
		options = login.Options
	}
	setting := func(key, option string) string { return cmp.Or(strings.TrimSpace(props[key]), options[option]) }
	l := &TokenLogin{
		URL:          strings.TrimSpace(props[tokenURLKey]),
		ClientID:     setting("sasl.oauthbearer.client.credentials.client.id", "clientId"),
		ClientSecret: setting("sasl.oauthbearer.client.credentials.client.secret", "clientSecret"),
		Scope:        setting("sasl.oauthbearer.scope", "scope"),
		EncodeHeader: strings.EqualFold(strings.TrimSpace(props["sasl.oauthbearer.header.urlencode"]), "true"),
		Extensions:   map[string]string{},
	}
	for name, value := range options {
		if name, ok := strings.CutPrefix(name, "extension_"); ok {
			if name == "" || name == "auth" || strings.ContainsFunc(name+value, func(r rune) bool { return r < ' ' || r > '~' }) {
				return nil, fmt.Errorf("sasl.jaas.config: extension_%s is not a valid extension: use printable ASCII characters, and another name than auth", name)
			}
			l.Extensions[name] = value
		}
	}
	from, err := url.Parse(l.URL)
	if err != nil || !slices.Contains([]string{"https", "http", "file"}, from.Scheme) || from.Scheme != "file" && from.Host == "" || from.Scheme == "file" && from.Path == "" {
		return nil, fmt.Errorf("%s is not the address of a token: set it to the https address of the provider's token endpoint, or to a file such as file:///run/secrets/token", tokenURLKey)
	}
	if from.Scheme == "file" {
		return l, nil
	}
	if l.ClientID == "" || l.ClientSecret == "" {
		return nil, fmt.Errorf("the provider at %s needs client credentials: set sasl.oauthbearer.client.credentials.client.id and .client.secret", from.Host)
	}
	if from.Scheme == "https" {
		if l.TLS, err = clientTLS(options); err != nil {
			return nil, fmt.Errorf("sasl.jaas.config: %w", err)
		}
	}
	return l, nil
}
