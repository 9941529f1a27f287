package loglevel

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// written returns the messages that a logger lets pass, one tried at each level.
func written(out *bytes.Buffer, log *slog.Logger) string {
	out.Reset()
	for _, level := range []slog.Level{slog.LevelDebug, slog.LevelInfo, slog.LevelWarn, slog.LevelError} {
		log.Log(context.Background(), level, "m"+level.String())
	}
	var got []string
	for line := range strings.Lines(out.String()) {
		_, rest, _ := strings.Cut(line, "msg=m")
		level, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
		got = append(got, level)
	}
	return strings.Join(got, " ")
}

func TestALoggerHasTheRootsLevelUntilItHasItsOwn(t *testing.T) {
	var out bytes.Buffer
	l := New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: Trace}), slog.LevelInfo)
	root, states := l.Logger(Root), l.Logger(StateChange).With("a", 1).WithGroup("g")
	for _, step := range []struct {
		name         string
		do           func()
		root, states string
		level        string
	}{
		{"at first", func() {}, "INFO WARN ERROR", "INFO WARN ERROR", "INFO"},
		{"its own", func() { l.Set(StateChange, slog.LevelDebug) }, "INFO WARN ERROR", "DEBUG INFO WARN ERROR", "DEBUG"},
		{"the root's changes", func() { l.Set(Root, slog.LevelError) }, "ERROR", "DEBUG INFO WARN ERROR", "DEBUG"},
		{"nothing at all", func() { l.Set(StateChange, Fatal) }, "ERROR", "", "FATAL"},
		{"the root's again", func() { l.Unset(StateChange) }, "ERROR", "ERROR", "ERROR"},
		{"the root keeps its own", func() { l.Unset(Root) }, "ERROR", "ERROR", "ERROR"},
		{"everything", func() { l.Set(Root, Trace) }, "DEBUG INFO WARN ERROR", "DEBUG INFO WARN ERROR", "TRACE"},
	} {
		step.do()
		if got := written(&out, root); got != step.root {
			t.Errorf("%s: the root writes %q, want %q", step.name, got, step.root)
		}
		if got := written(&out, states); got != step.states {
			t.Errorf("%s: the state-change log writes %q, want %q", step.name, got, step.states)
		}
		if got := l.Level(StateChange); got != step.level {
			t.Errorf("%s: its level is %s", step.name, got)
		}
	}
	if !strings.Contains(out.String(), "a=1") {
		t.Errorf("attributes are lost: %s", out.String())
	}
}

func TestATemporaryLevelEndsByItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(slog.DiscardHandler, slog.LevelInfo)
		want := func(levels string) {
			t.Helper()
			if got := l.Level(Root) + " " + l.Level(Controller) + " " + l.Level(Authorizer); got != levels {
				t.Errorf("got %s, want %s", got, levels)
			}
		}
		l.SetFor(Root, slog.LevelWarn, time.Minute)
		l.SetFor(Controller, Trace, time.Minute)
		l.SetFor(Controller, slog.LevelDebug, 2*time.Minute)
		want("WARN DEBUG WARN")
		l.SetFor(Authorizer, Trace, time.Minute)
		l.Set(Authorizer, slog.LevelError)
		time.Sleep(time.Minute) // advances synctest's clock
		want("INFO DEBUG ERROR")
		time.Sleep(time.Minute) // likewise
		want("INFO INFO ERROR")
	})
	for _, value := range []string{"WARN for", "WARN for ever", "WARN for -1s", "LOUD for 1s"} {
		if _, _, err := ParseChange(value); err == nil {
			t.Errorf("%q is accepted", value)
		}
	}
}

func TestBrokersOfOneProcessHaveLevelsOfTheirOwn(t *testing.T) {
	var out bytes.Buffer
	to := slog.New(slog.NewTextHandler(&out, nil))
	one, two := New(to.With("self", 1).Handler(), slog.LevelWarn), New(to.With("self", 2).Handler(), slog.LevelWarn)
	one.Set(Root, slog.LevelError)
	if got := one.Level(Root) + " " + two.Level(Controller); got != "ERROR WARN" {
		t.Errorf("levels %s", got)
	}
	two.Logger(Controller).Warn("x")
	if !strings.Contains(out.String(), "msg=x self=2") {
		t.Errorf("written %q", out.String())
	}
}

func TestLevelsHaveKafkasNames(t *testing.T) {
	want := []string{"TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL"}
	if got := Valid(); !slices.Equal(got, want) {
		t.Errorf("levels %v", got)
	}
	for _, name := range want {
		if level, err := Parse(name); err != nil || nameOf(level) != name {
			t.Errorf("%s is read as %v, %v", name, level, err)
		}
	}
	for _, bad := range []string{"", "debug", "ALL", "OFF"} {
		if level, err := Parse(bad); err == nil {
			t.Errorf("%q is read as %v", bad, level)
		}
	}
	if got := nameOf(slog.LevelInfo + 2); got != "INFO" {
		t.Errorf("between INFO and WARN: %s", got)
	}
	l := New(slog.DiscardHandler, slog.LevelInfo)
	if got := l.Names(); !slices.IsSorted(got) || !slices.Contains(got, Root) || IsLogger("nope") || !IsLogger(Controller) {
		t.Errorf("loggers %v", got)
	}
}

func TestLongValuesAreCut(t *testing.T) {
	var out bytes.Buffer
	log := New(slog.NewTextHandler(&out, nil), slog.LevelInfo).Logger(Root)
	long := strings.Repeat("é", 1<<20)
	log.Info("m", "client", long, "err", errors.New(long), "stack", strings.Repeat("s", 10_000), "n", 7)
	if n := strings.Count(out.String(), "é"); n != textMax || !strings.Contains(out.String(), strings.Repeat("s", 10_000)+" n=7") {
		t.Errorf("the line has %d characters of the long values, want %d", n, textMax)
	}
	out.Reset()
	log.With("client", long).Info("m")
	if out.Len() > 2*textMax {
		t.Errorf("a line of a logger with a long value has %d bytes", out.Len())
	}
}

func TestLinesWithOneMessageDoNotFillTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		levels := New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: Trace}), slog.LevelDebug)
		log := levels.Logger(Root).With("group", "g")
		written := func(level slog.Level) int {
			out.Reset()
			for range 5 * linesAtOnce {
				log.Log(t.Context(), level, "group state changed")
			}
			return strings.Count(out.String(), "\n")
		}
		if info, debug := written(slog.LevelInfo), written(slog.LevelDebug); info != linesAtOnce || debug != 5*linesAtOnce {
			t.Errorf("%d lines at INFO and %d at DEBUG", info, debug)
		}
		out.Reset()
		levels.Logger(Controller).Warn("another message")
		if !strings.Contains(out.String(), "another") {
			t.Error("another message is not written")
		}
		time.Sleep(10 * time.Second) // advances synctest's clock
		if n := written(slog.LevelInfo); n != 10*linesPerSecond || !strings.Contains(out.String(), "suppressed=4000") {
			t.Errorf("%d lines after ten seconds", n)
		}
	})
}
