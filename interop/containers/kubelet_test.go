//go:build interop

package containers

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/testkit/testcluster"
)

// These types have the fields of Kubernetes' objects that the chart uses.
type (
	metadata struct {
		Name, UID, DeletionTimestamp string
		Labels                       map[string]string
	}
	pod struct {
		Metadata metadata
		Spec     struct {
			Hostname, Subdomain, ServiceAccountName, RestartPolicy string
			InitContainers, Containers                             []podContainer
			Volumes                                                []podVolume
		}
	}
	podContainer struct {
		Name, Image string
		Args        []string
		Env         []struct {
			Name, Value string
			ValueFrom   struct{ FieldRef struct{ FieldPath string } }
		}
		VolumeMounts []struct {
			Name, MountPath string
			ReadOnly        bool
		}
		Ports []struct {
			Name          string
			ContainerPort int
		}
		ReadinessProbe, LivenessProbe struct{ HTTPGet struct{ Path, Port string } }
		Lifecycle                     struct {
			PreStop struct{ Exec struct{ Command []string } }
		}
		SecurityContext struct{ ReadOnlyRootFilesystem bool }
	}
	podVolume struct {
		Name                  string
		PersistentVolumeClaim struct{ ClaimName string }
		ConfigMap             struct{ Name string }
		Secret                struct{ SecretName string }
		Projected             struct {
			Sources []struct {
				ConfigMap           struct{ Name string }
				ServiceAccountToken struct{ Path string }
			}
		}
	}
)

// kubelet stands in for the scheduler, the kubelets of three nodes and the name server. It runs each container of a
// pod from its specification. It does not restart a broker that fails, but fails the test.
type kubelet struct {
	*kubernetes
	hosts      string      // the file of all containers
	images     sync.Map    // from the name of an image to its testcluster.Program, unless that is this tree's
	skipsHooks atomic.Bool // as when all nodes are lost

	mu      sync.Mutex
	pods    map[string]*runningPod // by UID
	started []*container
}

type runningPod struct {
	pod
	node, address string
	deleted       context.Context
	delete        func()
	main          *container // guarded by kubelet.mu, like the next
	isGone        bool
}

const (
	nodes   = 3
	pollGap = 200 * time.Millisecond
)

func (k *kubernetes) startKubelet() *kubelet {
	l := &kubelet{kubernetes: k, hosts: k.write("hosts", ""), pods: map[string]*runningPod{}}
	must(k.t, os.Chmod(l.hosts, 0o644))
	for i := range nodes {
		must(k.t, k.call("POST", "/api/v1/nodes", fmt.Sprintf(`{"metadata": {"name": "node-%d", "labels": {"topology.kubernetes.io/zone": "zone-%[1]d"}}}`, i), nil))
	}
	ctx, cancel := context.WithCancel(context.Background())
	var all sync.WaitGroup
	all.Go(func() { wait.Every(ctx, pollGap, func(time.Time) { l.poll(ctx, &all) }) })
	k.t.Cleanup(func() {
		cancel()
		all.Wait()
		for _, c := range l.started {
			if k.t.Failed() {
				k.t.Logf("%s, %q:\n%s", c.Hostname, c.Command, lastLines(c.logs(), 30))
			}
		}
	})
	return l
}

func (l *kubelet) poll(ctx context.Context, all *sync.WaitGroup) {
	var list struct{ Items []pod }
	if l.call("GET", inDefault+"pods", nil, &list) != nil {
		return // the next poll tries again
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range list.Items {
		r := l.pods[p.Metadata.UID]
		if r == nil {
			var index int
			_, _ = fmt.Sscan(p.Metadata.Labels["apps.kubernetes.io/pod-index"], &index) // a job has none
			r = &runningPod{pod: p, node: fmt.Sprint("node-", index%nodes), address: newAddress()}
			r.deleted, r.delete = context.WithCancel(ctx)
			l.pods[p.Metadata.UID] = r
			all.Go(func() {
				if err := l.run(ctx, r); err != nil && ctx.Err() == nil {
					l.t.Errorf("pod %s: %v", p.Metadata.Name, err)
				}
			})
		}
		if p.Metadata.DeletionTimestamp != "" {
			r.delete()
		}
	}
	// The file keeps its size, so that no reader finds it empty.
	text := "127.0.0.1 localhost\n"
	for _, r := range l.pods {
		if r.Spec.Subdomain != "" && !r.isGone {
			text += r.address + " " + r.host() + "\n"
		}
	}
	f, err := os.OpenFile(l.hosts, os.O_WRONLY, 0)
	if err == nil {
		_, err = fmt.Fprintf(f, "%-2000s\n", text)
	}
	if err := errors.Join(err, f.Close()); err != nil {
		l.t.Error(err)
	}
}

func (r *runningPod) host() string {
	return r.Spec.Hostname + "." + r.Spec.Subdomain + ".default.svc.cluster.local"
}

// find returns the pod with a name or a host, and its container; nil if there is none.
func (l *kubelet) find(name string) (*runningPod, *container) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.pods {
		if (r.Metadata.Name == name || r.host() == name) && !r.isGone && r.main != nil {
			return r, r.main
		}
	}
	return nil, nil
}

