package console

import (
	"bytes"
	"context"
	"net/http"
	"strconv"
	"strings"

	"klamm/internal/klammapi/devcontrol"
)

const devActionPath = "/dev/brokers/{broker}/{action}"

// DevActionPattern is the request of the buttons that stop and start a broker. A Server does not have it.
const DevActionPattern = "POST " + devActionPath

// Dev is the part of the console of `klamm dev` that needs no broker: the actions of its buttons, and a page with these
// buttons for the time when all brokers are down.
type Dev struct {
	cluster devcontrol.Cluster
	server  *Server // for its assets and headers; it has the routes of Dev
}

// NewDev returns the pages for a cluster. It uses Changes, URL and Log of the options.
func NewDev(cluster devcontrol.Cluster, o Options) (*Dev, error) {
	s, err := New(o)
	if err != nil {
		return nil, err
	}
	d := &Dev{cluster, s}
	s.mux = http.NewServeMux()
	s.mux.HandleFunc("GET /console/{file}", s.serveAsset)
	s.mux.Handle(DevActionPattern, s.site.sameSite(http.HandlerFunc(d.act)))
	s.mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Refresh", "5")
		d.page(w, failed{Status: http.StatusServiceUnavailable, Title: "All brokers are down",
			Text: "The console continues when one of them runs."})
	})
	return d, nil
}

// ActionPattern is DevActionPattern below the path of web.url.
func (d *Dev) ActionPattern() string { return "POST " + d.server.Path() + devActionPath }

// ServeHTTP implements http.Handler.
func (d *Dev) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if path := d.server.Path(); strings.HasPrefix(r.URL.Path, path+"/") {
		http.StripPrefix(path, d.server).ServeHTTP(w, r)
		return
	}
	d.server.ServeHTTP(w, r)
}

func (d *Dev) act(w http.ResponseWriter, r *http.Request) {
	if !d.server.o.Changes {
		http.Error(w, "This console is read-only. Use klamm dev stop, kill or start.", http.StatusForbidden)
		return
	}
	id, err := strconv.ParseInt(r.PathValue("broker"), 10, 32)
	if err != nil {
		http.NotFound(w, r)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), pageTimeout)
	defer cancel()
	err = d.cluster.Do(ctx, devcontrol.Action(r.PathValue("action")), int32(id))
	if err != nil && err != ctx.Err() { // the next page shows a broker that still catches up
		d.page(w, failed{Status: http.StatusConflict, Title: "This did not work", Text: sentence(err), Back: "/brokers"})
		return
	}
	back := d.server.site.backTo(r)
	if strings.HasPrefix(back, "/dev/") { // the page of a failed action
		back = "/brokers"
	}
	http.Redirect(w, r, back, http.StatusSeeOther)
}

func (d *Dev) page(w http.ResponseWriter, why failed) {
	f := &frame{Failed: &why, Stamp: d.server.stamp, CanChange: d.server.o.Changes, Dev: d.cluster.Brokers()}
	var text bytes.Buffer
	if err := render(&text, "dev", "dev-page", f); err != nil {
		http.Error(w, "This page cannot be shown: "+err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(why.Status)
	_, _ = w.Write(text.Bytes()) // the browser has disconnected
}

type devKey struct{}

// WithDev marks a request as one to the address of a dev cluster, so that its page gets the buttons.
func WithDev(ctx context.Context, cluster devcontrol.Cluster) context.Context {
	return context.WithValue(ctx, devKey{}, cluster)
}

// devBrokers are the brokers of a dev cluster. Other clusters have none.
type devBrokers []devcontrol.Broker

func devBrokersOf(ctx context.Context) devBrokers {
	if cluster, ok := ctx.Value(devKey{}).(devcontrol.Cluster); ok {
		return cluster.Brokers()
	}
	return nil
}
