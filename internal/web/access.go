package web

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"klamm/internal/klammapi"
	"klamm/internal/security/acl"
)

// Authorizer reports whether the access rules allow an operation to a principal on a host.
type Authorizer func(principal, host string, op acl.Operation, kind acl.ResourceType, name string) bool

// access decides which requests the web address answers, and which names an answer may contain.
type access struct {
	allows   Authorizer // nil without access rules
	hosts    []string   // web.hosts
	own      []string   // names of this machine and of the broker's listeners
	proxy    string     // the host of web.url; "" for none
	loopback bool       // only this machine reaches the address
}

// answersTo reports whether the address answers requests with this Host header. A foreign page can make a browser send
// requests here by DNS rebinding. Such requests carry the name of the foreign host.
func (a access) answersTo(hostport string) bool {
	host := hostOf(hostport)
	if slices.Contains(a.hosts, "*") || slices.ContainsFunc(a.hosts, func(n string) bool { return strings.EqualFold(n, host) }) {
		return true
	}
	if a.proxy != "" && host == a.proxy || host == "localhost" || strings.HasSuffix(host, ".localhost") {
		return true
	}
	ip, err := netip.ParseAddr(host)
	if a.loopback {
		return err == nil && ip.IsLoopback()
	}
	return err == nil || len(a.hosts) == 0 // addresses can't be rebound, and without web.hosts the machine's names are unknown
}

// isOurs reports whether no other site can have this host name, so that a request for it does not come from a foreign
// page. Names without a dot and those of local domains only exist inside of a network.
func (a access) isOurs(hostport string) bool {
	host := hostOf(hostport)
	last := host[strings.LastIndexByte(host, '.')+1:]
	_, err := netip.ParseAddr(host)
	return err == nil || last == host || host == a.proxy || slices.Contains([]string{"localhost", "local", "internal", "svc", "lan"}, last) ||
		slices.ContainsFunc(a.own, func(n string) bool { return strings.EqualFold(n, host) })
}

// hostOf returns the host of a Host header in lower case.
func hostOf(hostport string) string {
	host := strings.ToLower(hostport)
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	return strings.TrimSuffix(strings.Trim(host, "[]"), ".")
}

// forOurHosts rejects requests for names that may belong to another site. Without a login, its page could read and
// change everything in the console through the browser of a visitor.
func (a access) forOurHosts(next http.Handler) http.Handler {
	return http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if len(a.hosts) == 0 && !a.isOurs(r.Host) {
			http.Error(rw, fmt.Sprintf("the console needs no login, so it only answers for names that it knows. Use the address of the machine, or set web.hosts=%s on the broker", hostOf(r.Host)), http.StatusMisdirectedRequest)
			return
		}
		next.ServeHTTP(rw, r)
	})
}

// forHosts rejects requests for other hosts.
func (a access) forHosts(next http.Handler) http.Handler {
	return http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if !a.answersTo(r.Host) {
			http.Error(rw, fmt.Sprintf("this address does not answer for the host %q; ask for localhost, or add the name to web.hosts", r.Host), http.StatusMisdirectedRequest)
			return
		}
		next.ServeHTTP(rw, r)
	})
}

// mayDescribe reports whether the answer to a request may contain a name. Its visitor sees what the ACLs let
// its principal describe.
func (a access) mayDescribe(r *http.Request, kind acl.ResourceType, name string) bool {
	return a.may(r, acl.Describe, kind, name)
}

func (a access) may(r *http.Request, op acl.Operation, kind acl.ResourceType, name string) bool {
	v := visitorOf(r)
	if a.allows == nil || v.principal == "" {
		return v.principal != ""
	}
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		return false
	}
	return a.allows(v.principal, host, op, kind, name)
}

// call returns a request of the web API with the rights of its client. The API only reads.
func (a access) call(r *http.Request) klammapi.Call {
	sees := func(kind acl.ResourceType) func(string) bool {
		return func(name string) bool { return a.mayDescribe(r, kind, name) }
	}
	return klammapi.Call{
		Path:            strings.TrimPrefix(r.URL.Path, apiRoot),
		Sees:            sees(acl.Topic),
		SeesGroup:       sees(acl.Group),
		SeesTransaction: sees(acl.TransactionalID),
		SeesCluster:     a.mayDescribe(r, acl.Cluster, acl.ClusterName),
	}
}
