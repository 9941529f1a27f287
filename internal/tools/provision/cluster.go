// Package provision writes the files of a secure cluster and of its clients. A Plan has checked all input before the
// first file is written.
//
// Each broker has two certificates. The peer certificate is for other brokers and etcd, and always comes from the
// cluster's own CA. All have one common name, so a new broker needs no change of the others. The server certificate is
// for clients and browsers, and may come from a company's CA, which never gets a say about who is a broker.
package provision

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"klamm/internal/base/textfile"
	"klamm/internal/security/certs"
	"klamm/internal/security/scram"
)

// The files of a cluster's directory.
const (
	AdminFile      = "admin.properties"
	stateFile      = "cluster.json"
	caFile         = "ca.pem" // what clients trust
	keyFile        = "ca.key" // the cluster's own CA, with its certificate
	formerFile     = "former-ca.pem"
	companyFile    = "company-ca.pem"
	tokenFile      = "metrics.token"
	PrometheusFile = "prometheus.yml"
)

// settingsFile is in the folder of each host.
const settingsFile = "server.properties"

var ownFiles = []string{AdminFile, stateFile, caFile, keyFile, formerFile, companyFile, tokenFile, PrometheusFile, BackupKeyFile}

// Options describe a cluster, or a change of it.
type Options struct {
	Dir     string
	Hosts   []string      // none for those that have a folder
	Replace []string      // pairs of the form FORMER=NEW
	Life    time.Duration // of new certificates
	Renew   bool          // replace the keys and certificates of all brokers
	NewCA   bool          // begin to replace the cluster's own CA
	// Registry turns the schema registry on, also for the hosts that have a folder. Without it, it stays as it is.
	Registry bool
	// BootstrapNames lead to any broker, so all server certificates have them. Without any, the former ones stay.
	BootstrapNames []string

	CA    string // file with a company's CAs
	CAKey string // file with the key of one of them
	Certs string // directory with certificates that they have issued
}

// state is the content of stateFile.
type state struct {
	Version  int      `json:"version"`
	Name     string   `json:"name"`
	Hosts    []string `json:"hosts"`    // by broker id, from 1. Former ones stay, so that no id is used again
	Founders int      `json:"founders"` // the number of hosts in the first run
	Admin    string   `json:"admin"`    // the SCRAM credential of the first password
	// NoAutoCreation is not set in the clusters of releases before 0.5.0. Their new hosts must be like the others.
	NoAutoCreation bool     `json:"no_auto_creation,omitempty"`
	BootstrapNames []string `json:"bootstrap_names,omitempty"`
	// HasBackupKey is not set in the clusters of releases before 0.7.0, which may have a backup in clear.
	HasBackupKey bool `json:"has_backup_key,omitempty"`
	HasRegistry  bool `json:"has_registry,omitempty"`
}

func (s *state) id(host string) int { return slices.Index(s.Hosts, host) + 1 }

// Broker is the result for a host.
type Broker struct {
	ID      int    `json:"id" col:"BROKER"`
	Host    string `json:"host" col:"HOST,name"`
	Folder  string `json:"folder" col:"FOLDER"`
	State   string `json:"state" col:"STATE"`                 // new, changed or unchanged
	Expires string `json:"expires" col:"CERTIFICATES EXPIRE"` // the day
}

// Plan has the files that a directory lacks, or that must change.
type Plan struct {
	Brokers  []Broker
	Warnings []string
	Files    []File
	IsNew    bool
	// Inherited are the edited settings that new hosts take from the others.
	Inherited []string
	Loss      Loss
	// GetRegistry are the hosts whose settings get the schema registry now.
	GetRegistry []string

	o           Options
	state       state
	before      state             // as it was read
	replaced    map[string]string // the former hosts, by the new ones
	hosts       []string          // that get a folder
	token       string
	backupKey   []byte // of a new cluster
	inheritance inheritance
	authorities
}

