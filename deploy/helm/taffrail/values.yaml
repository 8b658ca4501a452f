# The manual of this chart is docs/operate/kubernetes.md. A key that is not listed here is refused.

image:
  # Required. Build deploy/Dockerfile, and push the image to your registry.
  repository: ""
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # The names of Secrets with logins for the registry.
  pullSecrets: []

# The number of brokers: 3 or more, or 1 for a trial. A broker's id is the number of its pod.
replicas: 3
# The brokers that `taffrail cluster decommission` has removed. replicas can be lowered only if
# the brokers whose pods it deletes are listed here.
decommissioned: []

# Kubernetes does not allow these two values to change after the installation.
storage:
  size: 20Gi
  # The default is the cluster's default class.
  className: ""

# Node settings (docs/reference/settings.md), such as `topics.partitions: 6`. A change restarts the pods.
settings: {}
# Further arguments of `taffrail serve`.
extraArgs: []
# Secrets with files that settings name. Each is mounted at /etc/taffrail/extra/NAME.
extraSecrets: []

# Topics, users, rules and the like (docs/operate/apply.md). A Job applies them after each
# installation and upgrade.
apply:
  # The file's text, as from `--set-file apply.file=FILE`, or its sections as values.
  file: null
  # The texts of files beside it, such as schemas, by their names.
  files: {}
  # Secrets with the passwords. Each key becomes both a variable and a file beside the file.
  secrets: []

security:
  # TLS, logins and access rules for clients. Links between brokers are always encrypted.
  enabled: true
  # A Secret with tls.crt, tls.key and optionally ca.crt. By default the chart makes an authority
  # and a certificate.
  tlsSecret: ""
  # Further host names for the certificate that the chart makes.
  certificateNames: []
  # Whether users may create delegation tokens. By default they may if the Secret has `token.key`,
  # which a new release's lacks. `helm template` assumes that an existingSecret has that key.
  delegationTokens: null

# A Secret with the key `secret`; with security also `users` and `admin.properties`.
# By default the chart generates them.
existingSecret: ""

# The console, the schema registry and records over HTTP, on port 8081 of every pod.
gateway:
  enabled: false
  # Host names by which clients reach the gateway, besides those of its Service.
  hosts: []
  consoleReadOnly: false
  # Single sign-on for the console. The brokers verify the tokens, so also put oauth.keys and
  # oauth.audiences into settings.
  sso:
    issuer: ""
    clientId: ""
    # A Secret with the key `client-secret`. A public client needs none.
    secretName: ""
  # The gateway has a container of its own, so it cannot take the broker's memory.
  resources:
    requests:
      cpu: 100m
      memory: 256Mi
    limits:
      memory: 1Gi

# The S3 bucket for backups and tiered topics. url, endpoint and region are required together.
tier:
  url: ""
  endpoint: ""
  region: ""
  pathStyle: false
  # A Secret whose key `credentials` sets aws_access_key_id and aws_secret_access_key. For another
  # source of credentials, put tier.credentials and its settings into settings.
  secretName: ""

# The existing ServiceAccount of the brokers' pods, for example one that is bound to a cloud's role.
serviceAccountName: ""

# A load balancer for each broker, for clients outside Kubernetes. It needs security.
external:
  enabled: false
  # The broker in the pod NAME-0 advertises NAME-0.DOMAIN:9094.
  domain: ""
  # Annotations of the Services, for example to ask for internal load balancers.
  annotations: {}
  # The address ranges that may connect to the load balancers. By default all may.
  sourceRanges: []

# The pod label that holds a broker's rack, such as topology.kubernetes.io/zone.
rackLabel: ""
# With `required`, no two brokers run on one machine. `preferred` allows it, for a trial.
antiAffinity: required
# With OnDelete, a pod gets a new image or configuration only when you delete it.
updateStrategy: RollingUpdate
# A budget that lets Kubernetes evict only one broker at a time.
disruptionBudget: true

# Those of the broker's container.
resources:
  requests:
    cpu: "1"
    memory: 2Gi
  limits:
    memory: 2Gi

clusterDomain: cluster.local
podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""
