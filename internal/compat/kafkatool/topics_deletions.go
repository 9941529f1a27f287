package kafkatool

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"klamm/internal/base/httpclient"
	"klamm/internal/klammapi"
)

// withDeletions runs --list or --describe. With --web, it then names the topics that are being deleted, which the
// metadata of clients no longer has. It is no error to ask for one of them by name.
func (t *topicsTool) withDeletions(action func() error) error {
	if !t.has("web") {
		return action()
	}
	lines, err := t.deletionLines()
	if err != nil {
		return err
	}
	if len(lines) > 0 {
		t.values["if-exists"] = []string{}
	}
	if err := action(); err != nil {
		return err
	}
	for _, line := range lines {
		t.printf("%s\n", line)
	}
	return nil
}

// deletionLines describes the topics of --topic that are being deleted, or were deleted while a broker was away.
func (t *topicsTool) deletionLines() (lines []string, _ error) {
	include, err := t.topicFilter()
	if err != nil {
		return nil, err
	}
	var deletions []klammapi.Deletion
	var leftovers []klammapi.Leftover
	if err := t.askWeb("/api/v1/deletions", &deletions); err != nil {
		return nil, err
	}
	if err := t.askWeb("/api/v1/leftovers", &leftovers); err != nil {
		return nil, err
	}
	age := func(since time.Time) time.Duration { return max(0, t.now().Sub(since)).Round(time.Second) }
	for _, d := range deletions {
		if include.MatchString(d.Topic) {
			lines = append(lines, strings.TrimSuffix(fmt.Sprintf("%s - being deleted for %s: %s", d.Topic, age(d.QueuedAt), d.Waits()), ": "))
		}
	}
	for _, l := range leftovers {
		if n := len(l.Partitions); include.MatchString(l.Topic) {
			lines = append(lines, fmt.Sprintf("%s - deleted, broker %d has %d replica%s to remove when it, or their log dir, is back; for %s now (id %s)",
				l.Topic, l.Broker, n, plural(n), age(l.Since), l.TopicID))
		}
	}
	slices.Sort(lines)
	return lines, nil
}

// askWeb reads a resource of the web API at the address of --web.
func (t *topicsTool) askWeb(resource string, into any) error {
	address := strings.TrimSuffix(t.value("web"), "/")
	if !strings.Contains(address, "://") {
		address = "http://" + address
	}
	const next = "--web must be the web.listen address of a broker. 'klamm deletion list' needs none"
	ctx, cancel := context.WithTimeout(t, t.requestTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address+resource, http.NoBody)
	if err != nil {
		return fmt.Errorf("%w; %s", err, next)
	}
	client := &http.Client{Transport: httpclient.Outside(nil)}
	defer client.CloseIdleConnections()
	resp, err := client.Do(req)
	if err != nil {
		return fmt.Errorf("%w; %s", err, next)
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		var answer struct{ Error string }
		_ = json.NewDecoder(resp.Body).Decode(&answer) // without a reason, the status is printed
		return fmt.Errorf("%s answers %s; %s", address, cmp.Or(answer.Error, resp.Status), next)
	}
	if json.NewDecoder(resp.Body).Decode(into) != nil {
		return fmt.Errorf("%s does not answer like klamm; %s", address, next)
	}
	return nil
}
