package certs

import (
	"bytes"
	"encoding/base64"
	"encoding/pem"
	"os"
	"strings"

	"klamm/internal/base/lazy"
	"klamm/internal/base/textfile"
)

func isPEM(data []byte) bool {
	return !isJKS(data) && (bytes.Contains(data, []byte("-BEGIN ")) || textfile.HasUTF16BOM(data))
}

var (
	pemBorder = lazy.Regexp(`-+(BEGIN|END)\s+([A-Z0-9 ]+?)\s*-{1,5}`)
	pemHeader = lazy.Regexp(`(?m)^[ \t]*[A-Za-z-]+:.*$`)
)

// parsePEM returns the blocks in a text. As in Kafka, any white space separates the parts, because a setting that goes
// over several lines is one line. The characters \n do so, too, since variables often have them.
func parsePEM(data []byte) ([]pem.Block, error) {
	text, err := textfile.DecodeCommented("", data) // the blocks are base64, and all around them is a comment
	if err != nil {
		return nil, err
	}
	var out []pem.Block
	borders := pemBorder().FindAllStringSubmatchIndex(text, -1)
	for ; len(borders) > 0; borders = borders[2:] {
		begin := borders[0]
		kind := text[begin[4]:begin[5]]
		fault := func(cause string) error {
			return textfile.Errorf("", textfile.LineAt(text, begin[0]), "the %s %s", kind, cause)
		}
		if text[begin[2]] != 'B' {
			return nil, fault("has no BEGIN line")
		}
		if len(borders) == 1 || text[borders[1][2]] != 'E' {
			return nil, fault("has no END line (in a properties file, each line of a value but the last ends with a backslash)")
		}
		body := strings.TrimLeft(text[begin[1]:borders[1][0]], "-")
		if strings.Contains(body, "Proc-Type:") {
			return nil, fault("has the old encryption of OpenSSL: convert it with openssl pkcs8 -topk8")
		}
		body = strings.NewReplacer(`\n`, "", `\r`, "").Replace(pemHeader().ReplaceAllString(body, ""))
		der, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(strings.Join(strings.Fields(body), ""), "="))
		if err != nil {
			return nil, fault("is damaged: it has characters that do not belong into PEM, or some are missing")
		}
		out = append(out, pem.Block{Type: kind, Bytes: der})
	}
	return out, nil
}

// parsePEMStore returns all certificates as trusted, and as the chain of the first key.
func parsePEMStore(data []byte) (*store, error) {
	blocks, err := parsePEM(data)
	s := &store{}
	for _, b := range blocks {
		switch {
		case strings.HasSuffix(b.Type, "CERTIFICATE"):
			if e, err := parseBER(b.Bytes); err == nil { // in a TRUSTED CERTIFICATE, its uses follow
				b.Bytes = e.raw
			}
			s.trusted = append(s.trusted, b.Bytes)
		case strings.HasSuffix(b.Type, "PRIVATE KEY") && s.keys == nil:
			s.keys = []keyEntry{{key: b.Bytes}}
		}
	}
	if s.keys != nil {
		s.keys[0].chain = s.trusted
	}
	return s, err
}

// CheckPlainPEM returns an error if a library would overlook a block of the file, as etcd does after a byte order mark.
// The library reports a file that cannot be read.
func CheckPlainPEM(path string) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil
	}
	blocks, err := parsePEM(data)
	if err != nil {
		return &textfile.Error{Name: path, Err: err}
	}
	for i, b := range blocks {
		var plain *pem.Block
		if plain, data = pem.Decode(data); plain == nil || !bytes.Equal(plain.Bytes, b.Bytes) {
			return textfile.Errorf(path, 0, "block %d is not in the plain form of PEM: save the file as UTF-8 without a byte order mark, with BEGIN and END at the start of their own lines", i+1)
		}
	}
	return nil
}
