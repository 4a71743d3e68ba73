# The container image of the operator, and of databases that name none.
image:
  repository: meridiandb/meridian
  # Without it, the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
# Secrets for pulling it: [{ name: ... }]
imagePullSecrets: []

# The namespaces whose Databases the operator looks after; they must exist. It gets no rights in others, but may list nodes.
# Empty: all namespaces.
namespaces: []

# This Kubernetes cluster's name in `spec.clusters` of Databases that span several.
clusterName: ""

# Operators: one works, the others take over within seconds.
replicas: 1
resources:
  requests: { cpu: 50m, memory: 64Mi }
  limits: { memory: 256Mi }

crds:
  # The definition of Databases. It stays when the chart is removed, and so do all databases.
  install: true

# Lets the Prometheus operator find the operator's metrics.
podMonitor:
  enabled: false

# A PrometheusRule with the alerts of docs/operations/monitoring.md, for the Prometheus operator. It covers the databases of all namespaces that
# Prometheus lets it see.
alerts:
  enabled: false
  # Those by which your Prometheus selects its rules.
  labels: {}
  # The greatest age of the last restorable moment, for schedules with a continuous log. Raise it with their logEvery.
  backupLagSeconds: 60
  # How long a purge may run. It first waits four hours for old versions to expire.
  purgeSeconds: 86400

# A ConfigMap with a dashboard, for a Grafana that loads dashboards from ConfigMaps.
dashboard:
  enabled: false
  # Those by which your Grafana selects them, and files them into a folder.
  labels: { grafana_dashboard: "1" }
  annotations: {}

# Traces of the operator's reconciliations. Those of a database are turned on by its `spec.traces`.
traces:
  # A collector's OTLP port for gRPC, such as http://collector.monitoring:4317. Empty: none are sent.
  endpoint: ""
  # The share of reconciliations that are traced, from 0 to 1.
  sample: 1

nodeSelector: {}
tolerations: []
affinity: {}
podAnnotations: {}
