package objstore

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"klamm/internal/base/lazy"
)

// foreignResponse is the status of a response that is not S3's. It proves nothing about the bucket.
type foreignResponse int

func (status foreignResponse) Error() string {
	return fmt.Sprintf("the response, with status %d, is not from S3, but perhaps from a proxy", int(status))
}

func isBusy(status int) bool {
	return status >= 500 && status != http.StatusNotImplemented || status == http.StatusTooManyRequests ||
		status == http.StatusRequestTimeout
}

// credentialsError is a failure to get keys, before any request to the bucket.
type credentialsError struct{ error }

func (e credentialsError) Unwrap() error { return e.error }

// refusal is an error response of S3.
type refusal struct {
	XMLName               xml.Name `xml:"Error"`
	Code, Message, Region string
	status                int
}

func readRefusal(r *http.Response, keys credentials.Value) error {
	e := &refusal{status: r.StatusCode}
	if err := peekXML(r, e); err != nil || e.Code == "" {
		return cmp.Or(err, error(foreignResponse(r.StatusCode)))
	}
	e.Message = printable(e.Message, keys)
	e.Region = cmp.Or(strings.TrimSpace(e.Region), r.Header.Get("X-Amz-Bucket-Region"))
	return e
}

var signature = lazy.Regexp(`\b[0-9a-f]{64}\b`)

// printable returns a server's text as a short line, without the keys and signatures that some servers repeat.
func printable(text string, keys credentials.Value) string {
	for _, secret := range []string{keys.SessionToken, keys.SecretAccessKey, keys.AccessKeyID} {
		if secret != "" {
			text = strings.NewReplacer(secret, "[hidden]", url.QueryEscape(secret), "[hidden]").Replace(text)
		}
	}
	text = signature().ReplaceAllString(text, "[hidden]")
	words := strings.FieldsFunc(text, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) })
	return fmt.Sprintf("%.600s", strings.TrimSuffix(strings.Join(words, " "), "."))
}

func (r *refusal) Error() string { return strings.TrimSuffix(r.Code+": "+r.Message, ": ") }

func (r *refusal) has(codes ...string) bool { return slices.Contains(codes, r.Code) }

func (r *refusal) isOfKeys() bool {
	return r.has("InvalidAccessKeyId", "SignatureDoesNotMatch", "ExpiredToken", "InvalidToken")
}

func (r *refusal) isOfRegion() bool {
	return r.has("AuthorizationHeaderMalformed", "PermanentRedirect", "InvalidRegion", "IllegalLocationConstraintException")
}

// Unwrap returns the kind of the refusal, or nil if it may pass.
func (r *refusal) Unwrap() error {
	switch {
	case r.has("NoSuchKey", "NoSuchVersion") && r.status == http.StatusNotFound:
		return ErrNotFound
	case r.has("InvalidObjectState"):
		return ErrArchived
	case isBusy(r.status) || strings.Contains(r.Code, "Throttl") ||
		r.has("SlowDown", "RequestLimitExceeded", "RequestTimeout", "OperationAborted", "IncompleteBody", "BadDigest"):
		return nil
	}
	return ErrSetup
}

// explain names the request, the cause of its error, and the next step.
func (c *client) explain(verb, key string, err error) error {
	if err == nil {
		return nil
	}
	server := c.Endpoint.Host
	what := fmt.Sprintf("%s %s in bucket %s", verb, key, c.Bucket)
	r, isRefusal := errors.AsType[*refusal](err)
	switch {
	case isDefinite(err):
		return fmt.Errorf("%s: %w", key, cmp.Or(errors.Unwrap(err), err))
	case !isRefusal:
		return c.explainFailure(fmt.Errorf("cannot %s at %s: %w", what, server, err))
	case r.has("NoSuchBucket"):
		return setupErrorf("the bucket %s does not exist at %s; create it, or correct the URL", c.Bucket, server)
	case r.isOfKeys():
		return fmt.Errorf("%s refuses the credentials (%w); check the access key and its secret", server, r)
	case r.isOfRegion():
		return fmt.Errorf("the bucket %s is in another region (%w); set region=%s in the URL", c.Bucket, r,
			cmp.Or(r.Region, "NAME"))
	case r.has("AccessDenied"):
		return fmt.Errorf("%s does not allow these credentials to %s (%w); check them and their policy", server, what, r)
	}
	return fmt.Errorf("cannot %s: %s responds with status %d (%w)", what, server, r.status, err)
}

// explainFailure judges an error without a response of S3. It may pass, unless nothing has ever worked.
func (c *client) explainFailure(err error) error {
	status, _ := errors.AsType[foreignResponse](err)
	_, lacksKeys := errors.AsType[credentialsError](err)
	_, isUntrusted := errors.AsType[x509.UnknownAuthorityError](err)
	switch {
	case isUntrusted && c.trustErr != nil:
		return setupErrorf("%w; AWS_CA_BUNDLE cannot be used: %v", err, c.trustErr)
	case c.hasResponded.Load() || isBusy(int(status)) || errors.Is(err, ErrSetup) || errors.Is(err, context.Canceled):
		return err
	case s3utils.CheckValidBucketName(c.Bucket) != nil:
		return setupErrorf("%w; correct the bucket's name in the URL", err)
	case lacksKeys:
		return setupErrorf("%w; check that the platform gives this machine or pod a role", err)
	case isUntrusted:
		return setupErrorf("%w; name the file of its CA in AWS_CA_BUNDLE", err)
	}
	return setupErrorf("%w; check the endpoint, and that the server runs", err)
}
