apiVersion: v2
name: meridian
description: The operator of Meridian, a distributed SQL database that PostgreSQL clients use
type: application
version: 0.11.0
appVersion: "0.11.0"
kubeVersion: ">=1.30.0-0"
keywords: [database, sql, postgresql, distributed]
