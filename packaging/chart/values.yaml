# docs/guide/kubernetes.md describes the chart.

# Required: the image that you have built with `make image` and pushed, such as registry.example.net/klamm:0.7.0.
image: ""
imagePullPolicy: IfNotPresent
imagePullSecrets: []

# The number of brokers. Change it with helm upgrade, which then moves the partitions.
replicas: 3
# The number of brokers that run an etcd member: 1, 3 or 5. It cannot change later, and replicas cannot be below it.
members: 3

# Settings of the brokers, such as log.retention.hours: 72. A change restarts one broker after the other.
config: {}

storage:
  size: 20Gi
  className: "" # empty for the default class

# The continuous backup of docs/guide/backup.md.
bucket:
  url: "" # such as s3://backups/prod?region=eu-central-1; empty for no backup
  intervalMs: 60000
  historyMs: 172800000
  secret: "" # with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY; running brokers follow a change
  instanceCredentials: false # true uses the role of the pod or the node instead; see serviceAccount
  keySecret: "" # with the file of bucket.key.file under the name "keys"; encrypts the backup
  withoutEncryption: false # true accepts a backup in clear, although clients must authenticate
  # A past time such as 2026-12-17T14:30:00Z: brokers with empty volumes restore the cluster as it was then. Remove it afterwards.
  restoreAt: ""
  restoreFrom: "" # a URL with versions-at, which restoreAt then reads in the place of url

# The account of the brokers' pods.
serviceAccount:
  create: true # false uses an existing one
  name: "" # empty for the name of the StatefulSet
  annotations: {} # such as eks.amazonaws.com/role-arn

# The limits for clients follow from the limit of the memory.
resources:
  requests: {cpu: 250m, memory: 1Gi}
  limits: {memory: 1Gi}

# Whether brokers must run on different nodes (required), should (preferred), or need not (none). Brokers on one
# node fail together. For a trial on a single node, use preferred.
antiAffinity: required
# The label of the nodes that is a broker's rack, such as topology.kubernetes.io/zone. The pods may then read nodes.
rackLabel: ""

# A secret with tls.crt, tls.key and ca.crt for etcd and for the connections between brokers. Empty: the chart makes one.
# Every certificate of its authority has all rights, so the authority must be for this cluster alone.
clusterSecret: ""

tls:
  secret: "" # with tls.crt and tls.key; turns on TLS for clients and for the console
  clientAuth: none # or requested, required; these need ca.crt in the secret

sasl:
  enabled: false # clients log in with SCRAM
  usersSecret: "" # its keys are users, and its values their passwords

authorization:
  enabled: false # everything needs an ACL
  superUsers: [] # such as User:admin

# A service and an address for each broker, for clients outside Kubernetes. {id} stands for the broker's id.
external:
  type: none # or NodePort, LoadBalancer
  host: "" # such as kafka-{id}.example.net; with NodePort, empty for the address of the broker's node
  port: 9094 # of a load balancer
  firstNodePort: 30040 # of broker 0; broker 1 has the next. Kubernetes gives ports up to 30085 to other services last
  annotations: {} # of the services
  withoutLogin: false # true accepts that everybody who reaches these addresses can do everything

console:
  enabled: true # false leaves only probes, metrics and the API at port 8080

schemaRegistry:
  enabled: false # at port 8081, with the TLS and the users of clients

# A NetworkPolicy for connections to the brokers. The lists have its peers, such as {podSelector: {matchLabels: {app: shop}}}.
networkPolicy:
  enabled: false
  clients: [] # who reaches port 9092 and the schema registry; empty for everybody
  web: [] # who reaches port 8080, such as Prometheus; empty for nobody

# A PodMonitor for the Prometheus Operator.
monitor:
  enabled: false
  interval: 30s
  labels: {}
  tokenSecret: "" # with web.metrics.token under the name "token". Empty: the chart makes one if clients must authenticate
  tlsConfig: {} # of the PodMonitor, with tls.secret. Empty: its ca.crt, and the name of a broker

scaling:
  balance: true # give new brokers their share of the partitions
  throttle: 50MB # bytes a second that each broker copies, or "off"

# How long a pod that should stop waits until the others can do without it.
stopWaitSeconds: 60
# An upgrade that would stop a broker while another is down is refused. The refusal names the number that overrides it once.
forceRevision: 0

clusterDomain: cluster.local
podAnnotations: {} # of the brokers and of the scaling job, like the labels
podLabels: {}
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
nodeSelector: {}
tolerations: []
priorityClassName: ""
env: []
extraVolumes: []
extraVolumeMounts: []
