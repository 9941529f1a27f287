package console

import (
	"fmt"
	"html"
	"io"
	"net/http"
	"time"

	"klamm/internal/ops"
)

// If the data of a page is late, the response begins with the navigation and a placeholder. The page follows in the
// same response, and the style sheet then hides the placeholder. So this needs no script and no second request.

const (
	placeholderAfter = 80 * time.Millisecond
	namesEvery       = time.Second // how often the placeholder learns which brokers are late
)

// isNavigation reports whether a browser shows the response while it arrives. Browsers send Sec-Fetch-Mode only with
// TLS or to their own machine.
func isNavigation(r *http.Request) bool {
	if mode := r.Header.Get("Sec-Fetch-Mode"); mode != "" {
		return mode == "navigate"
	}
	return r.Header.Get("Upgrade-Insecure-Requests") == "1"
}

// withPlaceholder calls collect. It sends the placeholder if that takes long, and reports whether it did. The status is
// 200 then. awaited returns the brokers that have not answered for some time.
func withPlaceholder(w http.ResponseWriter, early *frame, awaited func(time.Duration) ops.Brokers, collect func()) (sent bool) {
	ended := background(collect)
	timer := time.NewTimer(placeholderAfter)
	defer timer.Stop()
	for said := ""; ; timer.Reset(namesEvery) {
		select {
		case fault := <-ended:
			if fault != nil {
				panic(fault)
			}
			return sent
		case <-timer.C:
		}
		// The writes only fail if the browser has disconnected, which also ends collect.
		if !sent {
			_ = render(w, "placeholder", "placeholder", early)
			sent = true
		}
		if text := placeholderText(awaited(namesEvery / 2)); text != said {
			_, _ = io.WriteString(w, `<p class="mute">`+html.EscapeString(text)+"</p>")
			said = text
		}
		_ = http.NewResponseController(w).Flush()
	}
}

func placeholderText(late ops.Brokers) string {
	switch len(late) {
	case 0:
		return "Waiting for the brokers."
	case 1:
		return fmt.Sprintf("Waiting for broker %s, which has not answered yet.", late)
	}
	return fmt.Sprintf("Waiting for brokers %s, which have not answered yet.", late)
}