// NewPlan reads the directory and the options, and writes nothing.
func NewPlan(o Options) (*Plan, error) {
	hosts, err := parseHosts(o.Hosts)
	if err != nil {
		return nil, err
	}
	p := &Plan{o: o}
	if err := p.readState(len(hosts)); err != nil {
		return nil, err
	}
	p.before = p.state
	p.state.HasRegistry = p.state.HasRegistry || o.Registry
	if err := p.setBootstrapNames(); err != nil {
		return nil, err
	}
	if len(o.Replace) > 0 {
		if hosts, err = p.replace(); err != nil {
			return nil, err
		}
	}
	if hosts, err = p.admit(hosts); err != nil {
		return nil, err
	}
	p.hosts = hosts
	if err := p.checkSettings(hosts); err != nil {
		return nil, err
	}
	if err := p.checkRegistryPort(hosts); err != nil {
		return nil, err
	}
	if err := p.readInheritance(hosts); err != nil {
		return nil, err
	}
	if err := p.addAuthorities(hosts); err != nil {
		return nil, err
	}
	if err := p.addShared(hosts); err != nil {
		return nil, err
	}
	for _, host := range hosts {
		if err := p.addBroker(host); err != nil {
			return nil, err
		}
	}
	p.addWarnings()
	return p, nil
}

// Name returns the name that the directory had at first.
func (p *Plan) Name() string { return p.state.Name }

func (p *Plan) path(names ...string) string { return filepath.Join(p.o.Dir, filepath.Join(names...)) }

// add plans a file unless it has this content.
func (p *Plan) add(name string, data []byte, mode fs.FileMode) {
	if before, err := os.ReadFile(p.path(name)); err != nil || !bytes.Equal(before, data) {
		p.Files = append(p.Files, File{name, data, mode})
	}
}

func (p *Plan) readState(hosts int) error {
	text, err := textfile.Read(p.path(stateFile))
	if p.IsNew = errors.Is(err, fs.ErrNotExist); p.IsNew {
		if p.o.Renew || p.o.NewCA || len(p.o.Replace) > 0 {
			return fmt.Errorf("%s has no %s: name the folder that klamm cluster init has written", p.o.Dir, stateFile)
		}
		dir, err := filepath.Abs(p.o.Dir)
		p.state = state{Version: 1, Name: filepath.Base(dir), Founders: hosts, NoAutoCreation: true, HasBackupKey: true}
		return cmp.Or(err, checkEmpty(p.o.Dir))
	}
	if err != nil {
		return err
	}
	s := &p.state
	err = json.Unmarshal([]byte(text), s)
	hostsNow, faulty := parseHosts(s.Hosts)
	switch {
	case s.Version > 1:
		return fmt.Errorf("%s has version %d: use the later release of klamm that wrote it", p.path(stateFile), s.Version)
	case err != nil || faulty != nil || s.Founders < 1 || s.Founders > len(hostsNow) || s.Admin == "":
		return fmt.Errorf("%s is damaged, or not from klamm cluster init: restore it, or use an empty folder", p.path(stateFile))
	}
	return nil
}

// present returns the hosts that have a folder.
func (p *Plan) present() []string {
	return slices.DeleteFunc(slices.Clone(p.state.Hosts), func(host string) bool { return !exists(p.path(folderOf(host))) })
}

// admit gives new hosts their ids, and returns the hosts by id. A list without a known host is a mistake in a name, or
// meant for another cluster.
func (p *Plan) admit(hosts []string) ([]string, error) {
	s, present := &p.state, p.present()
	if len(hosts) == 0 {
		hosts = present
	}
	if len(hosts) == 0 {
		return nil, errors.New("name the brokers' machines, such as --hosts kafka1,kafka2,kafka3")
	}
	isNamed := func(host string) bool { return slices.Contains(hosts, host) }
	if len(slices.DeleteFunc(slices.Clone(present), isNamed)) > 0 || !p.IsNew && !slices.ContainsFunc(s.Hosts, isNamed) {
		return nil, fmt.Errorf("%s belongs to the cluster of %s. To add a broker, name all hosts that have a folder, too. "+
			"To replace lost machines, use --replace OLD=NEW. For another cluster, use an empty folder",
			p.o.Dir, strings.Join(s.Hosts, ","))
	}
	for _, host := range hosts {
		if s.id(host) > 0 {
			continue
		}
		if err := checkEmpty(p.path(folderOf(host))); err != nil {
			return nil, err
		}
		s.Hosts = append(s.Hosts, host)
	}
	_, err := parseHosts(s.Hosts)
	return slices.DeleteFunc(slices.Clone(s.Hosts), func(host string) bool { return !isNamed(host) }), err
}

