package provision

import (
	"cmp"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"klamm/internal/security/certs"
)

// The certificates in a broker's folder, besides caFile.
const (
	serverFile = "server.pem"
	peerFile   = "peer.pem"
	peerCAFile = "peer-ca.pem"
)

// peerName is the common name of all peer certificates. server.properties has it, too.
const peerName = "klamm-broker"

// authorities has the CAs that issue certificates, and those that are trusted.
type authorities struct {
	peerIssuer         *certs.Identity
	serverIssuer       *certs.Identity // nil without the key of a company's CA
	peerCAs, serverCAs []*x509.Certificate
	keepsCompanyCA     bool // this run does not change it
}

func (p *Plan) readCAs(path string) ([]*x509.Certificate, error) {
	return certs.ReadCAs(path, func(text string) { p.warn("%s", text) })
}

func (p *Plan) addAuthorities(hosts []string) (err error) {
	if err := p.addOwnCA(hosts); err != nil {
		return err
	}
	company := cmp.Or(p.o.CA, p.path(companyFile))
	switch {
	case p.o.CAKey != "" && p.o.Certs != "":
		return errors.New("use either --ca-key or --certs")
	case p.o.CA != "" || exists(company):
	case p.o.CAKey != "" || p.o.Certs != "":
		return errors.New("--ca-key and --certs need --ca, with the certificates of that CA")
	default:
		p.serverIssuer, p.serverCAs = p.peerIssuer, p.peerCAs
		return nil
	}
	if p.serverCAs, err = p.readCAs(company); err != nil {
		return err
	}
	planned := len(p.Files)
	p.add(companyFile, certs.EncodePEM(p.serverCAs), public)
	p.keepsCompanyCA = len(p.Files) == planned
	if p.o.CAKey != "" {
		p.serverIssuer, err = certs.ReadIdentity(p.o.CAKey, company)
	}
	return err
}

func (p *Plan) addOwnCA(hosts []string) (err error) {
	var former []*x509.Certificate
	switch {
	case p.o.NewCA && p.o.Renew:
		return errors.New("brokers must trust a new CA before it issues certificates: use --new-ca, copy the folders, " +
			"and then use --renew")
	case p.o.NewCA: // the former key may be lost
		former, err = p.readCAs(p.path(folderOf(hosts[0]), peerCAFile))
		p.add(formerFile, certs.EncodePEM(former), public)
	case exists(p.path(formerFile)):
		former, err = p.readCAs(p.path(formerFile))
	}
	if err != nil {
		return err
	}
	if p.IsNew || p.o.NewCA {
		p.peerIssuer, err = certs.NewCA("klamm CA " + rand.Text()[:8])
	} else {
		p.peerIssuer, err = certs.ReadIdentity(p.path(keyFile))
	}
	if err != nil {
		return fmt.Errorf("%w. Put the cluster's CA back, or replace it as in docs/guide/certificates.md#replace-the-ca", err)
	}
	if p.IsNew || p.o.NewCA {
		p.add(keyFile, p.peerIssuer.PEM(), secret)
	}
	p.peerCAs = slices.Concat(p.peerIssuer.Chain, former)
	return nil
}

// addCertificates plans the two certificates of a host, and returns the earlier expiry time.
func (p *Plan) addCertificates(host string) (time.Time, error) {
	folder := folderOf(host)
	before, err := certs.ReadIdentity(p.path(folder, peerFile))
	if err == nil && (!before.IsFrom(p.peerCAs) || before.Chain[0].VerifyHostname(host) != nil) {
		return time.Time{}, fmt.Errorf("%s belongs to another cluster or host: its %s is not from %s or %s, or not for %s",
			p.path(folder), peerFile, keyFile, formerFile, host)
	}
	peer, err := p.addCertificate(host, peerFile, p.peerCAs, func() (*certs.Identity, error) {
		return p.peerIssuer.Issue(certs.Request{CommonName: peerName, Host: host, Client: true, Life: p.o.Life})
	})
	if err != nil {
		return time.Time{}, err
	}
	server, err := p.addCertificate(host, serverFile, p.serverCAs, func() (*certs.Identity, error) { return p.newServer(host) })
	return slices.MinFunc([]time.Time{peer, server}, time.Time.Compare), err
}

