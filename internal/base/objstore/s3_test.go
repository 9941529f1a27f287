package objstore

import (
	"cmp"
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"

	"klamm/internal/testkit/tests3"
)

const content = "0123456789abcdefghijklmnopqrstuvwxyz"

// filled returns a store with content in a/1.
func filled(t *testing.T) (*tests3.Server, Store) {
	server := tests3.Start(t)
	s := open(t, server.URL, server.Credentials)
	must(t, s.Put(t.Context(), "a/1", []byte(content)))
	return server, s
}

// ofObjects limits a fault to the requests about objects, so that lists work.
func ofObjects(fault tests3.Fault) tests3.Fault {
	return func(w http.ResponseWriter, r *http.Request, s3 http.Handler) {
		if r.URL.Query().Has("prefix") {
			s3.ServeHTTP(w, r)
		} else {
			fault(w, r, s3)
		}
	}
}

func TestAProxysResponseProvesNothing(t *testing.T) {
	t.Parallel()
	var all sync.WaitGroup
	defer all.Wait()
	for name, fault := range map[string]tests3.Fault{
		"404":         tests3.Page(404, "404 page not found"),
		"empty 404":   tests3.Page(404, ""),
		"416":         tests3.Page(416, "no such range"),
		"short page":  tests3.Page(200, "<html></html>"),
		"long page":   tests3.Page(200, "<html>"+content+"</html>"),
		"empty 200":   tests3.Page(200, ""),
		"redirection": tests3.Page(302, ""),
	} {
		for _, listsWork := range []bool{false, true} {
			server, s := filled(t)
			calls := map[string]func() error{
				"get":    func() error { _, err := s.Get(t.Context(), "a/1"); return err },
				"read":   func() error { return s.ReadAt(t.Context(), "a/1", make([]byte, 20), 2) },
				"put":    func() error { return s.Put(t.Context(), "a/2", []byte("x")) },
				"delete": func() error { return s.Delete(t.Context(), "a/1") },
			}
			server.Inject(ofObjects(fault))
			if !listsWork {
				server.Inject(fault)
				calls["list"] = func() error { _, err := s.List(t.Context(), "a", ""); return err }
			}
			for verb, call := range calls {
				all.Go(func() {
					if err := call(); !mayPass(err) || !strings.Contains(err.Error(), "is not from S3") {
						t.Errorf("%s, %s, listsWork=%v: %v", name, verb, listsWork, err)
					}
				})
			}
		}
	}
}

// altered changes the server's response.
func altered(alter func(*httptest.ResponseRecorder)) tests3.Fault {
	return ofObjects(func(w http.ResponseWriter, r *http.Request, s3 http.Handler) {
		response := httptest.NewRecorder()
		s3.ServeHTTP(response, r)
		alter(response)
		maps.Copy(w.Header(), response.Header())
		w.WriteHeader(response.Code)
		_, _ = response.Body.WriteTo(w)
	})
}

var afterTwoBytes = altered(func(r *httptest.ResponseRecorder) { r.Body.Truncate(min(r.Body.Len(), 2)) })

func TestOddResponsesStillGiveTheRightBytes(t *testing.T) {
	t.Parallel()
	server, s := filled(t)
	for name, fault := range map[string]tests3.Fault{
		"each breaks off": afterTwoBytes,
		"another type":    altered(func(r *httptest.ResponseRecorder) { r.Header().Set("Content-Type", "text/plain") }),
		"no ETag":         altered(func(r *httptest.ResponseRecorder) { r.Header().Del("Etag") }),
		"no range": func(w http.ResponseWriter, r *http.Request, s3 http.Handler) {
			r.Header.Del("Range")
			s3.ServeHTTP(w, r)
		},
	} {
		server.Inject(fault)
		part := make([]byte, 20)
		whole, err := s.Get(t.Context(), "a/1")
		err = errors.Join(err, s.ReadAt(t.Context(), "a/1", part, 5), s.Put(t.Context(), "a/2", part))
		if err != nil || string(whole) != content || string(part) != content[5:25] {
			t.Errorf("%s: %q, %q, %v", name, whole, part, err)
		}
		if err := s.ReadAt(t.Context(), "a/1", part, 40); !errors.Is(err, ErrShort) {
			t.Errorf("%s: beyond the end: %v", name, err)
		}
	}
}

