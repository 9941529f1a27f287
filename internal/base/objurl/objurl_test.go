package objurl

import (
	"fmt"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]string{
		"file:///mnt/my backup/": "{/mnt/my backup    <nil>}",
		"s3://b":                 "{ b   <nil>}",
		"S3://b//a/b/?region=r&endpoint=http://[::1]:9000/": "{ b a/b r http://[::1]:9000}",
		"/mnt/secret":                                  "want s3://",
		"https://secret":                               "want s3://",
		"file://secret/dir":                            "absolute path",
		"s3://id:secret/x@b":                           "must not contain credentials",
		"s3://b?endpoint=http://id:secret@h":           "must not contain credentials",
		"s3://b?key=secret":                            "only parameters",
		"s3://secret:9000/b":                           "name a server with ?endpoint",
		"s3://b?endpoint=secret:9000":                  "must be https://",
		"s3://b?addressing=secret":                     "path or virtual",
		"s3://b?sse=secret":                            "sse must be",
		"s3://b?sse=AES256&kms-key=secret":             "needs sse=aws:kms",
		"s3://b?versions-at=":                          "must be a time",
		"s3://b?versions-at=2026-12-17T14:30:00+01:00": "{ b   <nil>}",
	} {
		l, err := Parse(text)
		if got := fmt.Sprintf("{%s %s %s %s %v}", l.Dir, l.Bucket, l.Prefix, l.Region, l.Endpoint); err == nil && got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
		if err != nil && (!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret")) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}