// addCertificate issues a certificate if the file is missing or Renew is set. It returns the expiry time of the new or
// existing certificate.
func (p *Plan) addCertificate(
	host, file string, cas []*x509.Certificate, issue func() (*certs.Identity, error),
) (time.Time, error) {
	name := filepath.Join(folderOf(host), file)
	if exists(p.path(name)) && !p.o.Renew {
		kept, err := certs.ReadIdentity(p.path(name))
		if err != nil {
			return time.Time{}, fmt.Errorf("%w; --renew replaces it", err)
		}
		if !kept.IsFrom(cas) {
			return time.Time{}, fmt.Errorf("clients would no longer trust %s: keep its CA in the file of --ca until it is renewed",
				p.path(name))
		}
		switch err := p.verify(kept, host, file, cas); {
		case errors.Is(err, certs.ErrNoRoot):
			return time.Time{}, err
		case err != nil:
			p.warn("clients may refuse %s: %v; --renew replaces it", p.path(name), err)
		}
		return kept.FirstToExpire(cas).NotAfter, nil
	}
	id, err := issue()
	if err == nil {
		id.Complete(cas)
		err = p.verify(id, host, file, cas)
	}
	if err != nil {
		return time.Time{}, fmt.Errorf("the certificate for %s: %w", host, err)
	}
	p.add(name, id.PEM(), secret)
	leaf, first := id.Chain[0], id.FirstToExpire(cas)
	if first != leaf {
		p.warn("the CA %q expires on %s, and its certificates with it", first.Subject, first.NotAfter.Format(time.DateOnly))
	}
	if file == serverFile && leaf.NotAfter.Sub(leaf.NotBefore) > appleLife {
		p.warn("macOS and iOS refuse a server certificate that lasts over 825 days, also from a private CA. " +
			"For browsers and clients there, use at most 824 days")
	}
	return first.NotAfter, nil
}

// appleLife is the longest life of a server certificate on Apple's systems.
const appleLife = 825 * 24 * time.Hour

// verify judges a certificate as its clients will, under each name that they use.
func (p *Plan) verify(id *certs.Identity, host, file string, cas []*x509.Certificate) error {
	names := []string{host}
	if file == serverFile {
		names = append(names, p.state.BootstrapNames...)
	}
	for _, name := range names {
		err := id.Verify(name, cas)
		if errors.Is(err, certs.ErrNoRoot) {
			err = fmt.Errorf("%w. Append it to the file of --ca", err)
			if p.keepsCompanyCA { // the cluster runs like this, and its renewal must not fail
				p.warn("%v", err)
				continue
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// setBootstrapNames replaces the remembered names with those of the options, if there are any.
func (p *Plan) setBootstrapNames() error {
	if len(p.o.BootstrapNames) == 0 {
		return nil
	}
	var names []string
	for _, text := range p.o.BootstrapNames {
		name, err := parseHost(text)
		if err != nil {
			return fmt.Errorf("--bootstrap-name: %w", err)
		}
		if name != "none" {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	p.state.BootstrapNames = slices.Compact(names)
	if !p.IsNew && !p.o.Renew && !slices.Equal(p.state.BootstrapNames, p.before.BootstrapNames) {
		return errors.New("another --bootstrap-name needs new certificates for all brokers: add --renew")
	}
	return nil
}

func (p *Plan) newServer(host string) (*certs.Identity, error) {
	const commonNameMax = 64 // RFC 5280
	if p.serverIssuer != nil {
		name := host[:min(len(host), commonNameMax)]
		return p.serverIssuer.Issue(certs.Request{CommonName: name, Host: host, Aliases: p.state.BootstrapNames, Life: p.o.Life})
	}
	if p.o.Certs == "" {
		return nil, errors.New("it comes from your company's CA: add --certs DIR or --ca-key FILE")
	}
	base := filepath.Join(p.o.Certs, folderOf(host))
	find := func(suffixes ...string) (files []string) {
		for _, suffix := range suffixes {
			if exists(base + suffix) {
				files = append(files, base+suffix)
			}
		}
		return files
	}
	files := find(".pem", ".crt")
	if len(files) == 0 { // ReadIdentity reads these, or says how to convert them
		files = find(".cer", ".der", ".p7b", ".p12", ".pfx", ".jks")
		files = files[:min(len(files), 1)]
	}
	files = append(files, find(".key")...)
	if len(files) == 0 {
		return nil, fmt.Errorf("%[1]s.pem and %[1]s.key do not exist", base)
	}
	return certs.ReadIdentity(files...)
}