func TestNoPageHasBothStartAfterAndAToken(t *testing.T) {
	t.Parallel()
	server, s := filled(t)
	must(t, errors.Join(s.Put(t.Context(), "a/2", nil), s.Put(t.Context(), "a/3", nil)))
	server.Inject(func(w http.ResponseWriter, r *http.Request, s3 http.Handler) {
		if query := r.URL.Query(); query.Has("continuation-token") == query.Has("start-after") {
			t.Errorf("the query is %v", query)
		}
		r.URL.RawQuery += "&max-keys=1"
		s3.ServeHTTP(w, r)
	})
	if objects, err := s.List(t.Context(), "a", "a/1"); err != nil || len(objects) != 2 {
		t.Error(objects, err)
	}
}

func TestAListIsWholeAfterAnOddPage(t *testing.T) {
	t.Parallel()
	server, s := filled(t)
	for n := 2; n <= 5; n++ {
		must(t, s.Put(t.Context(), fmt.Sprint("a/", n), nil))
	}
	for _, keys := range []string{"", "1", "54"} { // empty, before the start, and out of order
		page := "<List><IsTruncated>true</IsTruncated><NextContinuationToken>t</NextContinuationToken>"
		for _, key := range keys {
			page += fmt.Sprintf("<Contents><Key>prod/a/%c</Key></Contents>", key)
		}
		server.Inject(func(w http.ResponseWriter, r *http.Request, s3 http.Handler) {
			server.Inject(nil)
			tests3.Page(200, page+"</List>")(w, r, s3)
		})
		if objects, err := s.List(t.Context(), "a", "a/1"); err != nil || len(objects) != 4 {
			t.Errorf("after a page with %q: %v, %v", keys, objects, err)
		}
	}
}

func TestAnUnfinishedListIsAnError(t *testing.T) {
	t.Parallel()
	server, present := filled(t)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	past := open(t, server.URL+"&versions-at=2020-01-01T05:00:00Z", server.Credentials)
	for _, c := range []struct {
		Store
		next string
	}{{present, ""}, {present, "<NextContinuationToken>same</NextContinuationToken>"}, {past, ""}} {
		server.Inject(tests3.Page(200, "<List><IsTruncated>true</IsTruncated>"+c.next+"</List>"))
		_, err := c.List(t.Context(), "a", "")
		_, endedErr := c.List(ended, "a", "")
		if !errors.Is(err, errEndlessList) || !errors.Is(endedErr, context.Canceled) {
			t.Errorf("%T with %q: %v; %v", c.Store, c.next, err, endedErr)
		}
	}
}

func TestRefusalsHaveAKindAndTheServersText(t *testing.T) {
	t.Parallel()
	server, s := filled(t)
	for _, c := range []struct {
		fault tests3.Fault
		kind  error
		text  string
	}{
		{tests3.Refuse(403, "InvalidObjectState"), ErrArchived, "thawed"},
		{tests3.Refuse(400, "InvalidRequest"), ErrSetup, "Credential=[hidden]/"},
		{tests3.Refuse(403, "AccessDenied"), ErrSetup, "Signature=[hidden])"},
		{tests3.Page(403, "<Error><Code>AccessDenied</Code><Message>not allowed:\n kms:Decrypt.</Message></Error>"),
			ErrSetup, "(AccessDenied: not allowed: kms:Decrypt)"},
	} {
		server.Inject(c.fault)
		if _, err := s.Get(t.Context(), "a/1"); !errors.Is(err, c.kind) || !strings.Contains(err.Error(), c.text) {
			t.Errorf("got %v, want %q", err, c.text)
		}
	}
}

func TestACommandFailsAtAnEndpointThatIsNotS3(t *testing.T) {
	t.Parallel()
	server := tests3.Start(t)
	server.Inject(tests3.Page(404, "not found"))
	_, err := Attended(open(t, server.URL, server.Credentials), nil).List(t.Context(), "a", "")
	if !errors.Is(err, ErrSetup) || !strings.Contains(err.Error(), "check the endpoint") {
		t.Error(err)
	}
}

func TestAPatientReadContinuesAfterAnOutage(t *testing.T) {
	t.Parallel()
	server, s := filled(t)
	server.Inject(func(w http.ResponseWriter, r *http.Request, s3 http.Handler) {
		server.Inject(tests3.Refuse(403, "ExpiredToken"))
		afterTwoBytes(w, r, s3)
	})
	var causes []error
	s = Patient(s, func(cause error) {
		causes = append(causes, cause)
		server.Inject(func(w http.ResponseWriter, r *http.Request, s3 http.Handler) {
			if got := r.Header.Get("Range"); got != "bytes=7-14" {
				t.Errorf("it continues with %s", got)
			}
			s3.ServeHTTP(w, r)
		})
	})
	part := make([]byte, 10)
	must(t, s.ReadAt(t.Context(), "a/1", part, 5))
	if string(part) != content[5:15] || len(causes) != 2 || !errors.Is(causes[0], ErrSetup) || causes[1] != nil {
		t.Errorf("%q after %v", part, causes)
	}
}

