# Log-ins without passwords for the pods of the ServiceAccount `web`, and passwords only from one network.
apiVersion: meridiandb.dev/v1alpha1
kind: Database
metadata:
  name: shop
spec:
  databases:
    - { name: app, owner: app, postgresVersion: 18 }
  regions:
    - { name: local, cells: 3, nodeSelector: { kubernetes.io/os: linux } }
  access:
    rules: |
      # DatabaseRoles
      # List every role that has a password. The second line is for kubectl port-forward.
      hostssl app app,reporter 10.0.0.0/8   scram-sha-256
      hostssl app app          127.0.0.1/32 scram-sha-256
---
# A group: it has no log-in of its own.
apiVersion: meridiandb.dev/v1alpha1
kind: DatabaseRole
metadata:
  name: readers
spec:
  databaseRef: shop
  grants:
    - { database: app, allTables: true, privileges: [SELECT] }
---
apiVersion: meridiandb.dev/v1alpha1
kind: DatabaseRole
metadata:
  name: web
spec:
  databaseRef: shop
  serviceAccounts: [{ name: web }]
  inRoles: [readers]
  settings: { statement_timeout: 30s }
  grants:
    - { database: app, allTables: true, privileges: [INSERT, UPDATE] }
---
# Its generated password is in the Secret shop-role.reporter.
apiVersion: meridiandb.dev/v1alpha1
kind: DatabaseRole
metadata:
  name: reporter
spec:
  databaseRef: shop
  password: {}
  connectionLimit: 5
  inRoles: [readers]
