package objstore

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"klamm/internal/testkit/tests3"
)

func open(t *testing.T, url, credentials string) Store {
	t.Helper()
	s, err := Open(url, credentials)
	must(t, err)
	return s
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestBothStoresBehaveAlike(t *testing.T) {
	t.Parallel()
	server, ctx := tests3.Start(t), t.Context()
	for _, s := range []Store{open(t, server.URL, server.Credentials), open(t, "file://"+t.TempDir(), "")} {
		for _, key := range []string{"a/3", "a/1", "a/2", "a/4", "ab/5"} {
			must(t, s.Put(ctx, key, []byte("in "+key)))
		}
		must(t, errors.Join(s.Delete(ctx, "a/4"), s.Delete(ctx, "a/4")))
		part := make([]byte, 3)
		must(t, s.ReadAt(ctx, "a/2", part, 3))
		whole, err := s.Get(ctx, "a/1")
		keys, listErr := s.List(ctx, "a", "a/1")
		none, noneErr := s.List(ctx, "c", "")
		must(t, errors.Join(err, listErr, noneErr))
		for _, o := range keys {
			if o.Written.IsZero() {
				t.Errorf("%T: %s has no time", s, o.Key)
			}
		}
		if got := fmt.Sprintf("%s, %s, %v, %v", part, whole, sizes(keys), none); got != "a/2, in a/1, [a/2:6 a/3:6], []" {
			t.Errorf("%T: %s", s, got)
		}
		_, missing := s.Get(ctx, "a/4")
		across, beyond := s.ReadAt(ctx, "a/1", part, 4), s.ReadAt(ctx, "a/1", part, 40)
		if !errors.Is(missing, ErrNotFound) || !errors.Is(across, ErrShort) || !errors.Is(beyond, ErrShort) {
			t.Errorf("%T: %v; %v; %v", s, missing, across, beyond)
		}
	}
}

func saved(t *testing.T, text string) string {
	name := filepath.Join(t.TempDir(), "keys")
	must(t, os.WriteFile(name, []byte(text), 0o600))
	return name
}

func TestErrorsNameTheCauseAndNoKey(t *testing.T) {
	t.Parallel()
	server, ctx := tests3.Start(t), t.Context()
	for want, s := range map[string]Store{
		"refuses the credentials":         open(t, server.URL, saved(t, strings.Replace(tests3.Keys, "id-", "wrong-", 1))),
		"there are no credentials":        open(t, server.URL, filepath.Join(t.TempDir(), "none")),
		"lacks aws_access_key_id":         open(t, server.URL, saved(t, tests3.Secret+"\n")),
		"not in the INI format":           open(t, server.URL, saved(t, "["+tests3.Secret+"\n")),
		"the bucket other does not exist": open(t, strings.Replace(server.URL, "backups", "other", 1), server.Credentials),
		"correct the bucket's name":       open(t, strings.Replace(server.URL, "backups", "b", 1), server.Credentials),
		"create or mount it":              open(t, "file://"+t.TempDir()+"/none", ""),
	} {
		_, getErr := s.Get(ctx, "a/1")
		_, listErr := s.List(ctx, "a", "")
		for _, err := range []error{getErr, listErr, s.Put(ctx, "a/1", []byte("x")), s.Delete(ctx, "a/1")} {
			text := fmt.Sprint(err)
			if !strings.Contains(text, want) || strings.Contains(text, tests3.Secret) || errors.Is(err, ErrNotFound) {
				t.Errorf("got %v, want %q", err, want)
			}
		}
	}
}

func TestCredentialsAsPeopleSaveThem(t *testing.T) {
	server := tests3.Start(t)
	t.Setenv("AWS_PROFILE", "")
	t.Setenv("AWS_ACCESS_KEY_ID", "id-"+tests3.Secret+"\n")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "key\n")
	for _, file := range []string{"", saved(t, "\ufeff"+strings.ReplaceAll(tests3.Keys, "\n", " \r\n")),
		saved(t, "# keys\nAWS_ACCESS_KEY_ID=\"id-"+tests3.Secret+"\"\nAWS_SECRET_ACCESS_KEY=a#b")} {
		must(t, open(t, server.URL, file).Put(t.Context(), "a/1", []byte("x")))
	}
}

