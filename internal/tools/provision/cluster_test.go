package provision

import (
	"bytes"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"klamm/internal/config"
	"klamm/internal/security/certs"
	"klamm/internal/testkit/testcluster"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func options(dir, hosts string) Options {
	return Options{Dir: dir, Hosts: strings.Split(hosts, ","), Life: time.Hour}
}

func run(t *testing.T, o Options) *Plan {
	t.Helper()
	p, err := NewPlan(o)
	must(t, err)
	must(t, Write(o.Dir, p.Files))
	return p
}

func wantRefusal(t *testing.T, o Options, reason string) {
	t.Helper()
	if _, err := NewPlan(o); err == nil || !strings.Contains(err.Error(), reason) {
		t.Errorf("%q: %v, want %q", o.Hosts, err, reason)
	}
}

func TestAFolderWorksAtAnotherPlaceAndKeepsItsSecrets(t *testing.T) {
	dir := t.TempDir()
	p := run(t, options(dir, " Kafka1.Example.NET.,10.0.0.2,[2001:db8::3],kafka4"))
	ca, _ := pem.Decode(p.peerIssuer.PEM())
	for _, f := range p.Files {
		info, err := os.Stat(filepath.Join(dir, f.Name))
		must(t, err)
		isPublic := strings.HasSuffix(f.Name, caFile) || f.Name == PrometheusFile
		if !isPublic && info.Mode() != 0o600 || isPublic && bytes.Contains(f.Data, []byte("PRIVATE")) {
			t.Errorf("%s has mode %v", f.Name, info.Mode())
		}
		if bytes.Contains(f.Data, pem.EncodeToMemory(ca)) != (f.Name == keyFile) {
			t.Errorf("%s: the CA's key must be in %s alone", f.Name, keyFile)
		}
	}
	for i, host := range []string{"kafka1.example.net", "10.0.0.2", "2001:db8::3", "kafka4"} {
		moved := filepath.Join(t.TempDir(), "my bröker: $x")
		must(t, os.Rename(p.Brokers[i].Folder, moved))
		c, warnings, err := config.Load(moved+"/server.properties", nil, nil)
		must(t, err)
		if len(warnings) > 0 || int(c.ID) != i+1 || c.LogDirs[0] != moved+"/data/log" || len(c.Etcd.Cluster) != 3 ||
			c.DefaultReplicationFactor != 3 || c.MinInSyncReplicas != 2 || c.WebSite.MetricsToken+"\n" != p.token {
			t.Errorf("%s: %v, %v", host, warnings, c.Explicit())
		}
		for _, l := range c.AdvertisedListeners {
			source, err := certs.Open(l.Name, c.Security[l.Name].TLS, slog.Default())
			must(t, err)
			if err := source.Check(host, true); err != nil || l.Host != host {
				t.Errorf("%s: listener %v: %v", host, l, err)
			}
		}
	}
}

func TestAFurtherHostChangesNoOtherFolderAndGetsANewID(t *testing.T) {
	dir := t.TempDir()
	run(t, options(dir, "a,b,c,d"))
	if p := run(t, Options{Dir: dir}); len(p.Files)+len(p.Warnings) > 0 {
		t.Errorf("a second run writes %d files, and warns %q", len(p.Files), p.Warnings)
	}
	must(t, os.RemoveAll(dir+"/d"))
	must(t, os.WriteFile(dir+"/b/server.properties", []byte("edited"), 0o600))
	p := run(t, options(dir, "e,c,b,a"))
	for _, f := range p.Files {
		if filepath.Dir(f.Name) != "e" && !slices.Contains([]string{AdminFile, stateFile, PrometheusFile}, f.Name) {
			t.Errorf("%s is replaced", f.Name)
		}
	}
	admin, _, err := config.ReadProperties(p.path(AdminFile))
	must(t, err)
	if got := admin["bootstrap.servers"]; got != "a:9092,b:9092,c:9092,e:9092" || p.Brokers[3].ID != 5 || len(p.Warnings) != 1 {
		t.Errorf("%s, %v, %q", got, p.Brokers, p.Warnings)
	}
}

func TestAnInterruptedRunIsCompleted(t *testing.T) {
	first, err := NewPlan(options(t.TempDir(), "a,b"))
	must(t, err)
	if !strings.Contains(fmt.Sprint(first.Warnings), "cannot survive the loss of one") {
		t.Errorf("warnings: %q", first.Warnings)
	}
	for n := 1 + slices.IndexFunc(first.Files, func(f File) bool { return f.Name == stateFile }); n < len(first.Files); n++ {
		dir := t.TempDir()
		must(t, Write(dir, first.Files[:n]))
		rest, err := NewPlan(options(dir, "a,b"))
		must(t, err)
		if !slices.EqualFunc(rest.Files, first.Files[n:], func(a, b File) bool { return a.Name == b.Name }) {
			t.Errorf("after %d of %d files, %d follow", n, len(first.Files), len(rest.Files))
		}
	}
}

func TestBadInputIsRefused(t *testing.T) {
	for reason, lists := range map[string][]string{
		"named twice":    {"a,b,A.", "localhost,127.0.0.1", "::1,[0::1]"},
		"neither a host": {"a,,b", "a:9092", "../a", "a b", "-a", "10.0.0.256", "http://a", "a\nb=c", "*.a", "ca.key"},
		"cannot connect": {"0.0.0.0", "::", "fe80::1%eth0"},
		"on loopback":    {"127.0.0.1,a"},
	} {
		for _, hosts := range lists {
			wantRefusal(t, options(t.TempDir(), hosts), reason)
		}
	}
	ours, other := t.TempDir(), t.TempDir()
	run(t, options(ours, "a,b,c"))
	run(t, options(other, "c,d"))
	wantRefusal(t, options(ours, "x,y,z"), "belongs to the cluster of a,b,c")
	wantRefusal(t, options(ours, "a,b,cc"), "belongs to the cluster of a,b,c")
	wantRefusal(t, options(ours+"/a", "a"), "another cluster")
	must(t, errors.Join(os.Rename(other+"/d", ours+"/d"), os.RemoveAll(ours+"/c"), os.Rename(other+"/c", ours+"/c")))
	wantRefusal(t, options(ours, "a,b,c,d"), "/d has files")
	wantRefusal(t, Options{Dir: ours, Renew: true, Life: time.Hour}, "/c belongs to another cluster")
	must(t, os.Remove(ours+"/"+keyFile))
	wantRefusal(t, options(ours, "a,b,c"), "Put the cluster's CA back")
}

func TestACompanyIssuesOnlyTheCertificatesForClients(t *testing.T) {
	root, files := testcluster.NewCA(t), testcluster.NewNode(t, "files")
	issuing := root.Sign(&x509.Certificate{Subject: pkix.Name{CommonName: "issuing"}, IsCA: true, BasicConstraintsValid: true})
	roots := []*x509.Certificate{root.Pair.Leaf}
	o := options(t.TempDir(), "a")
	o.CA, o.CAKey = files.Write("both.pem", "\ufeff"+strings.ReplaceAll(root.CertPEM+issuing.CertPEM, "\n", "\r\n")), issuing.KeyFile
	run(t, o)

	o = options(o.Dir, "a,b")
	wantRefusal(t, o, "add --certs")
	o.Certs = files.Dir
	for _, host := range []string{"other", "b"} {
		issued := root.Issue(host, host)
		files.Write("b.crt", root.CertPEM, issued.CertPEM)
		files.Write("b.key", issued.KeyPEM)
		if host != "b" {
			wantRefusal(t, o, "valid for other, not b")
		}
	}
	p := run(t, o)
	for _, host := range o.Hosts {
		server, err := certs.ReadIdentity(p.path(host, serverFile))
		must(t, err)
		must(t, server.Verify(host, roots))
		peers, err := p.readCAs(p.path(host, peerCAFile))
		if err != nil || server.IsFrom(peers) {
			t.Errorf("brokers trust the company's CA: %v", err)
		}
	}
	o.CA = testcluster.NewCA(t).CertFile
	wantRefusal(t, o, "clients would no longer trust")
}

func TestClientSettingsDoNotReplaceThoseOfAnotherUser(t *testing.T) {
	dir, c := t.TempDir(), Client{Mechanism: "SCRAM-SHA-512", User: `bü"ro`, Password: `😀 \n;"`}
	must(t, Write(dir, c.Files(dir)))
	props, _, err := config.ReadProperties(filepath.Join(dir, JavaFile))
	must(t, err)
	if got, err := config.ParseClient(props); err != nil || got.Login.Username != c.User || got.Login.Password != c.Password {
		t.Errorf("%+v, %v", got.Login, err)
	}
	must(t, Client{User: c.User}.CheckDir(dir))
	if (Client{User: "bü"}).CheckDir(dir) == nil {
		t.Error("another user may replace the files")
	}
}

func TestOnlyNewClustersTurnAutoCreationOff(t *testing.T) {
	autoCreates := func(b Broker) bool {
		c, _, err := config.Load(filepath.Join(b.Folder, "server.properties"), nil, nil)
		must(t, err)
		return c.AutoCreateTopicsEnable
	}
	dir := t.TempDir()
	run(t, options(dir, "a,b,c"))
	p := run(t, options(dir, "a,b,c,d"))
	if slices.ContainsFunc(p.Brokers, autoCreates) {
		t.Error("a broker of a new cluster auto-creates topics")
	}
	p.state.NoAutoCreation = false
	for _, b := range p.Brokers {
		editSettings(t, dir, b.Host, func(string) string { return string(p.state.serverProperties(b.Host)) })
	}
	released, err := json.Marshal(p.state)
	must(t, err)
	must(t, os.WriteFile(filepath.Join(dir, "cluster.json"), released, 0o600))
	if !autoCreates(run(t, options(dir, "a,b,c,d,e")).Brokers[4]) {
		t.Error("a new host differs from those of an earlier release")
	}
}