// addShared plans the files for the admin and for Prometheus. The state comes after the secrets that cannot be made
// again, and before the brokers' folders. So the next run completes one that was interrupted later.
func (p *Plan) addShared(hosts []string) error {
	if p.IsNew {
		admin := Client{
			Brokers: addresses(hosts, "9092"), TLS: true, CAs: p.serverCAs,
			Mechanism: scram.SHA512.Name, User: "admin", Password: strings.ToLower(rand.Text()),
		}
		p.state.Admin = scram.SHA512.NewCredential(admin.Password, scram.SHA512.MinIterations).String()
		p.add(AdminFile, admin.java(), secret)
		p.addBackupKey()
	} else if err := p.updateAdmin(hosts); err != nil {
		return err
	}
	token, err := textfile.Read(p.path(tokenFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	p.token = cmp.Or(strings.TrimSpace(token), strings.ToLower(rand.Text())) + "\n"
	state, err := json.MarshalIndent(p.state, "", "  ")
	p.add(stateFile, append(state, '\n'), secret)
	p.add(tokenFile, []byte(p.token), secret)
	p.add(caFile, certs.EncodePEM(p.serverCAs), public)
	p.add(PrometheusFile, prometheusJob(p.state.Name, hosts), public)
	return err
}

func (p *Plan) addBroker(host string) error {
	folder, before := folderOf(host), len(p.Files)
	p.add(filepath.Join(folder, caFile), certs.EncodePEM(p.serverCAs), public)
	p.add(filepath.Join(folder, peerCAFile), certs.EncodePEM(p.peerCAs), public)
	expires, err := p.addCertificates(host)
	if err != nil {
		return err
	}
	p.add(filepath.Join(folder, tokenFile), []byte(p.token), secret)
	p.add(filepath.Join(folder, "initial-users.properties"), []byte("admin="+p.state.Admin+"\n"), secret)
	b := Broker{p.state.id(host), host, p.path(folder), "unchanged", expires.UTC().Format(time.DateOnly)}
	settings := filepath.Join(folder, settingsFile)
	if file, err := os.ReadFile(p.path(settings)); err == nil {
		grown := p.withMembers(host, p.withoutFirstFactors(file))
		if !bytes.Equal(grown, file) {
			p.warn("the settings of %s have changed for the larger cluster. Deploy them, and restart that broker", host)
		}
		text := p.afterReplacement(host, grown)
		if p.lacksRegistry(text) {
			text, p.GetRegistry = withRegistry(host, text), append(p.GetRegistry, host)
		}
		p.add(settings, text, secret)
	}
	if !exists(p.path(settings)) {
		edits, err := p.inheritanceFor(host)
		if err != nil {
			return err
		}
		b.State = "new"
		p.inheritFiles(host, edits)
		p.giveBackupKey(host, edits)
		text := p.afterReplacement(host, p.withMembers(host, edits.applyTo(p.state.serverProperties(host))))
		if p.lacksRegistry(text) { // the others had removed it
			text = withRegistry(host, text)
		}
		p.warnOfFormerMembers(host, text)
		p.add(settings, text, secret) // the operator may add passwords
	} else if len(p.Files) > before {
		b.State = "changed"
	}
	p.Brokers = append(p.Brokers, b)
	return nil
}

func (p *Plan) warn(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(p.Warnings, text) {
		p.Warnings = append(p.Warnings, text)
	}
}

func (p *Plan) addWarnings() {
	grows := slices.ContainsFunc(p.Brokers, func(b Broker) bool { return b.State == "new" })
	switch {
	case len(p.Brokers) == 1:
		p.warn("a single host has no redundancy, so the cluster cannot survive its loss. Use three hosts for production")
	case len(p.Brokers) == 2:
		p.warn("two hosts cannot survive the loss of one, because etcd needs a quorum. Use three hosts for production")
	case p.addsMembers():
		p.warn("existing topics keep their replication factor. When all brokers run, raise it to three: klamm " +
			"cluster balance --replication-factor 3 --wait")
	case p.state.Founders < 3 && grows && len(p.replaced) == 0 && p.hasOneMember():
		p.warn("the cluster has one etcd member, and cannot survive the loss of its host. " +
			"See docs/reference/etcd.md#grow-from-one-member-to-three")
	}
}
