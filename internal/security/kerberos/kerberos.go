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
	"strings"
	"time"

	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/types"
)

// clockSkew is the largest difference between the clocks of a client and this broker. Kerberos has the same default.
const clockSkew = 5 * time.Minute

// Options describes the broker's own principal and the mapping of the clients' ones.
type Options struct {
	// Keytab is the file with the keys of Principal. Each login reads it, so that new keys are used at once.
	Keytab string
	// Principal is the service that clients get tickets for: service/host@REALM.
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
	if realm == "" || len(service.NameString) != 2 || service.NameString[0] == "" || service.NameString[1] == "" {
		return nil, fmt.Errorf("principal %q does not have the form service/host@REALM", o.Principal)
	}
	a := &Acceptor{keytab: o.Keytab, service: service, realm: realm, principal: o.Principal}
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
	for _, e := range keys.Entries {
		if e.Principal.Realm == realm && strings.Join(e.Principal.Components, "/") == service.PrincipalNameString() {
			return a, nil
		}
	}
	return nil, fmt.Errorf("keytab %s has no keys of %s", o.Keytab, o.Principal)
}

func readKeytab(file string) (*keytab.Keytab, error) {
	text, err := os.ReadFile(file)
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
