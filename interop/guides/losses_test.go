//go:build interop

package guides

import (
	"cmp"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"klamm/internal/testkit/manual"
	"klamm/internal/testkit/testcluster"
)

// This story has a cluster of its own, because the other guides expect the first names of the hosts.
func TestALostMachineIsReplacedFromTheAlertOn(t *testing.T) {
	s := newStory(t)
	s.setUp()
	s.lose("kafka3")
	s.apps.awaitProgress()

	advice := s.adviceOfAlerts()["KlammBrokerDown"]
	if len(advice) != 1 {
		t.Fatalf("the alert must have one first step, and has %q", advice)
	}
	const describe = "klamm broker describe 3"
	s.awaitStep(advice[0], describe)
	offered := nextSteps(s.run(describe))
	if len(offered) != 1 {
		t.Fatalf("three brokers can only replace one, but the offers are %q", offered)
	}
	for _, verb := range []string{"forget", "decommission"} {
		s.wantFailure("klamm broker "+verb+" 3", describe)
	}

	// The guide has the offered command, and the steps that this prints.
	s.install("new3")
	examples := manual.Examples(t, "guide/runbook.md", "Replace a lost machine")
	if filled := strings.NewReplacer("DIR", "prod", "NEW", "new3"+domain).Replace(offered[0]); examples[1].Command != filled {
		t.Errorf("the guide has %q, and not %q", examples[1].Command, filled)
	}
	var printed string
	for _, e := range examples {
		printed += s.runExample(e)
	}
	for _, e := range examples[2:] {
		if _, step, _ := strings.Cut(e.Command, "sudo "); e.Command != "deploy" && !strings.Contains(printed, cmp.Or(step, e.Command)) {
			t.Errorf("klamm has not printed the step %q", e.Command)
		}
	}
	testcluster.Await(t, "the doctor has no warning", func() (bool, string) {
		out, err := s.try("klamm doctor")
		return err == nil, out
	})

	s.lose("kafka1") // the new broker has all records, and votes
	s.awaitStep("klamm doctor", "klamm broker describe 1")
	s.apps.awaitProgress()
	s.wantAllOrders()
}

// awaitStep repeats a command until it offers another one.
func (s *story) awaitStep(command, step string) {
	testcluster.Await(s.t, command+" leads to "+step, func() (bool, string) {
		out, _ := s.try(command)
		return slices.Contains(nextSteps(out), step), out
	})
}

var quotedCommand = regexp.MustCompile("`(klamm [^`]+)`")

// adviceOfAlerts returns the commands in the description of each alert.
func (s *story) adviceOfAlerts() map[string][]string {
	var file struct {
		Groups []struct {
			Rules []struct {
				Alert       string
				Annotations struct{ Description string }
			}
		}
	}
	must(s.t, yaml.Unmarshal([]byte(manual.Read(s.t, "monitoring/klamm.rules.yml")), &file))
	advice := map[string][]string{}
	for _, rule := range file.Groups[0].Rules {
		text := rule.Annotations.Description
		if strings.Contains(quotedCommand.ReplaceAllString(text, ""), "klamm ") {
			s.t.Errorf("%s has a command without backticks, which this test cannot run", rule.Alert)
		}
		for _, match := range quotedCommand.FindAllStringSubmatch(text, -1) {
			advice[rule.Alert] = append(advice[rule.Alert], strings.ReplaceAll(match[1], "GROUP", "billing"))
		}
	}
	return advice
}

// takeAdviceOfAllAlerts needs a broker that is down, as it is when most alerts fire.
func (s *story) takeAdviceOfAllAlerts() {
	commands := slices.Concat(slices.Collect(maps.Values(s.adviceOfAlerts()))...)
	slices.Sort(commands)
	for _, command := range slices.Compact(commands) {
		if command == "klamm doctor" {
			s.wantFailure(command, "broker-down")
		} else if out, err := s.try(command); err != nil {
			s.t.Errorf("the advice of an alert fails with %v:\n$ %s\n%s", err, command, out)
		}
	}
}

var advisedSetting = regexp.MustCompile(`add (\S+=\S+) to the settings`)

// loseADisk starts a broker with an empty disk and without a guide, and does what its error says.
func (s *story) loseADisk() {
	const name = "kafka2" + domain
	s.run("klamm cluster health --wait --timeout 2m")
	s.hosts[name].Kill()
	for _, dir := range []string{"log", "etcd"} {
		must(s.t, os.RemoveAll(filepath.Join(s.dir, name, "lib", "klamm", dir)))
	}
	refusal := s.wantFailure("ssh "+name+" sudo -u klamm klamm serve /etc/klamm/server.properties", "is empty")
	setting := advisedSetting.FindStringSubmatch(refusal)
	if setting == nil {
		s.t.Fatal("the failed start has no advice")
	}
	s.run("echo " + setting[1] + " >> prod/" + name + "/server.properties && deploy")
	s.run("ssh " + name + " sudo systemctl enable --now klamm")
	s.run("klamm cluster health --wait --timeout 2m")
}
