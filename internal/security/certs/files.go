package certs

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"klamm/internal/base/textfile"
	"klamm/internal/config"
)

// readAsPEM returns the blocks of a file in PEM or DER, in the strict form that Go's libraries need.
func readAsPEM(path string) ([]byte, error) {
	data, err := os.ReadFile(path)
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return nil, &textfile.Error{Name: path, Err: e.Err}
	}
	if all, err := x509.ParseCertificates(data); err == nil && len(all) > 0 {
		return EncodePEM(all), nil
	}
	if parseKey(data) != nil {
		return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: data}), nil
	}
	if err := checkKind(path, data); err != nil {
		return nil, err
	}
	blocks, err := parsePEM(data)
	if err != nil {
		return nil, &textfile.Error{Name: path, Err: err}
	}
	var out []byte
	for _, b := range blocks {
		out = append(out, pem.EncodeToMemory(&b)...)
	}
	return out, nil
}

// signedData is the object identifier with which a bundle of PKCS7 begins (RFC 2315, section 14).
const signedData = "\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x02"

// checkKind says what a file is, and how to convert it, if people mistake it for certificates or a key in PEM.
func checkKind(path string, data []byte) error {
	has := func(text string) bool { return bytes.Contains(data, []byte(text)) }
	der, notDER := parseBER(data)
	var kind string
	switch {
	case isJKS(data):
		kind = "a Java key store; convert it with keytool -importkeystore -deststoretype PKCS12, and then with openssl pkcs12"
	case has("BEGIN PKCS7"):
		kind = "a PKCS7 bundle; convert it with openssl pkcs7 -print_certs -in FILE"
	case has("CERTIFICATE REQUEST-") && !has("CERTIFICATE-") && !has("PRIVATE KEY-"):
		kind = "a signing request; use the certificate that the CA has issued for it"
	case notDER != nil || der.tag != tagSequence || isPEM(data):
		return nil
	case string(der.at(0).raw) == signedData:
		kind = "a PKCS7 bundle; convert it with openssl pkcs7 -print_certs -inform DER -in FILE"
	case string(der.at(0).raw) == "\x02\x01\x03": // the version
		kind = "a PKCS12 store; convert it with openssl pkcs12 -nodes -in FILE"
	default:
		kind = "DER, but neither a usable certificate nor an unencrypted key; convert it with openssl x509 or openssl pkey"
	}
	return textfile.Errorf(path, 0, "it is %s", kind)
}

// ReadCAs is Trusted for a file that no setting names, and that has no password.
func ReadCAs(path string, warn func(string)) ([]*x509.Certificate, error) {
	plain := func(text string) string { return strings.TrimPrefix(text, "ssl.truststore.location") }
	cas, err := Trusted(&config.TLS{TrustStore: config.Store{Location: path}}, func(w string) { warn("in" + plain(w)) })
	if err == nil {
		return cas, nil
	}
	data, _ := os.ReadFile(path) // err has the reason
	return nil, cmp.Or(checkKind(path, data), fmt.Errorf("read the CAs%s", plain(err.Error())))
}
