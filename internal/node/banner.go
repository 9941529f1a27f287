package node

import (
	"fmt"
	"io"
	"strings"
	"time"

	"klamm/internal/base/shell"
)

// printBanner prints the addresses and directories of the broker.
func (b *state) printBanner(w io.Writer) {
	if w == nil {
		return
	}
	var listeners []string
	for _, l := range b.bound {
		e := l.advertised
		listeners = append(listeners, fmt.Sprintf("%s://%s", e.Listener, hostPort(e.Host, e.Port)))
	}
	web := b.webURL()
	if web == "" {
		web = "off"
	} else if console := b.consoleURL(); console != "" {
		web += " (console at " + console + ")"
	}
	fmt.Fprintf(w, "klamm %s is ready after %v\n", b.opts.Version, time.Since(b.started).Round(time.Millisecond))
	for _, row := range [][2]string{
		{"cluster id", b.clusterID},
		{"broker id", fmt.Sprint(b.cfg.ID)},
		{"listeners", strings.Join(listeners, " ")},
		{"data", strings.Join(b.cfg.LogDirs, " ")},
		{"metadata", b.coordination().Name},
		{"web", web},
	} {
		fmt.Fprintf(w, "  %-13s %s\n", row[0], row[1])
	}
	if url := b.registryURL(); url != "" {
		fmt.Fprintf(w, "  %-13s %s\n", "registry", url)
	}
	if b.opts.Unattended {
		return
	}
	at := shell.Option("-b", b.endpoint().Bootstrap) // the current context may be another cluster
	fmt.Fprintf(w, "  %-13s %s\n  %-13s Ctrl-C\n", "try", shell.Command("klamm topic create orders", at), "stop")
}

func (b *entrance) endpoint() Endpoint {
	return Endpoint{Bootstrap: hostPort(b.bound[0].advertised.Host, b.bound[0].advertised.Port), Web: b.webURL(),
		Registry: b.registryURL()}
}
