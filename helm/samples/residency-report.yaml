# Evidence of where the rows of rows.yaml are: a signed report each day, of which the last ninety stay in ConfigMaps.
# `kubectl get residencyreports` shows the verdict, and the Database gets the condition ResidencyHolds.
apiVersion: meridiandb.dev/v1alpha1
kind: ResidencyReport
metadata:
  name: daily
spec:
  databaseRef: shop
  database: app
  every: 24h
  keep: 90
