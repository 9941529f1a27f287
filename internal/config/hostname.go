package config

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

// lookupTimeout is enough for a second name server, if the first one is silent.
const lookupTimeout = 15 * time.Second

// canonicalHost returns the name that a listener without a host advertises. It does not change while the process runs.
// With an error of the name server, it is the kernel's host name.
var canonicalHost = sync.OnceValues(func() (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	name, err := canonicalName(ctx, net.DefaultResolver, kernelHost())
	if e, ok := errors.AsType[*net.DNSError](err); ok && e.IsNotFound {
		err = nil
	}
	return name, err
})

func kernelHost() string {
	if name, err := os.Hostname(); err == nil && name != "" {
		return name
	}
	return "localhost"
}

type nameServer interface {
	LookupHost(ctx context.Context, host string) ([]string, error)
	LookupAddr(ctx context.Context, addr string) ([]string, error)
}

// canonicalName returns the name of the host's first address, if that name leads back to the address (Java:
// InetAddress.getCanonicalHostName). Where Java returns the address or localhost, it returns host: certificates have
// names, and other machines cannot use localhost.
func canonicalName(ctx context.Context, r nameServer, host string) (string, error) {
	addrs, err := r.LookupHost(ctx, host)
	if len(addrs) == 0 {
		return host, err
	}
	isIPv4 := func(addr string) bool { return !strings.Contains(addr, ":") }
	addr := addrs[max(0, slices.IndexFunc(addrs, isIPv4))]
	names, err := r.LookupAddr(ctx, addr)
	if len(names) == 0 {
		return host, err
	}
	name := strings.TrimSuffix(names[0], ".")
	if first, _, _ := strings.Cut(name, "."); first == "localhost" {
		return host, nil
	}
	if addrs, err = r.LookupHost(ctx, name); !slices.Contains(addrs, addr) {
		return host, err
	}
	return name, nil
}
