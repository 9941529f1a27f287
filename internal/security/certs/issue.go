package certs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

const issuedLife = 5 * 365 * 24 * time.Hour

// Authority issues certificates to the members of one cluster, and keeps them in a directory.
type Authority struct {
	dir string
	ca  *Identity
}

// OpenAuthority reads ca.pem and ca.key in a directory, or creates both.
func OpenAuthority(dir string) (*Authority, error) {
	err := os.MkdirAll(dir, 0o700)
	if err != nil {
		return nil, err
	}
	a, cert := &Authority{dir: dir}, filepath.Join(dir, "ca.pem")
	if _, err := os.Stat(cert); !errors.Is(err, fs.ErrNotExist) {
		a.ca, err = ReadIdentity(cert, filepath.Join(dir, "ca.key"))
		if errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("%w; put the key back, or use an empty directory for a new CA", err)
		}
		return a, err
	}
	if a.ca, err = NewCA("klamm etcd authority"); err != nil {
		return nil, err
	}
	return a, a.write("ca", a.ca)
}

// Issue writes HOST.pem and HOST.key with a certificate for the host, valid for servers and clients, and returns the
// path of HOST.pem. It replaces an earlier one.
func (a *Authority) Issue(host string) (string, error) { return a.IssueAs(host, host) }

// IssueAs is like Issue, with another common name.
func (a *Authority) IssueAs(commonName, host string) (string, error) {
	id, err := a.ca.Issue(Request{CommonName: commonName, Host: host, Client: true, Life: issuedLife})
	if err != nil {
		return "", err
	}
	return filepath.Join(a.dir, host+".pem"), a.write(host, id)
}

// write writes the key first, because a certificate without its key is useless.
func (a *Authority) write(name string, id *Identity) error {
	file := filepath.Join(a.dir, name)
	if err := os.WriteFile(file+".key", id.keyPEM(), 0o600); err != nil {
		return err
	}
	return os.WriteFile(file+".pem", EncodePEM(id.Chain), 0o644)
}
