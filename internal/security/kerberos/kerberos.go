// Package kerberos has both sides of SASL/GSSAPI with Kerberos 5 (RFC 4752, RFC 4121). A client proves its
// identity by a ticket for a broker. The broker offers no security layer, because Kafka's clients use TLS for
// encryption.
//
// gokrb5 decrypts tickets and computes checksums. It has no acceptor of its own for SASL.
package kerberos

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/types"

	"klamm/internal/base/lazy"
)

// clockSkew is the largest difference between the clocks of a client and this broker. Kerberos has the same default.
const clockSkew = 5 * time.Minute

// Options describes the broker's own principal and the mapping of the clients' ones.
type Options struct {
	// Keytab is the file with the keys of Principal. Each login reads it, so that new keys are used at once.
	Keytab string
	// Principal is the service that clients get tickets for: service/host@REALM. The realm is optional.
	Principal string
	// Rules are those of sasl.kerberos.principal.to.local.rules.
	Rules []string
}

// Acceptor accepts tickets for one principal. It is safe for concurrent use.
type Acceptor struct {
	keytab    string
	service   types.PrincipalName
	realm     string
	principal string
	rules     []rule
	seen      replays
}

// New checks the options. It returns an error if the keytab has no keys of the principal.
func New(o Options) (*Acceptor, error) {
	service, realm := types.ParseSPNString(o.Principal)
	if len(service.NameString) != 2 || service.NameString[0] == "" || service.NameString[1] == "" {
		return nil, fmt.Errorf("principal %q does not have the form service/host@REALM", o.Principal)
	}
	a := &Acceptor{keytab: o.Keytab, service: service, realm: realm}
	for _, text := range o.Rules {
		r, err := parseRule(text)
		if err != nil {
			return nil, err
		}
		a.rules = append(a.rules, r)
	}
	keys, err := readKeytab(a.keytab)
	if err != nil {
		return nil, err
	}
	// Java completes a principal with the default realm of krb5.conf. A broker needs no such file, so the keytab decides.
	realms := map[string]bool{}
	for _, e := range keys.Entries {
		if slices.Equal(e.Principal.Components, service.NameString) && (realm == "" || e.Principal.Realm == realm) {
			a.realm, realms[e.Principal.Realm] = e.Principal.Realm, true
		}
	}
	switch {
	case len(realms) == 0:
		return nil, fmt.Errorf("keytab %s has no keys of %s", o.Keytab, o.Principal)
	case len(realms) > 1:
		return nil, fmt.Errorf("keytab %s has keys of %s in several realms: add @REALM to the principal", o.Keytab, o.Principal)
	}
	a.principal = service.PrincipalNameString() + "@" + a.realm
	return a, nil
}

// keytabPrefix is the type of a keytab in front of its path, as MIT's tools print it. Java drops it.
var keytabPrefix = lazy.Regexp(`(?i)^(file|any|srvtab):`)

func readKeytab(file string) (*keytab.Keytab, error) {
	text, err := os.ReadFile(keytabPrefix().ReplaceAllString(file, ""))
	if err != nil {
		return nil, fmt.Errorf("read the keytab: %w", err)
	}
	keys := keytab.New()
	if err := guard(func() error { return keys.Unmarshal(text) }); err != nil {
		return nil, fmt.Errorf("%s is not a valid keytab", file) // gokrb5's error can contain the keys
	}
	return keys, nil
}

// guard turns a panic into an error. Clients that have not logged in choose what gokrb5 parses, and its parser does not
// check all lengths.
func guard(do func() error) (err error) {
	defer func() {
		if recover() != nil {
			err = errors.New("malformed")
		}
	}()
	return do()
}
