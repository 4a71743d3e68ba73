# A table with a shard key, in a Database where data moves only after an approval. Once the table has rows, change `columns`, read
# status.plans, and put the hash into approvedPlans. docs/operations/kubernetes.md explains the rest.
apiVersion: meridiandb.dev/v1alpha1
kind: PolicyModule
metadata:
  name: spread
spec:
  databaseRef: shop
  builtin: hash
  kind: ShardKey
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: shop-schema
data:
  001-tables.sql: |
    create table orders (tenant int, id bigint, total numeric(10, 2), primary key (tenant, id));
---
apiVersion: meridiandb.dev/v1alpha1
kind: Database
metadata:
  name: shop
spec:
  regions:
    - { name: local, cells: 3, nodeSelector: { kubernetes.io/os: linux } }
  approval: Manual
  approvedPlans: []
  databases:
    - name: app
      owner: app
      postgresVersion: 18
      tables:
        - name: orders
          shardBy: { module: spread, columns: [tenant], reversibleFor: 1h }
  schema:
    - configMapName: shop-schema
