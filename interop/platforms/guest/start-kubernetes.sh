#!/usr/bin/env bash
# Starts Kubernetes with one node, and gives it the image that docker.sh has built.
# shellcheck source=checks.sh
. "$(dirname "$0")/checks.sh"
ln -sf /inputs/kubernetes/* /usr/local/bin
mkdir -p /etc/kubernetes /etc/cni/net.d /root/.kube
cd /etc/kubernetes || exit
node=10.1.0.1
daemon() { systemd-run --quiet --unit "cluster-$1" "$@"; }

step "the images go from Docker to containerd"
printf 'FROM debian:12-slim\nENTRYPOINT ["sleep", "infinity"]\n' | docker build --quiet --tag pause -
docker save klamm pause | ctr --namespace k8s.io images import -
systemctl stop docker.socket docker
iptables --policy FORWARD ACCEPT
cat >/etc/containerd/config.toml <<'END'
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "docker.io/library/pause:latest"
cni.bin_dir = "/usr/lib/cni"
END
cat >/etc/cni/net.d/pods.conflist <<'END'
{"cniVersion": "1.0.0", "name": "pods", "plugins": [{
  "type": "bridge", "isDefaultGateway": true, "hairpinMode": true, "ipam": {"type": "host-local", "subnet": "10.2.0.0/24"}
}]}
END
systemctl restart containerd
modprobe br_netfilter
ip link add node up type bridge
ip address add $node/24 dev node

step "the control plane and the node"
# One certificate serves as the authority, for the API server, and for all its clients.
openssl req -quiet -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -keyout key -out cert \
	-subj /O=system:masters/CN=admin -addext subjectAltName=IP:$node,IP:10.3.0.1
cat >/root/.kube/config <<END
{apiVersion: v1, kind: Config, current-context: guest,
 contexts: [{name: guest, context: {cluster: guest, user: admin}}],
 clusters: [{name: guest, cluster: {server: "https://$node:6443", certificate-authority: $PWD/cert}}],
 users: [{name: admin, user: {client-certificate: $PWD/cert, client-key: $PWD/key}}]}
END
cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {x509: {clientCAFile: $PWD/cert}}
tlsCertFile: $PWD/cert
tlsPrivateKeyFile: $PWD/key
clusterDNS: [$node]
clusterDomain: cluster.local
END
daemon etcd --data-dir /var/lib/cluster-etcd
daemon kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address $node --authorization-mode RBAC \
	--service-cluster-ip-range 10.3.0.0/24 --service-account-issuer guest \
	--{tls-cert-file,client-ca-file,kubelet-client-certificate,service-account-key-file}="$PWD/cert" \
	--{tls-private-key-file,kubelet-client-key,service-account-signing-key-file}="$PWD/key"
await curl -f --cacert cert https://$node:6443/readyz
login=--kubeconfig=/root/.kube/config
daemon kube-controller-manager $login --leader-elect=false --secure-port 0 --root-ca-file "$PWD/cert"
daemon kube-scheduler $login --leader-elect=false --secure-port 0
daemon kubelet $login --config "$PWD/kubelet.yaml" --node-ip $node --node-labels topology.kubernetes.io/zone=north
daemon kube-proxy $login --cluster-cidr 10.2.0.0/24
systemd-run --quiet --unit cluster-names bash /inputs/guest/name-server.sh $node
kubectl wait --for create node/guest --timeout 5m
kubectl wait --for condition=Ready node/guest --timeout 5m

for n in 1 2 3 4 5; do
	mkdir -p /srv/volume$n
	cat <<-END
		---
		{apiVersion: v1, kind: PersistentVolume, metadata: {name: volume$n}, spec: {
		  capacity: {storage: 20Gi}, accessModes: [ReadWriteOnce], local: {path: /srv/volume$n}, nodeAffinity: {required: {
		    nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}}}
	END
done | kubectl create --validate=false -f -
