image:
  # Required: where you have pushed the image.
  repository: ""
  # Default: the chart's appVersion. In a checkout: the image that deploy/image has built last.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []
# amd64 or arm64: run only on hosts with the image's architecture. Empty: on any host.
architecture: ""

# true: let OpenShift assign the user and group ids, and grant `endpointslices/restricted`.
# auto detects OpenShift, which `helm template` cannot do.
openshift: auto
# On OpenShift, run as 65532 anyway, for volumes whose files this id owns.
keepUserId: false

# The DNS names at which products reach the Service, the preferred one first. Its name inside Kubernetes is added.
# They apply only at the first start.
names: []
clusterDomain: cluster.local

# A Secret with the keys `join` (at least 16 characters) and `password` (the initial password of `admin`).
# Default: a random one. With `helm template` or Argo CD, bring your own: they would make a new one each time.
existingSecret: ""

service:
  type: ClusterIP
  # For LoadBalancer and NodePort. Local preserves the client's address for rate limits and the audit log, but a failover
  # waits for the load balancer's health check. Cluster does not wait, and hides the address.
  externalTrafficPolicy: Local
  annotations: {}

# For each node. Kubernetes allows no later change here.
storage:
  size: 10Gi
  className: ""

# Set no limit for the CPU: a throttled node loses its lease.
resources:
  requests:
    cpu: 250m
    memory: 512Mi

# No two nodes share a value of this label. Empty: they may share a host, for a trial.
spreadBy: kubernetes.io/hostname
nodeSelector: {}
tolerations: []
podAnnotations: {}
# More variables, such as LICRAFT_NODE_METRICS_LISTEN: "[::]:9440".
env: {}

podSecurityContext:
  runAsNonRoot: true
  # On OpenShift, each id that is 65532 is omitted, unless keepUserId is set.
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  # Otherwise each start would open the node's keys to the group.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
  # For ports 80 and 443 without a capability. Kubernetes considers this sysctl safe.
  sysctls:
    - name: net.ipv4.ip_unprivileged_port_start
      value: "0"
