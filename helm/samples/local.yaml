# Three cells on any nodes: for one cluster in one place, such as kind or minikube. A region of any other name needs
# nodes with its label topology.kubernetes.io/region.
apiVersion: meridiandb.dev/v1alpha1
kind: Database
metadata:
  name: shop
spec:
  databases:
    - { name: app, owner: app, postgresVersion: 18 }
  regions:
    - name: local
      cells: 3
      nodeSelector: { kubernetes.io/os: linux }
      storage: { size: 10Gi }
