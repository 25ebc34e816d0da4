# With these defaults, the chart installs the objects that `quorate webhook manifests` prints, except for the Namespace, and
# checks each upgrade.
# It needs Helm 3.17 or later.
# Values that hold the content of a file are easiest to set with `--set-file`.

# The image of quorate, by digest, such as ghcr.io/acme/quorate@sha256:… Required.
image: ""

# The content of the policy. Required, unless the cluster file has projects.
policy: ""
# The content of each file that the policy names, by its path: --set-file 'files.github\.pub=github.pub'
# With projects, each policy is here too: --set-file 'files.projects/shop/quorate\.toml=projects/shop/quorate.toml'
files: {}
# The content of the cluster file: modes, exemptions and projects. Required, and it must state `mode`.
cluster: ""
# With `enforce`, only warn about Deployments and other objects that create Pods. Their Pods are still refused.
refuseOnlyPods: false
# What the API server does while the webhook is down: Fail or Ignore. Default: Fail if the cluster file has `enforce`.
failurePolicy: ""
# A Job runs `quorate webhook check` before each upgrade and rollback. With `enforce`, or without a value, it stops a change
# that would refuse an image in use, lower a quorum, or end a withdrawal, a revocation or the mode `enforce`. With `warn`, only
# invalid files and certificates stop a change. With `skip`, no Job runs. Both also excuse a missing `mode`.
upgradeCheck: enforce

# Namespaces that are never checked, in addition to kube-system and the namespace of the release.
leaveOut: []
# Check only the namespaces with these labels. Anyone who can change the labels of a namespace can turn its checks off.
namespaceSelector:
  matchLabels: {}
  matchExpressions: []

# The content of `ca.crt` from `quorate webhook certificate`. If it is empty, cert-manager must provide the certificate.
authority: ""
certManager:
  # Let cert-manager create and renew the certificate of the webhook.
  enabled: false
  # An existing issuer, such as {kind: ClusterIssuer, name: acme}. Default: a new authority for the webhook.
  issuerRef: {}

# The content of a Sigstore trusted root, if the cluster does not use the public instance.
trustedRoot: ""
# Or the URL of a TUF repository with the trusted root, and the content of its first `root.json`.
tufUrl: ""
tufRoot: ""

# Further repositories with votes, as in `--votes-from`.
evidenceFrom: []
# The content of a file with certificate authorities of registries, as in `--ca-file`.
caFile: ""
# Hosts, as in `--plain-http`, `--tls` and `--token-realm`.
plainHttp: []
tls: []
tokenRealm: []
proxy:
  # The proxy for registries and Sigstore, such as http://proxy.acme.example:3128
  url: ""
  # Hosts, domains and networks that are reached without the proxy.
  noProxy: []

# A credential helper of Docker, with which the webhook and the jobs log in by the identity of their Pod.
credentialHelper:
  # Such as `ecr-login`, for the program `docker-credential-ecr-login`.
  name: ""
  # The hosts of the registries that it serves. A login in the Secret quorate-registry has precedence.
  registries: []
  # An image with `cp`, a numeric user, and a static build of the helper, by digest. Leave it empty if `image` has the helper.
  image: ""
  # The folder of the helper in this image.
  folder: /usr/local/bin
  # The file of this image with the certificate authorities that the helper trusts.
  certificates: /etc/ssl/certs/ca-certificates.crt
serviceAccount:
  # For the accounts quorate, quorate-audit, quorate-monitor and quorate-upgrade-check, such as `eks.amazonaws.com/role-arn`.
  annotations: {}

replicas: 2
# The port of the Pods. The control plane of a private GKE cluster only reaches 10250.
port: 8443
# The port of the Pods for probes and metrics.
statusPort: 8080
# Run the webhook in the network of its nodes, if the control plane cannot reach Pods, as on EKS with Calico. Each replica
# needs a node of its own with both ports free. The namespace needs the Pod Security level `privileged`.
hostNetwork: false
# Replicas also copy votes directly from each other. This only helps while the Kubernetes API refuses the kept votes.
twins: false

# These values apply to the webhook and to the jobs.
resources:
  requests:
    cpu: 50m
    memory: 64Mi
  limits:
    memory: 512Mi
nodeSelector:
  kubernetes.io/os: linux
affinity: {}
tolerations: []
podAnnotations: {}
podLabels: {}
# Further environment variables, as in a container.
env: []

# A CronJob that runs `quorate audit`, and fails if a running image is not approved. The webhook writes Events without it.
audit:
  enabled: false
  schedule: "*/10 * * * *"
  # The namespaces to check. Set them with `namespaceSelector`. Default: all that are not left out.
  namespaces: []

# A CronJob that runs `quorate monitor`. It does not work with projects.
monitor:
  enabled: false
  schedule: "*/10 * * * *"
  # The repositories of the rules with `/*`, as in `--repository`. Such a rule needs them.
  repositories: []
  # The storage class of its state. Default: the default class of the cluster.
  storageClassName: ""

# Objects for the Prometheus Operator. `labels` must match the selectors of your Prometheus.
serviceMonitor:
  enabled: false
  labels: {}
alerts:
  enabled: false
  labels: {}
