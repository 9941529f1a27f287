//go:build interop

package containers

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"klamm/internal/testkit/testcluster"
)

const (
	chart     = "../../packaging/chart"
	apiServer = "https://" + gateway + ":6443"
	inDefault = "/api/v1/namespaces/default/"
)

// kubernetes is a real API server in the network of the tests. Tests that start one cannot run in parallel.
type kubernetes struct {
	chart  string // the folder for helm; "" for that of this tree
	t      *testing.T
	dir    string
	client *http.Client
}

func program(t *testing.T, name string) string {
	t.Helper()
	dir := os.Getenv("INTEROP_KUBERNETES")
	if dir == "" {
		t.Fatal("INTEROP_KUBERNETES is not set: run make interop, or evaluate the output of interop/setup.sh")
	}
	return filepath.Join(dir, name)
}

func startKubernetes(t *testing.T) *kubernetes {
	k := &kubernetes{t: t, dir: t.TempDir()}
	k.client = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}} // the server makes its certificate
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	must(t, err)
	signer := k.write("accounts.key", string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})))
	k.write("kubeconfig", `{"apiVersion": "v1", "kind": "Config", "current-context": "a", "users": [{"name": "a", "user": {"token": "admin"}}],
		"clusters": [{"name": "a", "cluster": {"server": "`+apiServer+`", "certificate-authority": "apiserver.crt"}}],
		"contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}]}`)
	k.start("etcd", "--data-dir", filepath.Join(k.dir, "etcd"), "--listen-client-urls", "http://127.0.0.1:2379", "--advertise-client-urls", "http://127.0.0.1:2379")
	k.start("kube-apiserver", "--etcd-servers", "http://127.0.0.1:2379", "--cert-dir", k.dir, "--bind-address", gateway, "--advertise-address", gateway,
		"--endpoint-reconciler-type", "none", "--service-cluster-ip-range", "198.19.0.0/24", "--authorization-mode", "RBAC",
		"--token-auth-file", k.write("tokens", "admin,admin,admin,system:masters\n"),
		"--service-account-issuer", "test", "--service-account-key-file", signer, "--service-account-signing-key-file", signer)
	testcluster.AwaitNil(t, "the API server is ready", func() error { return k.call("GET", "/readyz", nil, nil) })
	// The strictest standard for pods, so that the server warns about a chart that does not meet it.
	testcluster.AwaitNil(t, "the namespace exists", func() error {
		return k.call("PATCH", strings.TrimSuffix(inDefault, "/"), `{"metadata": {"labels": {
			"pod-security.kubernetes.io/enforce": "restricted", "pod-security.kubernetes.io/warn": "restricted"}}}`, nil)
	})
	return k
}

func (k *kubernetes) startControllers() {
	k.start("kube-controller-manager", "--kubeconfig", filepath.Join(k.dir, "kubeconfig"), "--leader-elect=false", "--secure-port", "0",
		"--root-ca-file", filepath.Join(k.dir, "apiserver.crt"),
		"--controllers", "statefulset,disruption,job,garbagecollector,serviceaccount,pvc-protection,root-ca-cert-publisher")
}

func (k *kubernetes) write(name, text string) string {
	path := filepath.Join(k.dir, name)
	must(k.t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func (k *kubernetes) start(name string, args ...string) {
	testcluster.NewNode(k.t, name).Exec(append([]string{"env", "-i", program(k.t, name)}, args...)...)
}

// statusError is an answer of the API server that is not a success.
type statusError struct {
	code int
	body string
}

func (e *statusError) Error() string { return fmt.Sprint(e.code, " ", e.body) }

func hasStatus(err error, code int) bool {
	e, ok := errors.AsType[*statusError](err)
	return ok && e.code == code
}

// call sends a request. The body is nil, JSON in a string, or a value.
func (k *kubernetes) call(method, path string, body, result any) error {
	text, isText := body.(string)
	if !isText && body != nil {
		data, err := json.Marshal(body)
		if err != nil {
			return err
		}
		text = string(data)
	}
	req, err := http.NewRequest(method, apiServer+path, strings.NewReader(text))
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer admin")
	if req.Header.Set("Content-Type", "application/json"); method == "PATCH" {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	answer, err := k.client.Do(req)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	data, err := io.ReadAll(answer.Body)
	switch {
	case err != nil:
		return err
	case answer.StatusCode >= 300:
		return &statusError{answer.StatusCode, string(data)}
	case result != nil:
		return json.Unmarshal(data, result)
	}
	return nil
}

// helm runs helm with the chart, an image and some values in YAML.
func (k *kubernetes) helm(values string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(k.t.Context(), 2*patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, program(k.t, "helm"), append(args, cmp.Or(k.chart, chart), "--values", "-")...)
	cmd.Env = []string{"HOME=" + k.dir, "KUBECONFIG=" + filepath.Join(k.dir, "kubeconfig")}
	if cmd.Stdin = strings.NewReader(values); !strings.Contains(values, "image:") {
		cmd.Args = append(cmd.Args, "--set", "image=registry.example.net/klamm")
	}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (k *kubernetes) mustHelm(values string, args ...string) string {
	k.t.Helper()
	out, err := k.helm(values, args...)
	if err != nil || strings.Contains(strings.ToLower(out), "warning") {
		k.t.Fatalf("helm %s: %v\n%s", args, err, out)
	}
	return out
}
