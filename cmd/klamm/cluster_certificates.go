package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"klamm/internal/config"
	"klamm/internal/security/certs"
)

// etcdCertificate is the certificate that a broker needs for the members of etcd.cluster.
type etcdCertificate struct {
	broker           int32
	commonName, host string
}

// etcdCertificates returns the certificates to issue. A broker without a member leaves the members' ones alone.
func etcdCertificates(c *config.Broker, exists func(host string) bool) (out []etcdCertificate) {
	for _, m := range c.Etcd.Cluster {
		host, _, _ := net.SplitHostPort(m.Addr) // the configuration has checked it
		out = append(out, etcdCertificate{int32(m.ID), host, host})
	}
	i := slices.IndexFunc(c.AdvertisedListeners, func(l config.Endpoint) bool { return l.Name == c.InterBrokerListener })
	if _, isMember := c.Etcd.Member(c.ID); isMember || c.ID < 0 || i < 0 {
		return out
	}
	// Members accept their own hosts as a common name, so they need no restart for etcd.tls.allowed.names.
	own := etcdCertificate{int32(c.ID), out[0].host, c.AdvertisedListeners[i].Host}
	return append(slices.DeleteFunc(out, func(e etcdCertificate) bool { return exists(e.host) }), own)
}

func (c *stateCommand) certificates(context.Context) error {
	if len(c.config.Etcd.Cluster) == 0 {
		return errors.New("the configuration has no etcd.cluster. The etcd of a single broker has no port and needs no certificates")
	}
	dir, err := filepath.Abs(c.file)
	if err != nil {
		return err
	}
	wanted := etcdCertificates(c.config, func(host string) bool {
		_, err := os.Stat(filepath.Join(dir, host+".pem"))
		return err == nil
	})
	if c.dryRun {
		for _, w := range wanted {
			fmt.Fprintf(c.stdout, "Would write a new key and certificate for %s.\n", w.host)
		}
		return nil
	}
	authority, err := certs.OpenAuthority(dir)
	if err != nil {
		return fmt.Errorf("CA in %s: %w", dir, err)
	}
	for _, w := range wanted {
		cert, err := authority.IssueAs(w.commonName, w.host)
		if err != nil {
			return fmt.Errorf("certificate for %s: %w", w.host, err)
		}
		fmt.Fprintf(c.stdout, "# broker %d\netcd.tls.ca=%s\netcd.tls.cert=%s\netcd.tls.key=%s\n\n",
			w.broker, filepath.Join(dir, "ca.pem"), cert, strings.TrimSuffix(cert, ".pem")+".key")
	}
	fmt.Fprintf(c.stdout, "Copy ca.pem and the broker's own two files to each broker's machine. "+
		"Keep %s in another place: anyone who has it can join etcd.\n", filepath.Join(dir, "ca.key"))
	return nil
}
