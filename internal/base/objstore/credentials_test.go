package objstore

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/base/objurl"
)

// rolePlatform issues keys that live for an hour. It is the whole transport, so no request leaves the process.
type rolePlatform struct {
	isDown   bool
	requests int
}

func (p *rolePlatform) RoundTrip(*http.Request) (*http.Response, error) {
	p.requests++
	if p.isDown {
		return nil, errors.New("connection refused")
	}
	body := fmt.Sprintf(`{"AccessKeyId":"key%d","SecretAccessKey":"s","Token":"t","Expiration":%q}`, p.requests,
		time.Now().Add(time.Hour).Format(time.RFC3339))
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(body))}, nil
}

func TestTheKeysOfARoleServeUntilTheyExpire(t *testing.T) {
	t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", "")
	t.Setenv("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", "")
	t.Setenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "")
	t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", "http://127.0.0.1/keys")
	synctest.Test(t, func(t *testing.T) {
		platform := &rolePlatform{}
		keys := newCredentials(objurl.Instance, platform)
		for _, step := range []struct {
			name     string
			after    time.Duration
			isDown   bool
			want     string // "" for an error
			requests int
		}{
			{"the first keys", 0, false, "key1", 1},
			{"a failed renewal", 50 * time.Minute, true, "key1", 2},
			{"the pause after it", time.Second, true, "key1", 2},
			{"the next renewal", 2 * time.Minute, false, "key3", 3},
			{"just before the expiry", time.Hour - time.Second, true, "key3", 4},
			{"after the expiry", 2 * time.Second, true, "", 5},
		} {
			time.Sleep(step.after) // advances synctest's clock
			platform.isDown = step.isDown
			v, err := keys.GetWithContext(nil)
			if v.AccessKeyID != step.want || (err != nil) != (step.want == "") || platform.requests != step.requests {
				t.Errorf("%s: %q, %v after %d requests", step.name, v.AccessKeyID, err, platform.requests)
			}
		}
	})
}
