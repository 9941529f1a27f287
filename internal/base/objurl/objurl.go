// Package objurl parses the URL of a bucket. It is apart from objstore, so that settings need no S3 client.
package objurl

import (
	"cmp"
	"errors"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"
)

// Instance is the source of credentials that asks the platform: a web identity, or the metadata service of a container
// or a machine. No other source does.
const Instance = "instance"

// Location is a parsed URL of a store.
type Location struct {
	Dir string // of a file URL; the other fields are empty then

	Bucket, Prefix, Region string
	Endpoint               *url.URL   // nil for the default
	Addressing             Addressing // empty for the usual one of the endpoint
	SSE, KMSKey            string     // the server-side encryption that writes ask for
	VersionsAt             time.Time  // if set, the store is a versioned bucket as it was then
}

// Addressing says where a request has the name of its bucket.
type Addressing string

// The values of the parameter addressing.
const (
	PathStyle     Addressing = "path"
	VirtualHosted Addressing = "virtual"
)

// IsURL reports whether text is meant as a URL, and not as the name of a file.
func IsURL(text string) bool { return strings.Contains(text, "://") }

var errSecret = errors.New("it must not contain credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, " +
	"or name a file in bucket.credentials")

// Parse parses s3://BUCKET/PREFIX?endpoint=URL&region=NAME or file:///DIR. Its errors do not repeat the URL, because
// somebody may have put a secret into it.
func Parse(text string) (l Location, _ error) {
	if strings.Contains(text, "@") && !strings.HasPrefix(text, "file:///") {
		return l, errSecret
	}
	u, err := url.Parse(text)
	switch {
	case err != nil || u.Scheme != "s3" && u.Scheme != "file" || u.Fragment != "":
		return l, errors.New("want s3://BUCKET/PREFIX, s3://BUCKET/PREFIX?endpoint=https://HOST or file:///DIRECTORY")
	case u.Scheme == "file" && (u.Host != "" || !path.IsAbs(u.Path) || u.RawQuery != ""):
		return l, errors.New("a directory needs an absolute path after two slashes, as in file:///mnt/backup")
	case u.Scheme == "file":
		return Location{Dir: path.Clean(u.Path)}, nil
	case u.Host == "" || u.Port() != "":
		return l, errors.New("the bucket's name must follow s3://; name a server with ?endpoint=https://HOST:PORT")
	}
	l = Location{Bucket: u.Host, Prefix: strings.Trim(path.Clean("/"+u.Path), "/")}
	err = l.setParameters(u.RawQuery)
	return l, err
}

func (l *Location) setParameters(text string) error {
	query, err := url.ParseQuery(text)
	take := func(name string) string {
		defer query.Del(name)
		return query.Get(name)
	}
	l.Region, l.Addressing, l.SSE, l.KMSKey = take("region"), Addressing(take("addressing")), take("sse"), take("kms-key")
	isPast := query.Has("versions-at")
	endpoint, at := take("endpoint"), take("versions-at")
	if l.KMSKey != "" {
		l.SSE = cmp.Or(l.SSE, "aws:kms")
	}
	switch {
	case err != nil || len(query) > 0:
		return errors.New("its only parameters are endpoint, region, addressing, sse, kms-key and versions-at")
	case !slices.Contains([]Addressing{"", PathStyle, VirtualHosted}, l.Addressing):
		return errors.New("addressing must be path or virtual")
	case !slices.Contains([]string{"", "AES256", "aws:kms", "aws:kms:dsse"}, l.SSE):
		return errors.New("sse must be AES256, aws:kms or aws:kms:dsse")
	case l.SSE == "AES256" && l.KMSKey != "":
		return errors.New("kms-key needs sse=aws:kms")
	}
	if isPast {
		l.VersionsAt, err = time.Parse(time.RFC3339, strings.Replace(at, " ", "+", 1)) // in a query, a plus is a space
		if err != nil || l.VersionsAt.IsZero() {
			return errors.New("versions-at must be a time with seconds and a zone, such as 2026-12-17T14:30:00Z")
		}
		if time.Until(l.VersionsAt) > 48*time.Hour {
			return errors.New("versions-at is in the future, and would select the present objects; check its date")
		}
	}
	l.Endpoint, err = ParseEndpoint(endpoint)
	return err
}

// ParseEndpoint parses the URL of a server. It returns nil for the empty text.
func ParseEndpoint(text string) (*url.URL, error) {
	if text == "" {
		return nil, nil
	}
	e, err := url.Parse(strings.TrimSuffix(text, "/"))
	if err != nil || e.Scheme != "http" && e.Scheme != "https" || e.Host == "" || e.Path+e.RawQuery != "" || e.User != nil {
		return nil, errors.New("the endpoint must be https://HOST[:PORT] or http://HOST[:PORT], without a path")
	}
	return e, nil
}
