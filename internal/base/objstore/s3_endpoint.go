package objstore

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/url"
	"os"
	"strings"

	"github.com/minio/minio-go/v7/pkg/s3utils"

	"klamm/internal/base/objurl"
	"klamm/internal/base/textfile"
)

func variable(name string) string { return strings.TrimSpace(os.Getenv(name)) }

// withDefaults fills in what the URL leaves open, from the variables of AWS. Only the region may stay unknown.
func withDefaults(l objurl.Location) (_ objurl.Location, err error) {
	ignores := strings.EqualFold(variable("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"), "true")
	for _, name := range []string{"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"} {
		if l.Endpoint == nil && !ignores {
			if l.Endpoint, err = objurl.ParseEndpoint(variable(name)); err != nil {
				return l, fmt.Errorf("%s is not valid: %w", name, err)
			}
		}
	}
	l.Endpoint = cmp.Or(l.Endpoint, &url.URL{Scheme: "https", Host: "s3.amazonaws.com"})
	l.Region = cmp.Or(l.Region, variable("AWS_REGION"), s3utils.GetRegionFromURL(*l.Endpoint))
	return l, nil
}

// trustedCAs returns the system's CAs and those of AWS_CA_BUNDLE, or nil for the system's alone.
func trustedCAs() (*tls.Config, error) {
	name := variable("AWS_CA_BUNDLE")
	if name == "" {
		return nil, nil
	}
	text, err := textfile.ReadCommented(name) // PEM has only base64 outside its comments
	if err != nil {
		return nil, err
	}
	pool, err := x509.SystemCertPool()
	if err != nil {
		pool = x509.NewCertPool()
	}
	if !pool.AppendCertsFromPEM([]byte(text)) {
		return nil, fmt.Errorf("%s has no certificate in the PEM format", name)
	}
	return &tls.Config{RootCAs: pool}, nil
}
