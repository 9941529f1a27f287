//go:build interop

package containers

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/testkit/testcluster"
)

func (k *kubernetes) setReady(name, status string) error {
	return k.call("PATCH", inDefault+"pods/"+name+"/status", fmt.Sprintf(`{"status": {"phase": "Running", "conditions": [
		{"type": "Ready", "status": %q, "lastTransitionTime": "2020-01-01T00:00:00Z"}]}}`, status), nil)
}

// uidOf returns "" if there is no such pod.
func (k *kubernetes) uidOf(name string) string {
	var p pod
	_ = k.call("GET", inDefault+"pods/"+name, nil, &p)
	return p.Metadata.UID
}

// Kubernetes' controllers decide here. No container runs, so the job of the balance never ends.
func TestTheChartsUpgradesStopNoBrokerThatIsNeeded(t *testing.T) {
	k := startKubernetes(t)
	k.startControllers()
	const values = "podLabels: {mesh: none}\npodAnnotations: {inject: never}\n"
	refused := func(more, reason string) {
		t.Helper()
		if out, err := k.helm(values+more, "upgrade", "klamm"); err == nil || !strings.Contains(out, reason) {
			t.Fatalf("%s: %v: %s", more, err, out)
		}
	}
	k.mustHelm(values, "install", "klamm")
	starting, stop := context.WithCancel(t.Context())
	var kubelet sync.WaitGroup
	defer kubelet.Wait()
	defer stop()
	kubelet.Go(func() {
		wait.Every(starting, pollGap, func(time.Time) {
			for i := range 5 {
				_ = k.setReady(fmt.Sprint("klamm-", i), "True") // the pod may not exist yet
			}
		})
	})
	k.mustHelm(values+"replicas: 5", "upgrade", "klamm", "--rollback-on-failure", "--timeout", patience.String())
	testcluster.Await(t, "the job has a pod with the labels and annotations of the values", func() (bool, string) {
		var pods any
		err := k.call("GET", inDefault+"pods?labelSelector=mesh,job-name%3Dklamm-scaling-2", nil, &pods)
		return strings.Contains(fmt.Sprint(pods), "inject:never"), fmt.Sprint(pods, err)
	})
	stop()
	kubelet.Wait()
	refused("replicas: 6\nimage: next", "an upgrade of its own")

	last := k.uidOf("klamm-4")
	must(t, k.setReady("klamm-0", "False"))
	refused("replicas: 5\nimage: next", "while klamm-0 is not ready")
	k.mustHelm(values+"replicas: 5\nnetworkPolicy: {enabled: true}", "upgrade", "klamm") // restarts nothing
	refused("replicas: 5\nimage: next\nforceRevision: 3", "forceRevision=4")
	if last == "" || k.uidOf("klamm-4") != last {
		t.Fatal("the last pod was removed")
	}
	k.mustHelm(values+"replicas: 5\nimage: next\nforceRevision: 4", "upgrade", "klamm")
	testcluster.Await(t, "the last pod is replaced", func() (bool, string) { return k.uidOf("klamm-4") != last, "" })

	// An upgrade that is stuck at its first pod can be corrected without force.
	must(t, k.setReady("klamm-0", "True"))
	k.mustHelm(values+"replicas: 5\nimage: corrected", "upgrade", "klamm")
}

// Before release 0.7.0, pods could share a node by default. Their volumes may keep them there.
func TestAnUpgradeDoesNotStrandPodsThatShareANode(t *testing.T) {
	k := startKubernetes(t)
	k.startControllers()
	k.mustHelm("antiAffinity: preferred", "install", "klamm")
	for i, node := range []string{"node-0", "node-1", "node-0"} {
		name := fmt.Sprint("klamm-", i)
		testcluster.AwaitNil(t, name+" has a node", func() error {
			return k.call("POST", inDefault+"pods/"+name+"/binding",
				fmt.Sprintf(`{"metadata": {"name": %q}, "target": {"name": %q}}`, name, node), nil)
		})
		must(t, k.setReady(name, "True"))
	}
	if out, err := k.helm("image: next", "upgrade", "klamm"); err == nil || !strings.Contains(out, "--set antiAffinity=preferred") {
		t.Fatalf("%v: %s", err, out)
	}
	k.mustHelm("image: next\nantiAffinity: preferred", "upgrade", "klamm")
}
