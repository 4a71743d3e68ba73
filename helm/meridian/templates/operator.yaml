apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "meridian.name" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "meridian.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  selector:
    matchLabels: {{- include "meridian.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "meridian.selector" . | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ include "meridian.name" . }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: { type: RuntimeDefault }
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: operator
          image: {{ include "meridian.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [operator{{ include "meridian.watch" . }}]
          env:
            - { name: MERIDIAN_IMAGE, value: {{ include "meridian.image" . | quote }} }
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: POD_NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            {{- with .Values.clusterName }}
            - { name: MERIDIAN_CLUSTER_NAME, value: {{ quote . }} }
            {{- end }}
            {{- with (.Values.traces).endpoint }}
            - { name: OTEL_EXPORTER_OTLP_ENDPOINT, value: {{ quote . }} }
            - { name: OTEL_TRACES_SAMPLER_ARG, value: {{ quote $.Values.traces.sample }} }
            {{- end }}
          ports: [{ name: http, containerPort: 8080 }]
          livenessProbe: { httpGet: { path: /healthz, port: http }, periodSeconds: 10 }
          readinessProbe: { httpGet: { path: /readyz, port: http }, periodSeconds: 3 }
          terminationMessagePolicy: FallbackToLogsOnError
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
{{- if .Values.podMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "meridian.name" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "meridian.labels" . | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "meridian.selector" . | nindent 6 }}
  # The label `namespace` of a Database's metrics is that of the Database, by which alerts are routed.
  podMetricsEndpoints:
    - port: http
      path: /metrics
      honorLabels: true
      # Queries written for 0.9 find it in `exported_namespace`.
      metricRelabelings:
        - { sourceLabels: [__name__, namespace], regex: "meridian_database_condition;(.+)", targetLabel: exported_namespace }
{{- end }}
