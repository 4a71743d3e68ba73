apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "meridian.name" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "meridian.labels" . | nindent 4 }}
---
# What the operator makes for databases, in the namespaces where this role is bound.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "meridian.name" . }}
  labels: {{- include "meridian.labels" . | nindent 4 }}
rules:
  - apiGroups: [meridiandb.dev]
    resources: [databases]
    verbs: [get, list, watch, patch]
  - apiGroups: [meridiandb.dev]
    resources: [policymodules, backupschedules, backups, restores, databaseroles]
    verbs: [list, watch]
  - apiGroups: [meridiandb.dev]
    resources: [backuplocations, residencyreports]
    verbs: [get, list, watch]
  - apiGroups: [meridiandb.dev]
    resources: [databases/status, policymodules/status, backuplocations/status, backupschedules/status, backups/status, restores/status]
    verbs: [patch]
  - apiGroups: [meridiandb.dev]
    resources: [residencyreports/status, databaseroles/status]
    verbs: [patch]
  - apiGroups: [meridiandb.dev]
    resources: [databases/finalizers]
    verbs: [update]
  - apiGroups: [""]
    resources: [serviceaccounts]
    verbs: [get, list, watch, create, patch]
  - apiGroups: [""]
    resources: [services]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, create, patch, deletecollection]
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [""]
    resources: [pods]
    verbs: [list, watch, delete]
  - apiGroups: [""]
    resources: [pods/eviction]
    verbs: [create]
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [get, list, watch, patch, delete, deletecollection]
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [get, list, watch, create, patch, delete, deletecollection]
  - apiGroups: [apps]
    resources: [deployments]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [batch]
    resources: [jobs]
    verbs: [get, list, create, patch, delete]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [get, list, watch, create, patch]
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [get, list, watch, create, patch]
  - apiGroups: [monitoring.coreos.com]
    resources: [podmonitors]
    verbs: [get, create, patch]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
{{- range .Values.namespaces }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "meridian.name" $ }}-databases
  namespace: {{ . | quote }}
  labels: {{- include "meridian.labels" $ | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ include "meridian.name" $ }} }
subjects:
  - { kind: ServiceAccount, name: {{ include "meridian.name" $ }}, namespace: {{ $.Release.Namespace }} }
{{- else }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "meridian.name" . }}
  labels: {{- include "meridian.labels" . | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ include "meridian.name" . }} }
subjects:
  - { kind: ServiceAccount, name: {{ include "meridian.name" . }}, namespace: {{ .Release.Namespace }} }
{{- end }}
---
# The operator compares each pod's node with its region. Among several clusters, it also looks for nodes that are being drained.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "meridian.name" . }}-nodes
  labels: {{- include "meridian.labels" . | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "meridian.name" . }}-nodes
  labels: {{- include "meridian.labels" . | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ include "meridian.name" . }}-nodes }
subjects:
  - { kind: ServiceAccount, name: {{ include "meridian.name" . }}, namespace: {{ .Release.Namespace }} }
---
# One operator works at a time.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "meridian.name" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "meridian.labels" . | nindent 4 }}
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, create, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "meridian.name" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "meridian.labels" . | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ include "meridian.name" . }} }
subjects:
  - { kind: ServiceAccount, name: {{ include "meridian.name" . }}, namespace: {{ .Release.Namespace }} }
---
# For people: `kubectl create rolebinding ... --clusterrole=edit` includes Databases, their roles, PolicyModules, backups and reports.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "meridian.name" . }}-edit
  labels:
    {{- include "meridian.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [meridiandb.dev]
    resources: [databases, databases/scale, databaseroles, policymodules, backuplocations, backupschedules, backups, restores, residencyreports]
    verbs: [get, list, watch, create, update, patch, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "meridian.name" . }}-view
  labels:
    {{- include "meridian.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
  - apiGroups: [meridiandb.dev]
    resources: [databases, databaseroles, policymodules, backuplocations, backupschedules, backups, restores, residencyreports]
    verbs: [get, list, watch]
