package objstore

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/minio/minio-go/v7/pkg/s3utils"

	"klamm/internal/base/objurl"
	"klamm/internal/base/textfile"
)

const amazon = "s3.amazonaws.com"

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
	l.Endpoint = cmp.Or(l.Endpoint, &url.URL{Scheme: "https", Host: amazon})
	// Proxies drop a default port from the host, which would break the signature.
	l.Endpoint.Host = strings.TrimSuffix(l.Endpoint.Host, map[string]string{"http": ":80", "https": ":443"}[l.Endpoint.Scheme])
	l.Region = cmp.Or(l.Region, variable("AWS_REGION"), s3utils.GetRegionFromURL(*l.Endpoint))
	if l.Addressing == "" && s3utils.IsVirtualHostSupported(*l.Endpoint, l.Bucket) {
		l.Addressing = objurl.VirtualHosted
	}
	return l, nil
}

// trustedCAs returns the system's CAs and those of AWS_CA_BUNDLE, or nil for the system's alone.
func trustedCAs() (*tls.Config, error) {
	name := variable("AWS_CA_BUNDLE")
	if name == "" {
		return nil, nil
	}
	text, err := textfile.Read(name)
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

// hostIn returns the endpoint's host, unless that is a public host of Amazon that does not serve the region.
func (c *client) hostIn(region string) string {
	e := *c.Endpoint
	switch {
	case region == "" || !s3utils.IsAmazonEndpoint(e) || s3utils.GetRegionFromURL(e) == region ||
		s3utils.IsAmazonFIPSEndpoint(e) || s3utils.IsAmazonPrivateLinkEndpoint(e):
		return e.Host
	case strings.HasPrefix(region, "cn-"):
		return "s3.dualstack." + region + ".amazonaws.com.cn"
	case strings.HasPrefix(region, "us-iso-"):
		return "s3." + region + ".c2s.ic.gov"
	case strings.HasPrefix(region, "us-isob-"):
		return "s3." + region + ".sc2s.sgov.gov"
	}
	return "s3.dualstack." + region + ".amazonaws.com"
}

func (c *client) urlOf(region string, q request) *url.URL {
	u := &url.URL{Scheme: c.Endpoint.Scheme, Host: c.hostIn(region), Path: "/", RawQuery: s3utils.QueryEncode(q.query)}
	if c.Addressing == objurl.VirtualHosted {
		u.Host = c.Bucket + "." + u.Host
	} else {
		u.Path += c.Bucket + "/"
	}
	if q.key != "" {
		u.Path += c.prefix + q.key
	}
	u.RawPath = s3utils.EncodePath(u.Path)
	return u
}

// region returns the bucket's region, or "" if it is not known yet.
func (c *client) region() string {
	found, _ := c.foundRegion.Load().(string)
	return cmp.Or(c.Region, found)
}

const defaultRegion = "us-east-1"

// findRegion asks the server for the region, unless it is known. The refusal of a later request can correct it.
func (c *client) findRegion(ctx context.Context) (string, error) {
	if region := c.region(); region != "" {
		return region, nil
	}
	var location struct {
		XMLName xml.Name
		Region  string `xml:",chardata"`
	}
	guess := ""
	if c.Endpoint.Host == amazon { // which corrects a wrong guess; other servers may not
		guess = variable("AWS_DEFAULT_REGION")
	}
	q := request{method: http.MethodGet, query: url.Values{"location": {""}}}
	err := c.sendTo(ctx, guess, q, func(r *http.Response) error {
		err := decodeXML(r, &location)
		if strings.EqualFold(location.XMLName.Local, "html") {
			return foreignResponse(r.StatusCode)
		}
		return err
	})
	region := strings.TrimSpace(location.Region)
	switch r, isRefusal := errors.AsType[*refusal](err); {
	case isRefusal && (r.Code == "AccessDenied" || r.Code == "NotImplemented" || r.isOfRegion()):
		region = cmp.Or(r.Region, guess)
	case err == foreignResponse(http.StatusForbidden): // a gateway that allows only some requests
		region = guess
	case err != nil:
		return "", err
	case region == "EU":
		region = "eu-west-1"
	}
	c.foundRegion.Store(cmp.Or(region, defaultRegion))
	return c.region(), nil
}
