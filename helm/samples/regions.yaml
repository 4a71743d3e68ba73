# Nine cells: three regions of three zones, by the nodes' labels topology.kubernetes.io/region and zone. Every range has a copy in
# each region, so that a whole region can fail.
apiVersion: v1
kind: ConfigMap
metadata:
  name: shop-schema
data:
  001-books.sql: |
    create table books (id int primary key, title text not null, price numeric(8, 2) not null);
    insert into books values (1, 'The Left Hand of Darkness', 12.50), (2, 'Solaris', 10.00);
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
  routers: { replicas: 3 }
  databases:
    - { name: app, owner: app, postgresVersion: 18 }
  schema:
    - configMapName: shop-schema
