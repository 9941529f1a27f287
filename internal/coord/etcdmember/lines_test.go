package etcdmember

import (
	"log/slog"
	"strings"
)

// lines is a log handler that passes on the first line with the wanted text.
type lines struct {
	want  string
	found chan string // with room for one
}

func (l *lines) Write(b []byte) (int, error) {
	if strings.Contains(string(b), l.want) {
		select {
		case l.found <- string(b):
		default:
		}
	}
	return len(b), nil
}

func (l *lines) logger() *slog.Logger { return slog.New(slog.NewTextHandler(l, nil)) }