// run takes a pod from its start to its removal.
func (l *kubelet) run(ctx context.Context, r *runningPod) error {
	path := inDefault + "pods/" + r.Metadata.Name
	volumes, err := l.prepareVolumes(r)
	for hasStatus(err, http.StatusNotFound) && wait.Sleep(r.deleted, pollGap) {
		volumes, err = l.prepareVolumes(r)
	}
	if err == nil {
		err = l.call("POST", path+"/binding", fmt.Sprintf(`{"metadata": {"name": %q}, "target": {"name": %q}}`, r.Metadata.Name, r.node), nil)
	}
	for _, c := range slices.Concat(r.Spec.InitContainers, r.Spec.Containers) {
		if err == nil {
			err = l.runContainer(ctx, r, c, volumes)
		}
	}
	if r.Spec.RestartPolicy == "Never" {
		phase := map[bool]string{true: "Succeeded", false: "Failed"}[err == nil]
		if err != nil {
			l.t.Logf("pod %s: %v", r.Metadata.Name, err) // the job decides whether this matters
		}
		err = l.call("PATCH", path+"/status", `{"status": {"phase": "`+phase+`"}}`, nil)
		<-r.deleted.Done()
	}
	l.mu.Lock()
	r.isGone = true
	l.mu.Unlock()
	removal := l.call("DELETE", path, fmt.Sprintf(`{"gracePeriodSeconds": 0, "preconditions": {"uid": %q}}`, r.Metadata.UID), nil)
	if hasStatus(removal, http.StatusNotFound) {
		return err
	}
	return errors.Join(err, removal)
}

