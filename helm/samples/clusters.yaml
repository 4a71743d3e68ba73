# One database over three Kubernetes clusters, as for production. Apply it in each of them, in a namespace of the same name, after
# the Secrets that it names: docs/operations/multi-cluster.md has the steps.
apiVersion: v1
kind: ConfigMap
metadata:
  name: shop-schema
data:
  001-tables.sql: |
    create table people (id uuid primary key default gen_random_uuid(), name text not null);
    create table books (id int primary key, title text not null);
---
apiVersion: meridiandb.dev/v1alpha1
kind: Database
metadata:
  name: shop
spec:
  revision: 1 # raise it with each change
  clusters:
    - { name: eu, domain: eu.internal, cidrs: [10.1.0.0/16], founder: true }
    - { name: us, domain: us.internal, cidrs: [10.2.0.0/16] }
    - { name: ap, domain: ap.internal, cidrs: [10.3.0.0/16] }
  regions:
    - name: eu-west
      cluster: eu
      cells: 3
      zones: [eu-west-a, eu-west-b, eu-west-c]
      storage: { size: 200Gi }
      resources: { requests: { cpu: "4", memory: 16Gi }, limits: { memory: 16Gi } }
    - name: us-east
      cluster: us
      cells: 3
      zones: [us-east-a, us-east-b, us-east-c]
      storage: { size: 200Gi }
      resources: { requests: { cpu: "4", memory: 16Gi }, limits: { memory: 16Gi } }
    - name: ap-south
      cluster: ap
      cells: 3
      zones: [ap-south-a, ap-south-b, ap-south-c]
      storage: { size: 200Gi }
      resources: { requests: { cpu: "4", memory: 16Gi }, limits: { memory: 16Gi } }
  routers: # without replicas, which are the autoscaler's
    resources: { requests: { cpu: "2", memory: 4Gi }, limits: { memory: 4Gi } }
    lingerSeconds: 1900 # for pools that replace a connection after 30 minutes
    requireTls: true
    requireSuperuserCertificate: true
  tls: { readyMade: true }
  operatorSecretName: shop-operator-password
  databases:
    - name: app
      owner: app
      postgresVersion: 18
      secretName: shop-app-password
      primaryRegion: eu-west
      survive: Zone
      placement: Restricted
      tables:
        - { name: people, locality: RegionalByRow }
        - { name: books, locality: Global }
  schema:
    - configMapName: shop-schema
---
# Each cluster scales its own routers.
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
