package arch

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Go's defaults send requests between brokers through a proxy, and know no private CA.
func TestHTTPClientsComeFromOnePackage(t *testing.T) {
	t.Parallel()
	own := regexp.MustCompile(`http\.(DefaultClient|DefaultTransport|(Get|Head|Post|PostForm)\(|Transport\{|Client\{\s*\w*)`)
	exempt := regexp.MustCompile(`_test\.go$|/testkit/|/httpclient/|/etcdmember/proxy\.go$`)
	for _, top := range []string{"cmd", "internal"} {
		err := filepath.WalkDir(filepath.Join(root, top), func(path string, _ fs.DirEntry, err error) error {
			if err != nil || filepath.Ext(path) != ".go" || exempt.MatchString(path) {
				return err
			}
			text, err := os.ReadFile(path)
			for _, found := range own.FindAllString(string(text), -1) {
				if !strings.HasPrefix(found, "http.Client{") || !strings.HasSuffix(found, "Transport") {
					t.Errorf("%s: %s: use a transport of package httpclient", path, found)
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}
