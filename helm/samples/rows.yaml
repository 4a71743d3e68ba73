# Where rows live: people's rows stay in the region where they were inserted, and nothing of them leaves it; books are read everywhere.
# Applications of a region connect to its own routers, with the Secret shop-app.eu-west and so on.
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
  regions:
    - { name: eu-west, cells: 3, zones: [eu-west-a, eu-west-b, eu-west-c] }
    - { name: us-east, cells: 3, zones: [us-east-a, us-east-b, us-east-c] }
    - { name: ap-south, cells: 3, zones: [ap-south-a, ap-south-b, ap-south-c] }
  routers: { replicas: 6 }
  databases:
    - name: app
      owner: app
      postgresVersion: 18
      primaryRegion: eu-west
      survive: Zone
      placement: Restricted
      tables:
        - { name: people, locality: RegionalByRow }
        - { name: books, locality: Global }
  schema:
    - configMapName: shop-schema
