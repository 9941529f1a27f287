package certs

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"encoding/hex"
	"fmt"
	"strings"

	"klamm/internal/base/javaregexp"
)

// Mapper maps the subject of a client's certificate to a principal by ssl.principal.mapping.rules.
type Mapper struct {
	// Ignored has the parts of the setting that are no rules. Kafka passes over them, too.
	Ignored []string
	rules   []mappingRule
}

// mappingRule maps the subjects that match its pattern. Without a pattern it is DEFAULT, which returns the subject
// unchanged.
type mappingRule struct {
	pattern     *javaregexp.Pattern
	replacement string
	fold        byte // 'L', 'U' or 0
}

// ParseMapper parses the rules: DEFAULT, or RULE:pattern/replacement/ with L or U behind, separated by commas.
func ParseMapper(text string) (*Mapper, error) {
	m := &Mapper{}
	for rest := strings.TrimSpace(text); rest != ""; rest = strings.TrimSpace(rest) {
		after, isRule := strings.CutPrefix(rest, "RULE:")
		pattern, after, _ := cutSlash(after)
		replacement, after, complete := cutSlash(after)
		if isRule = isRule && complete; isRule {
			compiled, err := javaregexp.Compile(pattern)
			if err != nil {
				return nil, fmt.Errorf("rule %s: %w", pattern, err)
			}
			rule := mappingRule{pattern: compiled, replacement: replacement}
			if rest = after; rest != "" && (rest[0] == 'L' || rest[0] == 'U') {
				rule.fold, rest = rest[0], rest[1:]
			}
			m.rules = append(m.rules, rule)
		}
		var other string
		other, rest, _ = strings.Cut(rest, ",")
		if other = strings.TrimSpace(other); other == "DEFAULT" && !isRule {
			m.rules = append(m.rules, mappingRule{})
		} else if other != "" {
			m.Ignored = append(m.Ignored, other)
		}
	}
	if m.rules == nil && m.Ignored != nil {
		return nil, fmt.Errorf("%q is neither DEFAULT nor of the form RULE:pattern/replacement/", m.Ignored[0])
	}
	return m, nil
}

// cutSlash cuts at the first slash that has no backslash before it.
func cutSlash(s string) (before, after string, ok bool) {
	for i := 0; i < len(s); i++ {
		switch s[i] {
		case '\\':
			i++
		case '/':
			return s[:i], s[i+1:], true
		}
	}
	return "", "", false
}

// Name maps a subject by the first rule that matches.
func (m *Mapper) Name(subject string) (string, error) {
	for _, r := range m.rules {
		if r.pattern == nil {
			return subject, nil
		}
		if !r.pattern.Matches(subject) {
			continue
		}
		name := r.pattern.Replace(subject, r.replacement, true)
		switch r.fold {
		case 'L':
			name = strings.ToLower(name)
		case 'U':
			name = strings.ToUpper(name)
		}
		return name, nil
	}
	return "", fmt.Errorf("no rule of ssl.principal.mapping.rules applies to %q", subject)
}

// Principal returns the principal of the client of a TLS connection, or "" if it has no certificate.
func (m *Mapper) Principal(cs tls.ConnectionState) (string, error) {
	if len(cs.PeerCertificates) == 0 {
		return "", nil
	}
	subject, err := Subject(cs.PeerCertificates[0])
	if err != nil {
		return "", err
	}
	name, err := m.Name(subject)
	if err != nil {
		return "", err
	}
	return "User:" + name, nil
}

// keywords has the attributes that have a name in Java's RFC 2253 form.
var keywords = map[string]string{
	"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET", "2.5.4.10": "O", "2.5.4.11": "OU",
	"0.9.2342.19200300.100.1.1": "UID", "0.9.2342.19200300.100.1.25": "DC",
}

type attribute struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

type attributeSET []attribute // the name makes encoding/asn1 read a SET

// Subject returns the subject of a certificate the way Java prints it (X500Principal.getName, RFC 2253): the last
// attribute first.
func Subject(c *x509.Certificate) (string, error) {
	var rdns []attributeSET
	if _, err := asn1.Unmarshal(c.RawSubject, &rdns); err != nil {
		return "", fmt.Errorf("subject of the certificate: %w", err)
	}
	var parts []string
	for i := len(rdns) - 1; i >= 0; i-- {
		var values []string
		for _, a := range rdns[i] {
			values = append(values, printAttribute(a))
		}
		parts = append(parts, strings.Join(values, "+"))
	}
	return strings.Join(parts, ","), nil
}

func printAttribute(a attribute) string {
	keyword, known := keywords[a.Type.String()]
	var text string
	if _, err := asn1.Unmarshal(a.Value.FullBytes, &text); !known || err != nil {
		if !known {
			keyword = a.Type.String()
		}
		return keyword + "=#" + hex.EncodeToString(a.Value.FullBytes)
	}
	return keyword + "=" + escapeValue(text)
}

func escapeValue(s string) string {
	var b strings.Builder
	first, end := len(s)-len(strings.TrimLeft(s, " \r")), len(strings.TrimRight(s, " \r"))
	for i, r := range s {
		if strings.ContainsRune(`,=+<>#;"\`, r) || i < first || i >= end {
			b.WriteByte('\\')
		}
		b.WriteRune(r)
	}
	return b.String()
}
