package kerberos

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestKrb5ConfIsReadAsKinitReadsIt(t *testing.T) {
	dir := t.TempDir()
	file, more := filepath.Join(dir, "krb5.conf"), filepath.Join(dir, "conf.d")
	noError(t, os.Mkdir(more, 0o700))
	writeFile(t, filepath.Join(more, "crypto-policies"), []byte("[libdefaults]\npermitted_enctypes = aes256-cts-hmac-sha384-192, aes -aes128-cts camellia\n"))
	writeFile(t, filepath.Join(more, "old.rpmsave"), []byte("[libdefaults]\ndefault_realm = OLD\n"))
	writeFile(t, file, []byte(strings.ReplaceAll("\uFEFFincludedir "+more+"\nincludedir /no/such/dir"+`
[libdefaults]
    dns_canonicalize_hostname = fallback
    default_realm = A.ORG # ours
    default_realm = B.ORG
    default_tgs_enctypes = DEFAULT -des3 -rc4
    udp_preference_limit = 1
    ticket_lifetime = 1 day
    v4_name_convert = {
        host = {
            rcmd = host
        }
    }
[realms]
    A.ORG =
    {
        kdc = one
        auth_to_local_names = {
            kdc = nobody
        }
        kdc = [::1]
    }
[realms]
    A.ORG = {
        kdc = two:750
    }`, "\n", "\r\n")))
	c, err := readRealms(filepath.Join(dir, "absent") + string(filepath.ListSeparator) + file)
	noError(t, err)
	d := c.LibDefaults
	if d.DefaultRealm != "A.ORG" || !d.DNSLookupKDC || d.UDPPreferenceLimit != 1 ||
		!slices.Equal(d.DefaultTktEnctypeIDs, []int32{20, 18, 19}) || !slices.Equal(d.DefaultTGSEnctypeIDs, []int32{18, 17, 20, 19}) {
		t.Errorf("%+v", d)
	}
	if len(c.Realms) != 1 || !slices.Equal(c.Realms[0].KDC, []string{"one:88", "[::1]:88", "two:750"}) {
		t.Errorf("%+v", c.Realms)
	}
	for text, want := range map[string]string{"[realms]\n\nkdc one": "line 3: this is neither", "include " + file: "line 1: the files include each other"} {
		writeFile(t, file, []byte(text))
		if _, err := readRealms(file); err == nil || !strings.Contains(err.Error(), file+", "+want) {
			t.Errorf("%q: %v", text, err)
		}
	}
}
