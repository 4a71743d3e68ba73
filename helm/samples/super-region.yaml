# European rows stay in three European regions, and survive the loss of one. American rows stay in virginia.
apiVersion: meridiandb.dev/v1alpha1
kind: Database
metadata:
  name: shop
spec:
  regions:
    - { name: frankfurt, cells: 3 }
    - { name: paris, cells: 3 }
    - { name: dublin, cells: 3 }
    - { name: virginia, cells: 3 }
  routers: { replicas: 8 }
  databases:
    - name: app
      owner: app
      postgresVersion: 18
      primaryRegion: frankfurt
      placement: Restricted
      superRegions:
        - { name: eu, regions: [frankfurt, paris, dublin], survive: Region }
---
# Every member serves the European site, so its bucket must survive the loss of a region too. backups.yaml explains the Secrets.
apiVersion: meridiandb.dev/v1alpha1
kind: BackupLocation
metadata:
  name: main
spec:
  databaseRef: shop
  sites:
    - superRegion: { name: eu, regions: [frankfurt, paris, dublin] }
      url: gs://shop-eu/backups
      credentials: { name: backup-eu, key: credentials }
      encryptionKey: { name: backup-eu, key: key }
    - region: virginia
      url: gs://shop-virginia/backups
      credentials: { name: backup-virginia, key: credentials }
      encryptionKey: { name: backup-virginia, key: key }
