package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"

	"klamm/internal/base/shell"
	"klamm/internal/config"
	"klamm/internal/klammapi"
	"klamm/internal/node"
	"klamm/internal/tools/cli"
	"klamm/internal/tools/ops"
	"klamm/internal/web"
)

// checked is the result of `serve --check` for settings with which a broker starts.
type checked struct {
	File     string   `json:"file,omitempty"`
	Warnings []string `json:"warnings"`
	// Openings are no faults, but a scraper or a script that has worked with an earlier release may need their lines.
	Openings []web.Opening `json:"openings,omitempty"`
}

// checkSettings judges a file with the overrides and this process's environment, and starts nothing.
func (o *serveOptions) checkSettings(in *cli.Input, file string) (*cli.Result, error) {
	if o.launcher { // it links files and tries ports
		return nil, cli.Usage(errors.New("the scripts of the image have no --check: run klamm serve --check"))
	}
	name := cmp.Or(file, "the configuration")
	cfg, warnings, err := config.Load(file, o.overrides, os.Environ())
	c := checked{File: file, Warnings: []string{}}
	for _, w := range warnings {
		c.Warnings = append(c.Warnings, w.String())
	}
	if err == nil {
		c.Openings = node.Openings(cfg)
		err = node.Check(cfg, slog.New(warningCollector{to: &c.Warnings}))
	}
	if err != nil {
		fmt.Fprint(in.Progress(), c.lines())
		return nil, &ops.Error{Text: fmt.Sprintf("a broker would not start with %s: %s", name, strings.TrimSuffix(err.Error(), ".")),
			Cause: err}
	}
	for _, s := range config.NewDynamic(cfg).Report().Overridden {
		c.Warnings = append(c.Warnings, fmt.Sprintf("%s has no effect, because %s has precedence", s.PlacedSetting, s.By))
	}
	c.Warnings = append(c.Warnings, cfg.Advice()...)
	verdict := fmt.Sprintf("The settings in %s are valid", name)
	if n := len(c.Warnings); n > 0 {
		verdict += ", with " + klammapi.Plural(n, "remark")
	}
	return cli.Text(c, c.lines()+verdict+".\n"), nil
}

func (c checked) lines() string {
	var b strings.Builder
	for _, w := range c.Warnings {
		fmt.Fprintf(&b, "warning: %s\n", w)
	}
	for _, o := range c.Openings {
		fmt.Fprintf(&b, "note: %s. To do without that, add:\n  %s\n", o.Closed, o.Line)
	}
	return shell.CleanLines(b.String())
}

// warningCollector is a slog.Handler that keeps warnings as sentences.
type warningCollector struct {
	to    *[]string
	attrs []slog.Attr
}

func (warningCollector) Enabled(_ context.Context, l slog.Level) bool { return l == slog.LevelWarn }

func (h warningCollector) WithGroup(string) slog.Handler { return h }

func (h warningCollector) WithAttrs(more []slog.Attr) slog.Handler {
	return warningCollector{h.to, slices.Concat(h.attrs, more)}
}

func (h warningCollector) Handle(_ context.Context, r slog.Record) error {
	r = r.Clone()
	r.AddAttrs(h.attrs...)
	parts := []string{r.Message}
	for a := range r.Attrs {
		parts = append(parts, a.String())
	}
	*h.to = append(*h.to, strings.Join(parts, "; "))
	return nil
}
