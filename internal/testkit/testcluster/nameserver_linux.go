package testcluster

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

// nameServer is a DNS server with a cache, like that of Kubernetes. It has the worst timing: when an address changes,
// the old one has just been cached.
type nameServer struct {
	mu    sync.Mutex
	hosts map[string]hostRecord // by full name, without the final dot
}

type hostRecord struct {
	cached, actual netip.Addr
	cachedUntil    time.Time
}

func (r hostRecord) address() netip.Addr {
	if r.cached.IsValid() && time.Now().Before(r.cachedUntil) {
		return r.cached
	}
	return r.actual
}

// names serves all clusters of the process.
var names = nameServer{hosts: map[string]hostRecord{}}

// set changes the address of a name. Responses have the old one for ttl.
func (s *nameServer) set(name string, ip netip.Addr, ttl time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hosts[name] = hostRecord{cached: s.hosts[name].address(), actual: ip, cachedUntil: time.Now().Add(ttl)}
}

// Publish gives the host a name in the name server of MainProduction.
func (h *Host) Publish(name string) { names.set(name, h.IP, 0) }

// serve responds until the connection is closed.
func (s *nameServer) serve(conn net.PacketConn) {
	packet := make([]byte, 1500)
	for {
		n, from, err := conn.ReadFrom(packet)
		if err != nil {
			return
		}
		var query dnsmessage.Message
		if query.Unpack(packet[:n]) != nil || len(query.Questions) != 1 {
			continue
		}
		response := dnsmessage.Message{Questions: query.Questions}
		response.Header = dnsmessage.Header{ID: query.ID, Response: true, Authoritative: true, RecursionAvailable: true}
		response.Answers, response.RCode = s.lookUp(query.Questions[0])
		if packed, err := response.Pack(); err == nil {
			_, _ = conn.WriteTo(packed, from) // the client may have lost its address
		}
	}
}

func (s *nameServer) lookUp(q dnsmessage.Question) ([]dnsmessage.Resource, dnsmessage.RCode) {
	s.mu.Lock()
	defer s.mu.Unlock()
	asked := strings.ToLower(strings.TrimSuffix(q.Name.String(), "."))
	header := dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class}
	for name, record := range s.hosts {
		switch ip := record.actual.As4(); {
		case asked == name && q.Type == dnsmessage.TypeA:
			body := &dnsmessage.AResource{A: record.address().As4()}
			return []dnsmessage.Resource{{Header: header, Body: body}}, dnsmessage.RCodeSuccess
		case asked == name:
			return nil, dnsmessage.RCodeSuccess
		case asked == fmt.Sprintf("%d.%d.%d.%d.in-addr.arpa", ip[3], ip[2], ip[1], ip[0]):
			body := &dnsmessage.PTRResource{PTR: dnsmessage.MustNewName(name + ".")}
			return []dnsmessage.Resource{{Header: header, Body: body}}, dnsmessage.RCodeSuccess
		}
	}
	return nil, dnsmessage.RCodeNameError
}
