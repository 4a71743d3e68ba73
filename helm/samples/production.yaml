# One region of three zones in one cluster, as for production: whole cores, bounded memory, TLS, and routers that follow their load.
# Add backups.yaml. clusters.yaml is the same over several clusters.
apiVersion: meridiandb.dev/v1alpha1
kind: Database
metadata:
  name: shop
spec:
  databases:
    - { name: app, owner: app, postgresVersion: 18 }
  regions:
    - name: eu-west
      cells: 3
      zones: [eu-west-a, eu-west-b, eu-west-c]
      storage: { size: 200Gi }
      resources: { requests: { cpu: "4", memory: 16Gi }, limits: { memory: 16Gi } }
  routers: # without replicas, which are the autoscaler's
    resources: { requests: { cpu: "2", memory: 4Gi }, limits: { memory: 4Gi } }
    lingerSeconds: 1900 # for pools that replace a connection after 30 minutes
    requireTls: true
    requireSuperuserCertificate: true
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: shop-routers
spec:
  scaleTargetRef: { apiVersion: meridiandb.dev/v1alpha1, kind: Database, name: shop }
  minReplicas: 2
  maxReplicas: 12
  metrics:
    - type: Resource
      resource: { name: cpu, target: { type: Utilization, averageUtilization: 60 } }
