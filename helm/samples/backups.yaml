# Backups for the Database of rows.yaml: each region writes to a bucket of its own, with its own credentials and key. For each region:
#   openssl rand -hex 32 >key            # keep a copy outside of the cluster
#   kubectl create secret generic backup-eu-west --from-file=key --from-file=credentials
apiVersion: meridiandb.dev/v1alpha1
kind: BackupLocation
metadata:
  name: main
spec:
  databaseRef: shop
  sites:
    - region: eu-west
      url: s3://shop-eu-west/backups
      bucketRegion: eu-west-1
      credentials: { name: backup-eu-west, key: credentials }
      encryptionKey: { name: backup-eu-west, key: key }
    - region: us-east
      url: s3://shop-us-east/backups
      bucketRegion: us-east-1
      credentials: { name: backup-us-east, key: credentials }
      encryptionKey: { name: backup-us-east, key: key }
    - region: ap-south
      url: s3://shop-ap-south/backups
      bucketRegion: ap-south-1
      credentials: { name: backup-ap-south, key: credentials }
      encryptionKey: { name: backup-ap-south, key: key }
---
# Any second of the last two weeks can be restored, and each Sunday a restore proves it.
apiVersion: meridiandb.dev/v1alpha1
kind: BackupSchedule
metadata:
  name: nightly
spec:
  databaseRef: shop
  database: app
  location: main
  full: 0 2 * * *
  retention: 14d
  verify: 0 5 * * 0
