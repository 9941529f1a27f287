package console

import (
	"cmp"
	"encoding/json"
	"fmt"
	"mime"
	"net/http"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/tools/console/fetcher"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/recordfile"
	"klamm/internal/tools/records"
)

const (
	maxDownloads = 4
	// downloadStall is how long a download waits for a browser that does not read.
	downloadStall = 30 * time.Second
	// lineCopies is the memory for the line of a record, in sizes of the record. JSON needs up to 6 bytes for one.
	lineCopies = 8
)

// recordLine is a line of a download. A key or value is null, a text, or {"base64": ...} if it is not UTF-8.
type recordLine struct {
	Partition int32        `json:"partition"`
	Offset    int64        `json:"offset"`
	Time      string       `json:"time"` // a time.Time would refuse the years beyond 9999
	Key       any          `json:"key"`
	Value     any          `json:"value"`
	Headers   []headerLine `json:"headers,omitempty"`

	Form recordfile.Form `json:"form"` // keeps an import from taking a changed record for the stored one
}

type headerLine struct {
	Key   string `json:"key"`
	Value any    `json:"value"`
}

func lineOf(rec *shownRecord) recordLine {
	line := recordLine{Partition: rec.Partition, Offset: rec.Offset, Time: rec.Timestamp.UTC().Format(time.RFC3339Nano),
		Key: textOrBase64(rec.Key), Value: textOrBase64(rec.Value), Form: rec.form}
	if line.Form == recordfile.Stored && fetcher.VisibilityOf(&rec.Record) == records.Aborted {
		line.Form = recordfile.Aborted
	}
	for _, h := range rec.Headers {
		if !utf8.ValidString(h.Key) {
			line.Form = recordfile.Lossy
		}
		line.Headers = append(line.Headers, headerLine{h.Key, textOrBase64(h.Value)})
	}
	return line
}

func textOrBase64(b []byte) any {
	switch {
	case b == nil:
		return nil
	case utf8.Valid(b):
		return string(b)
	}
	return map[string][]byte{"base64": b}
}

// serveDownload sends the chosen records of a topic as JSON lines, decoded and masked as on its page.
func (s *Server) serveDownload(w http.ResponseWriter, r *http.Request) {
	se := s.sessions.of(r)
	if se == nil {
		http.Error(w, "sign in again", http.StatusForbidden)
		return
	}
	defer s.downloads.Add(-1)
	if s.downloads.Add(1) > maxDownloads {
		http.Error(w, fmt.Sprintf("%d downloads are running. Try again later, or use klamm consume.", maxDownloads), http.StatusServiceUnavailable)
		return
	}
	name := mime.FormatMediaType("attachment", map[string]string{"filename": r.PathValue("topic") + ".jsonl"})
	w.Header().Set("Content-Disposition", name)
	w.Header().Set("Content-Type", "application/jsonl")
	switch begun, err := s.download(w, r, se); {
	case err == nil:
	case begun: // break the response, so that the browser does not take a part for the whole
		_ = http.NewResponseController(w).SetWriteDeadline(time.Unix(1, 0)) // fails if it is broken already
	default:
		w.Header().Del("Content-Disposition")
		http.Error(w, sentence(err), failure(err).Status)
	}
}

func (s *Server) download(w http.ResponseWriter, r *http.Request, se *session) (begun bool, err error) {
	ctx, topic, choice := r.Context(), r.PathValue("topic"), recordChoiceOf(r.URL.Query())
	scan, err := choice.scan(topic)
	if err != nil {
		return false, err
	}
	filter, err := choice.filter()
	if err != nil {
		return false, err
	}
	hidden, meter := s.hiddenFields(ctx, se, topic), se.newMeter()
	defer meter.Close()
	se.readWithin(meter, &scan.Read)
	out, response := json.NewEncoder(w), http.NewResponseController(w)
	out.SetEscapeHTML(false)
	extend := func() { _ = response.SetWriteDeadline(time.Now().Add(downloadStall)) } // the next write reports an error
	defer extend()
	write := func(rec *kgo.Record) error {
		shown := s.decode(ctx, se, meter, rec, hidden, choice.As)
		defer meter.Release(shown.memory)
		if meter.Err() != nil || !choice.selects(filter, &shown.Record) {
			return cmp.Or(meter.Err(), ctx.Err())
		}
		memory := lineCopies * records.MemoryOf(&shown.Record)
		if err := meter.Reserve(ctx, memory); err != nil {
			return err
		}
		defer meter.Release(memory)
		begun = true
		return out.Encode(lineOf(shown))
	}
	var writeErr error
	err = scan.Run(ctx, se.client, func(rec *kgo.Record) bool {
		if len(scan.Skipped) > 0 {
			return false
		}
		extend() // also without a match, because a deadline that has passed is final
		writeErr = write(rec)
		return writeErr == nil
	})
	if err == nil && len(scan.Skipped) > 0 {
		err = &ops.Error{Text: "the file would lack records, because " + unreadText(scan.Skipped), Next: "Choose another partition, or try again later."}
	}
	return begun, cmp.Or(err, writeErr)
}
