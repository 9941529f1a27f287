package provision

import (
	"fmt"
	"strings"

	"klamm/internal/config"
)

// checkSettings judges the files that the operator may have edited, before they reach a broker or a new host inherits
// from them.
func (p *Plan) checkSettings(hosts []string) error {
	var texts []string
	hostsOf := map[string][]string{}
	for _, host := range hosts {
		path := p.path(folderOf(host), settingsFile)
		if former := p.replaced[host]; former != "" {
			path = p.path(folderOf(former), settingsFile)
		}
		if !exists(path) {
			continue
		}
		warnings, err := config.CheckElsewhere(path)
		if err != nil {
			err = fmt.Errorf("a broker would not start with %s: %s", path, strings.TrimSuffix(err.Error(), "."))
			if !p.o.Renew { // a job that renews certificates must go on, because running brokers need them
				return err
			}
			p.warn("%v", err)
		}
		for _, w := range warnings {
			if hostsOf[w.Message] == nil {
				texts = append(texts, w.Message)
			}
			hostsOf[w.Message] = append(hostsOf[w.Message], host)
		}
	}
	for _, text := range texts {
		p.warn("%s of %s: %s", settingsFile, strings.Join(hostsOf[text], ", "), strings.TrimRight(text, ".?"))
	}
	return nil
}
