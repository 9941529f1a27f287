package kerberos

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/iana/etypeID"

	"klamm/internal/base/lazy"
	"klamm/internal/base/textfile"
)

// profile has the values of krb5.conf by their paths, such as "realms\nEXAMPLE.ORG\nkdc". gokrb5's own parser refuses
// files that systems ship, for the sake of keys that klamm does not use.
type profile map[string][]string

// readRealms reads the files of a list like that of KRB5_CONFIG. As for kinit, one of them must exist, and the first
// value of a key counts.
func readRealms(paths string) (*config.Config, error) {
	p := profile{}
	var missing error
	found := false
	for _, path := range filepath.SplitList(paths) {
		if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
			missing = err
		} else if err := p.read(path, 0); err != nil {
			return nil, err
		} else {
			found = true
		}
	}
	if !found {
		return nil, missing
	}
	return p.config(), nil
}

var (
	includeLine  = lazy.Regexp(`^include(dir)?\s+([^=\s].*)$`)
	includedName = lazy.Regexp(`^(?:[\w-]+|[^.].*\.conf)$`)
)

func (p profile) read(path string, depth int) error {
	const depthMax = 8
	text, err := textfile.ReadCommented(path)
	if err != nil {
		return err
	}
	var at []string // the section and the open blocks
	last := ""      // key of the line before
	for n, line := range textfile.Lines(text) {
		key, value, isPair := strings.Cut(line, "=")
		key, value = strings.TrimSpace(key), strings.TrimSpace(value)
		switch include := includeLine().FindStringSubmatch(line); {
		case line[0] == '#' || line[0] == ';':
			continue
		case textfile.Check(line) != nil:
			return &textfile.Error{Name: path, Line: n, Err: textfile.ErrNotUTF8}
		case include != nil && depth == depthMax:
			return textfile.Errorf(path, n, "the files include each other")
		case include != nil:
			if err := p.include(include[2], include[1] != "", depth+1); err != nil {
				return err
			}
		case line[0] == '[':
			section, _, _ := strings.Cut(line[1:], "]")
			at = []string{strings.TrimSpace(section)}
		case at == nil: // text before the first section is a comment
		case line[0] == '}' && len(at) > 1:
			at = at[:len(at)-1]
		case line[0] == '{':
			at = append(at, last)
		case !isPair || len(at) > depthMax:
			return textfile.Errorf(path, n, "this is neither a [section], a key = value nor the end of a block")
		case strings.HasPrefix(value, "{"):
			at = append(at, key)
		case value != "":
			if i := strings.IndexAny(value, "#;"); i >= 0 {
				value = value[:i]
			}
			name := strings.Join(append(slices.Clip(at), strings.ToLower(strings.TrimSuffix(key, "*"))), "\n")
			p[name] = append(p[name], strings.Trim(value, "\"* \t"))
		}
		last = key
	}
	return nil
}

// include reads a file, or those in a directory. What does not exist is left out, because files that were copied into
// a container name the directories of their first machine.
func (p profile) include(path string, isDir bool, depth int) error {
	files := []string{path}
	if isDir {
		entries, err := os.ReadDir(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		files = nil
		for _, e := range entries {
			if !e.IsDir() && includedName().MatchString(e.Name()) {
				files = append(files, filepath.Join(path, e.Name()))
			}
		}
	}
	for _, file := range files {
		if err := p.read(file, depth); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

func (p profile) libDefault(key string) string { return cmp.Or(p["libdefaults\n"+key]...) }

func isOff(value string) bool {
	return slices.Contains([]string{"n", "no", "false", "nil", "0", "off"}, strings.ToLower(value))
}

// config returns the keys that klamm uses, with the defaults of MIT's Kerberos.
func (p profile) config() *config.Config {
	usable := "[libdefaults]\n"
	c := config.New()
	for _, key := range []string{"canonicalize", "clockskew", "ticket_lifetime", "udp_preference_limit"} {
		more := usable + key + " = " + p.libDefault(key) + "\n"
		if parsed, err := config.NewFromString(more); err == nil { // otherwise the default serves
			usable, c = more, parsed
		}
	}
	d := &c.LibDefaults
	d.DefaultRealm = p.libDefault("default_realm")
	d.DNSLookupKDC = !isOff(cmp.Or(p.libDefault("dns_lookup_kdc"), p.libDefault("dns_fallback")))
	permitted := cmp.Or(p.libDefault("permitted_enctypes"), "DEFAULT")
	d.DefaultTktEnctypeIDs = parseCiphers(cmp.Or(p.libDefault("default_tkt_enctypes"), permitted))
	d.DefaultTGSEnctypeIDs = parseCiphers(cmp.Or(p.libDefault("default_tgs_enctypes"), permitted))
	for _, name := range slices.Sorted(maps.Keys(p)) {
		path := strings.Split(name, "\n")
		if len(path) != 3 || path[0] != "realms" || path[2] != "kdc" {
			continue
		}
		realm := config.Realm{Realm: path[1]}
		for _, addr := range strings.Fields(strings.Join(p[name], " ")) {
			addr = strings.TrimPrefix(strings.TrimPrefix(addr, "tcp/"), "udp/")
			if _, _, err := net.SplitHostPort(addr); err != nil {
				addr = net.JoinHostPort(strings.Trim(addr, "[]"), "88")
			}
			realm.KDC = append(realm.KDC, addr)
		}
		c.Realms = append(c.Realms, realm)
	}
	return c
}

// cipherFamilies are the names for several encryption types.
var cipherFamilies = map[string][]int32{
	"default": {18, 17, 20, 19, 16, 23}, "aes": {18, 17, 20, 19}, "aes-sha1": {18, 17}, "aes-sha2": {20, 19}, "des3": {16}, "rc4": {23},
}

// parseCiphers reads a list of encryption types. A minus removes one. Those that gokrb5 does not have are left out.
func parseCiphers(list string) (ciphers []int32) {
	for _, word := range strings.Fields(strings.ReplaceAll(strings.ToLower(list), ",", " ")) {
		name := strings.TrimLeft(word, "+-")
		for _, id := range append(slices.Clip(cipherFamilies[name]), etypeID.EtypeSupported(name)) {
			if word[0] == '-' {
				ciphers = slices.DeleteFunc(ciphers, func(c int32) bool { return c == id })
			} else if id != 0 && !slices.Contains(ciphers, id) {
				ciphers = append(ciphers, id)
			}
		}
	}
	return ciphers
}
