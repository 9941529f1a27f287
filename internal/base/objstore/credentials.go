package objstore

import (
	"cmp"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"

	"klamm/internal/base/objurl"
	"klamm/internal/base/textfile"
)

func newCredentials(source string, base http.RoundTripper) *credentials.Credentials {
	if source == objurl.Instance {
		// Without a client of its own, the platform's responses would be judged as those of S3.
		noRedirect := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
		platform := &http.Client{Transport: base, Timeout: s3Silence, CheckRedirect: noRedirect}
		return credentials.New(&roleKeys{platform: &credentials.IAM{Client: platform}})
	}
	return credentials.New(&staticKeys{file: source})
}

// roleKeys gets the keys of a role from the platform. The library renews them after 80 % of their life, and would fail
// each request if that fails, although they are still valid.
type roleKeys struct {
	platform credentials.Provider
	last     credentials.Value
	retryAt  time.Time // after a failed renewal
}

// renewalPause keeps requests from waiting, one after the other, for a platform that does not respond.
const renewalPause = time.Minute

func (k *roleKeys) Retrieve() (credentials.Value, error) { return k.RetrieveWithCredContext(nil) }

func (k *roleKeys) RetrieveWithCredContext(c *credentials.CredContext) (credentials.Value, error) {
	v, err := k.platform.RetrieveWithCredContext(c)
	switch {
	case err == nil:
		k.last, k.retryAt = v, time.Time{}
	case k.areValid():
		k.retryAt = time.Now().Add(renewalPause)
		return k.last, nil
	}
	return v, err
}

func (k *roleKeys) areValid() bool { return time.Now().Before(k.last.Expiration) }

func (k *roleKeys) IsExpired() bool {
	isPaused := time.Now().Before(k.retryAt) && k.areValid()
	return k.platform.IsExpired() && !isPaused
}

// staticKeys reads keys from variables or a file. The providers of the library read a file only once, quote its lines
// in errors, and go on without keys.
type staticKeys struct {
	credentials.Expiry
	file string
}

// rereadAfter is the time after which rotated keys are in use.
const rereadAfter = 10 * time.Second

func (k *staticKeys) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return k.Retrieve()
}

func (k *staticKeys) Retrieve() (credentials.Value, error) {
	v, err := k.read()
	if err == nil {
		k.SetExpiration(time.Now().Add(rereadAfter), 0)
	}
	return v, err
}

// keysOfVariables prefers a file that NAME_FILE names to the variable NAME, because a file can change.
func keysOfVariables() (v credentials.Value, ok bool, err error) {
	v, ok = keysOf(func(name string) string {
		file := variable(name + "_FILE")
		if file == "" {
			return os.Getenv(name)
		}
		text, readErr := textfile.Read(file)
		if readErr != nil {
			err = setupErrorf("cannot read the credentials of %s_FILE: %w", name, readErr)
		}
		return text
	})
	return v, ok, err
}

func (k *staticKeys) read() (credentials.Value, error) {
	v, ok, err := keysOfVariables()
	if k.file == "" && (ok || err != nil) {
		return v, err
	}
	home, _ := os.UserHomeDir() // without one, the file is not found
	name := cmp.Or(k.file, os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), filepath.Join(home, ".aws", "credentials"))
	text, err := textfile.ReadCommented(name)
	if err != nil {
		return v, setupErrorf("there are no credentials: %w; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, "+
			"or bucket.credentials", err)
	}
	options := ini.LoadOptions{Insensitive: true, SkipUnrecognizableLines: true, SpaceBeforeInlineComment: true}
	file, err := ini.LoadSources(options, []byte(text))
	if err != nil {
		return v, setupErrorf("the credentials file %s is not in the INI format of AWS", name)
	}
	profile := cmp.Or(os.Getenv("AWS_PROFILE"), "default")
	v, ok = keysOf(func(key string) string { return file.Section(profile).Key(key).Value() })
	if !ok {
		return v, setupErrorf("the credentials file %s lacks aws_access_key_id or aws_secret_access_key in the profile [%s]",
			name, profile)
	}
	if err := textfile.Check(v.AccessKeyID + v.SecretAccessKey + v.SessionToken); err != nil {
		return v, setupErrorf("the credentials file %s, profile [%s]: %w", name, profile, err)
	}
	return v, nil
}

// keysOf trims the values, because those of Kubernetes secrets often end in a newline.
func keysOf(get func(name string) string) (v credentials.Value, ok bool) {
	v = credentials.Value{
		AccessKeyID:     strings.TrimSpace(get("AWS_ACCESS_KEY_ID")),
		SecretAccessKey: strings.TrimSpace(get("AWS_SECRET_ACCESS_KEY")),
		SessionToken:    strings.TrimSpace(get("AWS_SESSION_TOKEN")),
		SignerType:      credentials.SignatureV4,
	}
	return v, v.AccessKeyID != "" && v.SecretAccessKey != ""
}
