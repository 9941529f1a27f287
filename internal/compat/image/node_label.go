package image

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"strings"

	"klamm/internal/base/httpclient"
)

// accountDir has the credentials of a pod for the API of Kubernetes.
const accountDir = "/var/run/secrets/kubernetes.io/serviceaccount"

// saveNodeLabel writes a label of a Kubernetes node into a file. The chart takes the rack from there, because a pod's
// variables can only have the pod's own labels.
func saveNodeLabel(ctx context.Context, node, label, file string) error {
	token, errToken := os.ReadFile(accountDir + "/token")
	authority, errAuthority := os.ReadFile(accountDir + "/ca.crt")
	if err := errors.Join(errToken, errAuthority); err != nil {
		return fmt.Errorf("read the pod's service account: %w", err)
	}
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(authority)
	server := net.JoinHostPort(os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT"))
	body, err := get(ctx, httpclient.Direct(&tls.Config{RootCAs: trusted}), "https://"+server+"/api/v1/nodes/"+url.PathEscape(node), strings.TrimSpace(string(token)))
	var found struct {
		Metadata struct{ Labels map[string]string }
	}
	if err == nil {
		err = json.Unmarshal(body, &found)
	}
	if err != nil {
		return fmt.Errorf("read node %s: %w", node, err)
	}
	value := found.Metadata.Labels[label]
	if value == "" {
		return fmt.Errorf("node %s has no label %s, so the broker would have no rack: label the node, or change rackLabel of the chart", node, label)
	}
	return os.WriteFile(file, []byte(value), 0o644)
}
