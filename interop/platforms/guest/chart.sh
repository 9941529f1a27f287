#!/usr/bin/env bash
# The Helm chart on the node of start-kubernetes.sh.
# shellcheck source=checks.sh
. "$(dirname "$0")/checks.sh"
cd /inputs/source || exit
in_pod() { kubectl exec -i "klamm-$1" -c klamm -- klamm "${@:2}"; }
upgrade() { helm upgrade klamm packaging/chart --reuse-values --wait --wait-for-jobs --timeout 10m "$@"; }
records() { in_pod 0 consume orders --from-beginning | sort -n; }
check_records() {
	in_pod 0 cluster health --wait
	prints "$(seq 100)" records
}

step "helm install, under the restricted standard for pods"
kubectl label namespace default pod-security.kubernetes.io/enforce=restricted
# Four brokers and a job must fit on the guest's one core.
helm install klamm packaging/chart --set image=klamm,antiAffinity=preferred,resources.requests.cpu=100m --wait --timeout 10m
kubectl get pods
in_pod 0 topic create orders -p 4
seq 100 | kubectl exec -i klamm-0 -- env -i /klamm produce orders -b klamm:9092 # a client of the service
check_records

step "a new value restarts the brokers, which read their rack from the node"
upgrade --set rackLabel=topology.kubernetes.io/zone
prints '*north*north*north*' in_pod 0 broker list
check_records

step "a broker returns from a lost volume"
kubectl delete pvc data-klamm-1 --wait=false
kubectl delete pod klamm-1
kubectl wait --for create pod/klamm-1 --timeout 5m
kubectl wait --for condition=Ready pod/klamm-1 --timeout 5m
check_records

step "a fourth broker gets replicas, and gives them back"
replicas() { kubectl exec klamm-0 -c klamm -- kafka-topics --bootstrap-server klamm:9092 --describe --topic orders; }
upgrade --set replicas=4
prints '*Replicas: *([0-9],)3*' replicas
upgrade --set replicas=3
kubectl wait --for delete pod/klamm-3 --timeout 5m
check_records

step "no container has crashed or failed its liveness probe"
prints '0 0 0' kubectl get pod klamm-{0,1,2} -o 'jsonpath={..containerStatuses[*].restartCount}'

step "helm uninstall keeps the volumes"
helm uninstall klamm --wait
kubectl wait --for delete pod/klamm-{0,1,2} --timeout 5m
prints 'Bound Bound Bound Bound' kubectl get pvc -o 'jsonpath={..phase}'
