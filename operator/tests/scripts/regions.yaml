# Zones, a region that shrinks (its StatefulSet keeps 4 until the rows have moved), and everything else that can be said.
apiVersion: meridiandb.dev/v1alpha1
kind: Database
metadata: { name: shop, namespace: default, uid: 1-2-3 }
spec:
  image: registry.example/meridian:2
  imagePullSecrets: [{ name: pull }]
  regions:
    - name: eu-west
      cells: 5
      zones: [eu-west-a, eu-west-b]
      storage: { size: 100Gi, storageClassName: fast }
      resources: { requests: { cpu: "2", memory: 8Gi }, limits: { memory: 8Gi } }
    - { name: us-east, cells: 3, witness: true }
  routers: { replicas: 4, serviceType: LoadBalancer, resources: { limits: { memory: 1Gi } } }