// prepareVolumes returns the folder of each volume.
func (l *kubelet) prepareVolumes(r *runningPod) (map[string]string, error) {
	dirs := map[string]string{}
	for _, v := range r.Spec.Volumes {
		var object struct {
			Metadata metadata
			Data     map[string]string
		}
		var secret struct{ Data map[string][]byte }
		var token struct{ Status struct{ Token string } }
		var err error
		dir := filepath.Join(l.dir, r.Metadata.UID+"-"+v.Name)
		switch {
		case v.PersistentVolumeClaim.ClaimName != "":
			err = l.call("GET", inDefault+"persistentvolumeclaims/"+v.PersistentVolumeClaim.ClaimName, nil, &object)
			if dir = filepath.Join(l.dir, object.Metadata.UID); object.Metadata.DeletionTimestamp != "" {
				err = &statusError{http.StatusNotFound, "the claim is being deleted"}
			}
		case v.ConfigMap.Name != "":
			err = l.call("GET", inDefault+"configmaps/"+v.ConfigMap.Name, nil, &object)
		case v.Secret.SecretName != "":
			err = l.call("GET", inDefault+"secrets/"+v.Secret.SecretName, nil, &secret)
		case v.Projected.Sources != nil:
			err = errors.Join(l.call("GET", inDefault+"configmaps/"+v.Projected.Sources[1].ConfigMap.Name, nil, &object),
				l.call("POST", inDefault+"serviceaccounts/"+r.Spec.ServiceAccountName+"/token", "{}", &token))
			secret.Data = map[string][]byte{v.Projected.Sources[0].ServiceAccountToken.Path: []byte(token.Status.Token)}
		}
		if err != nil {
			return nil, err
		}
		errs := []error{os.MkdirAll(dir, 0o770), os.Chown(dir, 0, imageUser), os.Chmod(dir, 0o770)}
		for name, text := range object.Data {
			errs = append(errs, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
		}
		for name, data := range secret.Data {
			errs = append(errs, os.WriteFile(filepath.Join(dir, name), data, 0o440), os.Chown(filepath.Join(dir, name), 0, imageUser))
		}
		if err := errors.Join(errs...); err != nil {
			return nil, err
		}
		dirs[v.Name] = dir
	}
	return dirs, nil
}

// nodeAddress returns an address that only the clients of the test resolve.
func nodeAddress(node string) string { return "192.0.2.1" + strings.TrimPrefix(node, "node-") }

// specOf resolves the variables and the mounts of a container.
func (l *kubelet) specOf(r *runningPod, c podContainer, volumes map[string]string) spec {
	fields := map[string]string{"spec.nodeName": r.node, "status.hostIP": nodeAddress(r.node)}
	for name, value := range r.Metadata.Labels {
		fields["metadata.labels['"+name+"']"] = value
	}
	values := map[string]string{}
	expand := func(text string) string {
		return regexp.MustCompile(`\$\(\w+\)`).ReplaceAllStringFunc(text, func(ref string) string { return values[ref[2:len(ref)-1]] })
	}
	s := spec{Hostname: r.Metadata.Name, Address: r.address, ReadOnly: c.SecurityContext.ReadOnlyRootFilesystem, Command: instruction("ENTRYPOINT"),
		Env: []string{"KUBERNETES_SERVICE_HOST=" + gateway, "KUBERNETES_SERVICE_PORT=6443"}, Mounts: []mount{{From: l.hosts, To: "/etc/hosts"}}}
	if program, ok := l.images.Load(c.Image); ok {
		s.Program = program.(testcluster.Program)
	}
	for _, e := range c.Env {
		values[e.Name] = expand(e.Value) + fields[e.ValueFrom.FieldRef.FieldPath]
		s.Env = append(s.Env, e.Name+"="+values[e.Name])
	}
	for _, arg := range c.Args {
		s.Command = append(s.Command, expand(arg))
	}
	for _, m := range c.VolumeMounts {
		s.Mounts = append(s.Mounts, mount{volumes[m.Name], m.MountPath, m.ReadOnly})
	}
	return s
}

// port returns the address of a named port of the pod's first container.
func (r *runningPod) port(name string) string {
	for _, p := range r.Spec.Containers[0].Ports {
		if p.Name == name {
			return fmt.Sprint(r.address, ":", p.ContainerPort)
		}
	}
	return ""
}

func (r *runningPod) passes(path, port string) bool {
	answer, err := (&http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}).Get("http://" + r.port(port) + path)
	return err == nil && answer.Body.Close() == nil && answer.StatusCode == http.StatusOK
}

// runContainer returns when the container has ended by itself, or was stopped because its pod is deleted.
func (l *kubelet) runContainer(ctx context.Context, r *runningPod, c podContainer, volumes map[string]string) (err error) {
	s := l.specOf(r, c, volumes)
	if s.Root, err = os.MkdirTemp(l.dir, "root"); err != nil {
		return err
	}
	box, err := startContainer(s)
	if err != nil {
		return err
	}
	defer box.stop(syscall.SIGKILL)
	l.mu.Lock()
	r.main, l.started = box, append(l.started, box)
	l.mu.Unlock()
	for reported := false; !box.hasEnded() && wait.Sleep(r.deleted, pollGap); {
		if probe := c.ReadinessProbe.HTTPGet; probe.Path != "" && r.passes(probe.Path, probe.Port) != reported {
			if alive := c.LivenessProbe.HTTPGet; !reported && !r.passes(alive.Path, alive.Port) {
				continue
			}
			status := map[bool]string{true: "True", false: "False"}[!reported]
			if l.call("PATCH", inDefault+"pods/"+r.Metadata.Name+"/status", fmt.Sprintf(`{"status": {"phase": "Running", "conditions": [
				{"type": "Ready", "status": %q, "lastTransitionTime": %q}]}}`, status, time.Now().Format(time.RFC3339)), nil) == nil {
				reported = !reported
			}
		}
	}
	if hook := c.Lifecycle.PreStop.Exec.Command; !box.hasEnded() && hook != nil && !l.skipsHooks.Load() {
		if out, failed := box.exec(ctx, hook...); failed != nil {
			err = fmt.Errorf("the hook before the stop: %w: %s", failed, out)
		}
	}
	if ctx.Err() != nil {
		return nil
	}
	if code := box.stop(syscall.SIGTERM); code != 0 {
		return fmt.Errorf("container %s ended with %d:\n%s", c.Name, code, lastLines(box.logs(), 10))
	}
	return err
}
