package web_test

import (
	"net/http"
	"strings"
	"testing"

	"klamm/internal/coord/memstore"
	"klamm/internal/testkit/testbroker"
)

func TestTheWebAddressStoresNoUploads(t *testing.T) {
	r := testbroker.StartOn(t, testbroker.Config(t, t.TempDir(), nil), memstore.New().Client())
	for _, method := range []string{http.MethodGet, http.MethodPost} {
		upload := "--b\r\nContent-Disposition: form-data; name=f; filename=f\r\n\r\ndata\r\n--b--\r\n"
		req, err := http.NewRequestWithContext(t.Context(), method, r.Web+"/login", strings.NewReader(upload))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Content-Type", "multipart/form-data; boundary=b")
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		if _ = resp.Body.Close(); resp.StatusCode != http.StatusUnsupportedMediaType {
			t.Errorf("%s with a file: %s", method, resp.Status)
		}
	}
}