func TestPassingFaultsAreRetried(t *testing.T) {
	t.Parallel()
	server, ctx := tests3.Start(t), t.Context()
	s := open(t, server.URL, server.Credentials)
	breakOff := func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		whole := httptest.NewRecorder()
		server.ServeHTTP(whole, r)
		if r.Method == http.MethodGet {
			maps.Copy(w.Header(), whole.Header())
			_, _ = w.Write(whole.Body.Bytes()[:2])
			w.(http.Flusher).Flush()
		}
		panic(http.ErrAbortHandler)
	}
	for _, fault := range []tests3.Fault{tests3.Refuse(http.StatusServiceUnavailable, "SlowDown"), breakOff} {
		once := func(w http.ResponseWriter, r *http.Request, s3 http.Handler) {
			server.Inject(nil)
			fault(w, r, s3)
		}
		server.Inject(once)
		must(t, s.Put(ctx, "a/1", []byte("whole")))
		server.Inject(once)
		if got, err := s.Get(ctx, "a/1"); err != nil || string(got) != "whole" {
			t.Errorf("got %q, %v", got, err)
		}
	}
}

func TestAListThatBreaksOffIsAnError(t *testing.T) {
	t.Parallel()
	server := tests3.Start(t)
	s := open(t, server.URL, server.Credentials)
	for n := range 3 {
		must(t, s.Put(t.Context(), fmt.Sprint("a/", n), []byte("x")))
	}
	for _, breaks := range []bool{false, true} {
		server.Inject(func(w http.ResponseWriter, r *http.Request, s3 http.Handler) {
			if breaks && r.URL.Query().Has("continuation-token") {
				tests3.Refuse(http.StatusBadRequest, "InvalidArgument")(w, r, s3)
				return
			}
			r.URL.RawQuery += "&max-keys=1"
			s3.ServeHTTP(w, r)
		})
		if keys, err := s.List(t.Context(), "a", ""); (err != nil) != breaks || !breaks && len(keys) != 3 {
			t.Errorf("breaks=%v: %v, %v", breaks, keys, err)
		}
	}
}

func TestSweepRemovesUnfinishedFiles(t *testing.T) {
	t.Parallel()
	d := openDir(t.TempDir())
	for _, name := range []string{"a/1", "a/2.part", "a/3.part"} {
		must(t, d.Put(t.Context(), name, nil))
	}
	must(t, Sweep(t.Context(), d, "a", func(key string) bool { return key != "a/3" }))
	files, _ := fs.Glob(os.DirFS(d.root), "a/*")
	keys, err := d.List(t.Context(), "a", "")
	if got := fmt.Sprintln(files, sizes(keys), err); got != "[a/1 a/3.part] [a/1:0] <nil>\n" {
		t.Error(got)
	}
}

func TestLargeFilesAreWholeFromAnyBuffer(t *testing.T) {
	t.Parallel()
	d, buffer := openDir(t.TempDir()), bytes.Repeat([]byte("1234567"), 400_000)
	for _, data := range [][]byte{buffer, buffer[1:], buffer[:2<<20]} {
		must(t, d.Put(t.Context(), "a/1", data))
		if got, err := d.Get(t.Context(), "a/1"); err != nil || !bytes.Equal(got, data) {
			t.Errorf("%d bytes of %d, %v", len(got), len(data), err)
		}
	}
}

func TestAnEmptyMountPointProvesNoLoss(t *testing.T) {
	t.Parallel()
	d := openDir(filepath.Dir(saved(t, "not mounted")))
	_, err := d.Get(t.Context(), "a/1")
	for _, err := range []error{err, d.ReadAt(t.Context(), "a/1", make([]byte, 1), 0), d.Delete(t.Context(), "a/1")} {
		if !errors.Is(err, ErrEmptyDir) || isDefinite(err) {
			t.Error(err)
		}
	}
}

func TestOnlyASharedDirectoryGivesRightsToItsGroup(t *testing.T) {
	t.Parallel()
	for mode, want := range map[fs.FileMode]string{0o775: "drwx------ -rw-------",
		fs.ModeSetgid | 0o775: "dgrwxrwx--- -rw-rw----"} {
		d := openDir(t.TempDir())
		must(t, errors.Join(os.Chmod(d.root, mode), d.Put(t.Context(), "a/1", nil)))
		folder, folderErr := os.Stat(d.path("a"))
		file, err := os.Stat(d.path("a/1"))
		must(t, errors.Join(folderErr, err))
		if got := fmt.Sprint(folder.Mode(), file.Mode()); got != want {
			t.Errorf("in %v: got %s, want %s", mode, got, want)
		}
	}
}

// sizes returns the keys and sizes in a list.
func sizes(objects []Object) string {
	var all []string
	for _, o := range objects {
		all = append(all, fmt.Sprint(o.Key, ":", o.Size))
	}
	return fmt.Sprint(all)
}
