package web

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync"

	"klamm/internal/klammapi/devcontrol"
	"klamm/internal/tools/console"
)

// DevAddress is the web address of `klamm dev`. It outlives each broker: the running one with the lowest id answers
// there. It alone has the routes that stop and start brokers.
type DevAddress struct {
	address  *Address
	cluster  devcontrol.Cluster
	loopback bool
	noBroker http.Handler

	mu      sync.Mutex
	brokers map[int32]http.Handler
}

// NewDevAddress serves a dev cluster at an open address. hosts is web.hosts.
func NewDevAddress(a *Address, dev devcontrol.Cluster, hosts []string, c Console) (*DevAddress, error) {
	at := a.o.Listener.Addr().(*net.TCPAddr)
	d := &DevAddress{address: a, cluster: dev, loopback: at.IP.IsLoopback(), brokers: map[int32]http.Handler{}}
	d.noBroker = http.HandlerFunc(func(rw http.ResponseWriter, _ *http.Request) { notReady(rw, a.o.Starting()) })
	mux := http.NewServeMux()
	mux.HandleFunc("/", d.serveByBroker)
	if !c.Off {
		pages, err := console.NewDev(dev, console.Options{Changes: c.Changes, URL: c.URL, Log: a.o.Log})
		if err != nil {
			return nil, err
		}
		d.noBroker = d.guarded(pages, hosts, c)
		mux.Handle(pages.ActionPattern(), d.noBroker)
		if pages.ActionPattern() != console.DevActionPattern { // a proxy may remove the path of web.url
			mux.Handle(console.DevActionPattern, d.noBroker)
		}
	}
	var routes http.Handler = mux
	a.routes.Store(&routes)
	return d, nil
}

// guarded admits the visitors that the console of a broker with a loopback listener admits.
func (d *DevAddress) guarded(pages http.Handler, hosts []string, c Console) http.Handler {
	names := access{hosts: hosts, loopback: d.loopback}
	if public, err := url.Parse(c.URL); err == nil {
		names.proxy = hostOf(public.Host)
	}
	if d.address.certificate != nil {
		pages = withTLSOnly(pages)
	}
	if !c.Open {
		pages = gate{used: Listener{Name: "PLAINTEXT"}}.forClients(pages)
	}
	return names.forHosts(names.forOurHosts(pages))
}

// Add lets the server of a broker answer, until the context of run ends.
func (d *DevAddress) Add(s *Server) (run func(context.Context) error) {
	here := *s
	here.o.Address, here.access.loopback = d.address, d.loopback
	if here.whyNoConsole() != "" {
		here.Console = nil
	}
	d.address.gate.Store(&here.gate)
	routes, id := recovering(s.o.Log, here.routes()), int32(s.o.Admin.Broker.ID)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.brokers[id] = routes
	return func(ctx context.Context) error {
		<-ctx.Done()
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.brokers, id)
		return nil
	}
}

func (d *DevAddress) serveByBroker(rw http.ResponseWriter, r *http.Request) {
	brokers := d.cluster.Brokers()
	switch routes := d.firstOf(brokers); {
	case routes != nil:
		routes.ServeHTTP(rw, r.WithContext(console.WithDev(r.Context(), d.cluster)))
	case r.URL.Path == "/healthz":
		serveAlive(rw, r)
	case len(brokers) == 0 || slices.Contains([]string{"/readyz", "/insyncz", "/metrics"}, r.URL.Path):
		notReady(rw, d.address.o.Starting())
	default:
		d.noBroker.ServeHTTP(rw, r)
	}
}

// firstOf returns the routes of the first broker that is up, or nil.
func (d *DevAddress) firstOf(brokers []devcontrol.Broker) http.Handler {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, b := range brokers {
		if routes := d.brokers[b.ID]; b.Up && routes != nil {
			return routes
		}
	}
	return nil
}
