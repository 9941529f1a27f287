package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"klamm/internal/base/background"
	"klamm/internal/base/objstore"
	"klamm/internal/config"
	"klamm/internal/coord/etcdstore"
	"klamm/internal/security/users"
	"klamm/internal/storage/archive"
	"klamm/internal/stores"
	"klamm/internal/web"
)

// Check reads the certificates, keys and credentials that a configuration names, as a start does. It opens no log dir
// and no socket, so it can run beside the broker. Warnings go to log.
func Check(c *config.Broker, log *slog.Logger) error {
	a := &access{cfg: c, log: log, failures: &background.Failures{}, users: users.New()}
	errs := []error{refusals(c), a.secureListeners(idleParts{})}
	if t := (etcdstore.TLS{CA: c.Etcd.CAFile, Cert: c.Etcd.CertFile, Key: c.Etcd.KeyFile}); t.IsOn() &&
		len(c.Etcd.Cluster)+len(c.Etcd.Endpoints) > 0 {
		_, err := t.Client()
		errs = append(errs, err)
	}
	if site := c.WebSite; c.WebListen != "" && site.CertFile != "" {
		errs = append(errs, web.CheckCertificate(site.CertFile, site.KeyFile))
	}
	if c.Bucket.URL != "" {
		if _, err := archive.ReadKeyring(c.Bucket.KeyFile); err != nil {
			errs = append(errs, fmt.Errorf("bucket.key.file: %w", err))
		}
		_, err := objstore.Open(c.Bucket.URL, c.Bucket.Credentials)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// refusals returns the reasons against a start with a valid configuration, at the store that the broker has moved to.
func refusals(c *config.Broker) error {
	if at, err := stores.AtItsStore(c); err == nil { // the start reports the error
		c = at
	}
	return c.Refusals()
}

// starter runs the parts of a broker.
type starter interface {
	start(name string, run func(context.Context) error) *part
}

// idleParts runs no part, because some of them connect to other servers.
type idleParts struct{}

func (idleParts) start(string, func(context.Context) error) *part { return nil }
