# Rows live where their country says, by a ready-made policy. A country that no region is named for is refused; regions.yaml and rows.yaml
# explain the rest.
apiVersion: meridiandb.dev/v1alpha1
kind: PolicyModule
metadata:
  name: by-country
spec:
  databaseRef: shop
  database: app
  builtin: by-country
  kind: Residency
  settings:
    eu-west: DE FR IT
    us-east: US CA
    stay: name # no query carries it out of the region where the row lives
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: shop-schema
data:
  001-tables.sql: |
    create table people (id uuid primary key default gen_random_uuid(), country text not null, name text not null);
---
apiVersion: meridiandb.dev/v1alpha1
kind: Database
metadata:
  name: shop
spec:
  regions:
    - { name: eu-west, cells: 3 }
    - { name: us-east, cells: 3 }
  databases:
    - name: app
      owner: app
      postgresVersion: 18
      primaryRegion: eu-west
      placement: Restricted
      tables:
        - { name: people, locality: RegionalByRow, residency: { module: by_country, columns: [country] } }
  schema:
    - configMapName: shop-schema