func withoutVariables(t *testing.T) {
	for _, pair := range os.Environ() {
		if name, _, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
}

// urlRecorder takes the place of the network.
type urlRecorder struct{ url string }

func (r *urlRecorder) RoundTrip(q *http.Request) (*http.Response, error) {
	if q.URL.Query().Has("location") {
		w := httptest.NewRecorder()
		fmt.Fprint(w, "<LocationConstraint>EU</LocationConstraint>")
		return w.Result(), nil
	}
	r.url = q.URL.String()
	return nil, ErrSetup
}

// It opens no connection.
func TestTheURLsOfRequests(t *testing.T) {
	for _, c := range []struct{ url, variables, want string }{
		{"bkt/p?region=eu-west-1", "", "https://bkt.s3.dualstack.eu-west-1.amazonaws.com/p/a/1"},
		{"b.c", "AWS_REGION=cn-north-1", "https://s3.dualstack.cn-north-1.amazonaws.com.cn/b.c/a/1"},
		{"bkt?endpoint=https://s3.eu-west-1.amazonaws.com", "", "https://bkt.s3.eu-west-1.amazonaws.com/a/1"},
		{"bkt?endpoint=https://s3.eu-west-1.amazonaws.com&addressing=path", "", "https://s3.eu-west-1.amazonaws.com/bkt/a/1"},
		{"bkt?endpoint=https://s3.amazonaws.com&region=eu-west-1", "", "https://bkt.s3.dualstack.eu-west-1.amazonaws.com/a/1"},
		{"bkt?endpoint=https://h.test:443&addressing=virtual", "AWS_ENDPOINT_URL=http://x.test", "https://bkt.h.test/a/1"},
		{"bkt/x y+z", "AWS_ENDPOINT_URL=http://h.test:9000/", "http://h.test:9000/bkt/x%20y%2Bz/a/1"},
		{"bkt", "AWS_ENDPOINT_URL=http://x.test AWS_ENDPOINT_URL_S3=http://h.test", "http://h.test/bkt/a/1"},
		{"bkt", "AWS_ENDPOINT_URL=http://x.test AWS_IGNORE_CONFIGURED_ENDPOINT_URLS=true",
			"https://bkt.s3.dualstack.eu-west-1.amazonaws.com/a/1"},
		{"bkt?endpoint=https://s3.dualstack.eu-west-1.amazonaws.com", "",
			"https://bkt.s3.dualstack.eu-west-1.amazonaws.com/a/1"},
	} {
		withoutVariables(t)
		for pair := range strings.FieldsSeq(c.variables) {
			name, value, _ := strings.Cut(pair, "=")
			t.Setenv(name, value)
		}
		s, recorder := open(t, "s3://"+c.url, saved(t, tests3.Keys)).(s3), new(urlRecorder)
		noDial := func(context.Context, string, string) (net.Conn, error) { return nil, ErrSetup }
		s.transport.base = &http.Transport{DialContext: noDial}
		s.transport.base.RegisterProtocol(s.Endpoint.Scheme, recorder)
		_, _ = s.Get(t.Context(), "a/1")
		if got := recorder.url; got != c.want {
			t.Errorf("%s with %s: got %s, want %s", c.url, c.variables, got, c.want)
		}
	}
}

func TestTheRegionIsFound(t *testing.T) {
	withoutVariables(t)
	server, _ := filled(t)
	for _, location := range []tests3.Fault{tests3.Page(200, "<LocationConstraint>far</LocationConstraint>"),
		tests3.Refuse(403, "AccessDenied"), tests3.Refuse(501, "NotImplemented"), tests3.Page(403, "")} {
		server.Inject(func(w http.ResponseWriter, r *http.Request, s3 http.Handler) {
			switch {
			case r.URL.Query().Has("location"):
				location(w, r, s3)
			case !strings.Contains(r.Header.Get("Authorization"), "/far/s3/"):
				w.Header().Set("X-Amz-Bucket-Region", "far")
				tests3.Refuse(301, "PermanentRedirect")(w, r, s3)
			default:
				s3.ServeHTTP(w, r)
			}
		})
		s := open(t, strings.Replace(server.URL, "region=eu-1&", "", 1), server.Credentials)
		must(t, s.Put(t.Context(), "a/2", []byte("x")))
	}
	err := open(t, server.URL, server.Credentials).Delete(t.Context(), "a/2")
	if !strings.Contains(fmt.Sprint(err), "set region=far") {
		t.Error(err)
	}
}

func TestAPrivateCAAndServerSideEncryption(t *testing.T) {
	const header = "X-Amz-Server-Side-Encryption"
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(header) != "aws:kms" || r.Header.Get(header+"-Aws-Kms-Key-Id") != "alias/k" || r.ProtoMajor != 1 {
			t.Error(r.Proto, r.Header)
		}
		w.Header().Set("Etag", `"1"`)
	}))
	server.EnableHTTP2, server.Config.ErrorLog = true, log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	ca := saved(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	for file, want := range map[string]string{ca: "<nil>", "": "its CA in AWS_CA_BUNDLE", saved(t, "x"): "has no certificate"} {
		t.Setenv("AWS_CA_BUNDLE", file)
		s := open(t, "s3://bkt?region=r&kms-key=alias/k&endpoint="+server.URL, saved(t, tests3.Keys))
		if err := s.Put(t.Context(), "a/1", nil); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestAKeyInAFileIsRotated(t *testing.T) {
	server, id := tests3.Start(t), saved(t, "old\n")
	t.Setenv("AWS_ACCESS_KEY_ID", "old")
	t.Setenv("AWS_ACCESS_KEY_ID_FILE", id)
	t.Setenv("AWS_SECRET_ACCESS_KEY_FILE", saved(t, "key"))
	s := open(t, server.URL, "")
	if err := s.Put(t.Context(), "a/1", nil); !errors.Is(err, ErrSetup) {
		t.Fatal(err)
	}
	must(t, os.WriteFile(id, []byte("id-"+tests3.Secret+"\n"), 0o600))
	must(t, s.Put(t.Context(), "a/1", nil))
}

func TestThePastHasTheVersionsOfItsTime(t *testing.T) {
	t.Parallel()
	entry := func(kind, key string, hour int) string {
		return fmt.Sprintf("<%s><Key>prod/a/%s</Key><VersionId>v%d</VersionId><Size>%[3]d</Size><Type>Normal</Type>"+
			"<LastModified>2020-01-01T0%[3]d:00:00Z</LastModified></%[1]s>", kind, key, hour)
	}
	// Ceph sends the first of these, and Google the second.
	others := "<Tenant>a&amp;b</Tenant><Marker/><Other>" + entry("Version", "nested", 1) + "</Other>"
	pages := map[string]string{
		"": entry("DeleteMarker", "deleted", 6) + entry("Version", "deleted", 1) + entry("DeleteMarker", "expired", 2) +
			"<IsTruncated>true</IsTruncated><NextKeyMarker>k</NextKeyMarker><NextVersionIdMarker>v</NextVersionIdMarker>",
		"kv": entry("Version", "expired", 2) + entry("Version", "forged", 6) + entry("Version", "replaced", 7) +
			entry("Version", "replaced", 2),
	}
	server := tests3.Start(t)
	server.Inject(func(w http.ResponseWriter, r *http.Request, s3 http.Handler) {
		q := r.URL.Query()
		list := `<?xml version="1.0"?><ListVersionsResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/">` + others +
			pages[q.Get("key-marker")+q.Get("version-id-marker")] + others + "</ListVersionsResult>"
		tests3.Page(200, cmp.Or(q.Get("versionId"), list))(w, r, s3)
	})
	s := open(t, server.URL+"&versions-at=2020-01-01T05:00:00Z", server.Credentials)
	objects, listErr := s.List(t.Context(), "a", "")
	data, err := s.Get(t.Context(), "a/replaced")
	must(t, errors.Join(listErr, err))
	if got := sizes(objects) + string(data); got != "[a/deleted:1 a/replaced:2]v2" {
		t.Error(got)
	}
	if _, err := s.Get(t.Context(), "a/forged"); !errors.Is(err, ErrNotFound) || s.Delete(t.Context(), "a/deleted") == nil {
		t.Error(err)
	}
}

func TestAListWithoutVersionsIsNotAnEmptyPast(t *testing.T) {
	t.Parallel()
	server := tests3.Start(t)
	s := open(t, server.URL+"&versions-at=2020-01-01T05:00:00Z", server.Credentials)
	for _, kind := range []string{"Contents", "Version"} {
		server.Inject(tests3.Page(200, fmt.Sprintf("<ListBucketResult><Marker/><%s><Key>prod/a/1</Key>"+
			"<Generation>7</Generation></%[1]s></ListBucketResult>", kind)))
		if objects, err := s.List(t.Context(), "a", ""); !errors.Is(err, errNoVersions) {
			t.Errorf("with %s: %v, %v", kind, objects, err)
		}
	}
}
