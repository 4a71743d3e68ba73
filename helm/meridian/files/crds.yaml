# Generated from the types in crds/src; `make generate` writes it.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: databases.meridiandb.dev
spec:
  group: meridiandb.dev
  names:
    categories:
    - meridian
    kind: Database
    plural: databases
    shortNames:
    - mdb
    singular: database
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - description: cells that are ready, of those wanted
      jsonPath: .status.cells
      name: Cells
      type: string
    - jsonPath: .status.routers
      name: Routers
      type: integer
    - jsonPath: .status.operation.message
      name: Doing
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: >-
          A distributed SQL database that PostgreSQL clients use. `kubectl get secret
          NAME-app` has the address and password for applications.
        properties:
          spec:
            description: |-
              A distributed SQL database that PostgreSQL clients use.

              Names of pods and Services begin with its name, so that is short.
            properties:
              access:
                description: >-
                  Who may log in, from where and how. With this field, the manifest owns all
                  rules, maps, token providers and clients' CAs, and `{}` removes them. Without it, SQL
                  manages them, and they stay as they are.
                nullable: true
                properties:
                  clientCaSecretName:
                    description: >-
                      A Secret whose key `ca.crt` has the CAs of clients' certificates. Its optional
                      key `ca.crl` has their revocation lists, as PEM.
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                  maps:
                    description: Maps from identities to roles, in the syntax of pg_ident.conf.
                    maxLength: 65536
                    minLength: 1
                    nullable: true
                    type: string
                  rules:
                    description: >-
                      Rules in the syntax of pg_hba.conf. A log-in that matches none is refused. The
                      rules of DatabaseRoles come first, or in place of the line `# DatabaseRoles`.
                      Without this field, every role may use its password.
                    maxLength: 65536
                    minLength: 1
                    nullable: true
                    type: string
                  tokenProviders:
                    description: Issuers of tokens, which rules name with `jwt provider=NAME`.
                    items:
                      description: An OpenID Connect issuer.
                      properties:
                        audience:
                          description: >-
                            The value that the claim `aud` must contain. Choose one that no other service
                            accepts.
                          maxLength: 500
                          minLength: 1
                          type: string
                        caSecretName:
                          description: >-
                            A Secret whose key `ca.crt` has the CA of the issuer's HTTPS server. Without
                            it, the CAs of the image.
                          maxLength: 253
                          minLength: 1
                          nullable: true
                          type: string
                        groupsClaim:
                          description: The claim that lists the client's groups, which maps name as `group:NAME`.
                          maxLength: 200
                          minLength: 1
                          nullable: true
                          type: string
                        identityClaim:
                          description: The claim that identifies the client. Without it, `sub`.
                          maxLength: 200
                          minLength: 1
                          nullable: true
                          type: string
                        issuer:
                          description: The exact value of the claim `iss`.
                          maxLength: 500
                          minLength: 1
                          type: string
                        keys:
                          description: Its public keys as a JWKS, for routers that cannot reach the issuer.
                          maxLength: 32768
                          minLength: 1
                          nullable: true
                          type: string
                        keysUrl:
                          description: >-
                            The HTTPS address of its keys. Without it and `keys`, routers discover the
                            address from the issuer.
                          maxLength: 500
                          minLength: 1
                          nullable: true
                          type: string
                        name:
                          description: Its name in rules.
                          maxLength: 63
                          minLength: 1
                          pattern: ^[a-z][a-z0-9_]*$
                          type: string
                          x-kubernetes-validations:
                          - message: "names that begin with k8s_ are reserved for the operator: choose another"
                            rule: "!self.startsWith('k8s_')"
                        sessionMax:
                          description: "Sessions end this long after their log-in: a number and one of s, m, h, d and w. Without it, they outlive their tokens."
                          nullable: true
                          pattern: ^[1-9][0-9]{0,5}[smhdw]$
                          type: string
                      required:
                      - audience
                      - issuer
                      - name
                      type: object
                      x-kubernetes-validations:
                      - message: "keys and keysUrl exclude each other: give one, or neither for discovery"
                        rule: "!has(self.keys) || !has(self.keysUrl)"
                    maxItems: 16
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                type: object
              approval:
                description: Who decides that data moves.
                enum:
                - Automatic
                - Manual
                nullable: true
                type: string
              approvedPlans:
                description: >-
                  Hashes from `status.plans`, in quotes. A plan that has changed has another
                  hash. Take one out when its change is done, or it also approves the same plan at a
                  later time.
                items:
                  maxLength: 16
                  pattern: ^[0-9a-f]{16}$
                  type: string
                maxItems: 64
                nullable: true
                type: array
                x-kubernetes-list-type: set
              clockSource:
                allOf:
                - enum:
                  - Kernel
                  - NodeChrony
                description: >-
                  Who tells cells and routers the error of their clocks, for external
                  consistency. Without it, the node's kernel. A change restarts them, one after the other.
                nullable: true
                type: string
              clusters:
                description: "The Kubernetes clusters that the database spans. Apply the same manifest in each, in a namespace of the same name: each operator builds only its own regions. Adding or removing one restarts the cells, one after the other."
                items:
                  description: A Kubernetes cluster with an operator of its own.
                  properties:
                    cidrs:
                      description: >-
                        The address ranges from which its pods reach the other clusters, such as
                        10.1.0.0/16. The NetworkPolicy of their cells admits these.
                      items:
                        maxLength: 50
                        pattern: ^[0-9a-f:.]+/[0-9]+$
                        type: string
                      maxItems: 32
                      minItems: 1
                      type: array
                    domain:
                      description: "The DNS domain under which all clusters, this one too, resolve its Services: `SERVICE.NAMESPACE.svc.DOMAIN`."
                      maxLength: 100
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                      type: string
                    founder:
                      description: >-
                        Its operator makes the database, once the cells of all clusters answer and are
                        empty. Without a founder none is made.
                      nullable: true
                      type: boolean
                    lost:
                      description: "It is gone for good: the others shut it out, and rebuild the replicas of its cells. Its volumes can never be used again."
                      nullable: true
                      type: boolean
                    name:
                      description: The value `clusterName` of its operator's chart.
                      maxLength: 30
                      minLength: 1
                      pattern: ^[a-z]([-a-z0-9]*[a-z0-9])?$
                      type: string
                  required:
                  - cidrs
                  - domain
                  - name
                  type: object
                maxItems: 16
                minItems: 1
                nullable: true
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
                x-kubernetes-validations:
                - message: each cluster needs a domain of its own
                  rule: self.all(a, self.all(b, a.name == b.name || a.domain != b.domain))
                - message: only one cluster can be the founder
                  rule: >-
                    self.all(a, self.all(b, a.name == b.name || !(has(a.founder) && a.founder &&
                    has(b.founder) && b.founder)))
              databases:
                default:
                - name: app
                  owner: app
                description: Databases to create. One that is taken out of this list stays.
                items:
                  description: A database within the cluster.
                  properties:
                    migrateFrom:
                      description: "Fills the empty database from a running PostgreSQL, and follows that until `meridian migrate cutover`. Take it out after `meridian migrate cleanup`: the database's scripts and `tables` wait until then."
                      nullable: true
                      properties:
                        accept:
                          description: Blockers despite which the migration goes on, each as NAME or NAME:SUBJECT.
                          items:
                            maxLength: 200
                            minLength: 1
                            type: string
                          maxItems: 100
                          type: array
                        icuLocale:
                          description: >-
                            The source's ICU_LOCALE, such as en-US, if its locale provider is ICU. It takes
                            precedence over `locale`.
                          maxLength: 100
                          minLength: 1
                          nullable: true
                          type: string
                        locale:
                          description: >-
                            The source's LC_COLLATE, such as en_US.UTF-8, with which the database is
                            created. Without it, text sorts by bytes.
                          maxLength: 100
                          minLength: 1
                          nullable: true
                          type: string
                        pgDumpImage:
                          description: >-
                            A container image with `pg_dump` of the source's major version, such as
                            postgres:17.
                          maxLength: 500
                          minLength: 1
                          type: string
                        replicaIdentityFull:
                          default: false
                          description: >-
                            Sets REPLICA IDENTITY FULL on the source's tables that have no replica
                            identity. Otherwise such a table stops the migration.
                          type: boolean
                        secretName:
                          description: >-
                            A Secret with the source's `host`, `dbname`, `user` and `password`, and
                            optionally its `port`.
                          maxLength: 253
                          minLength: 1
                          type: string
                        skipTables:
                          description: Tables whose rows are not copied, each as schema.table.
                          items:
                            maxLength: 200
                            minLength: 1
                            type: string
                          maxItems: 100
                          type: array
                        sslMode:
                          default: Require
                          description: >-
                            As libpq's `sslmode`. VerifyCa and VerifyFull read the certificate authority
                            from the Secret's key `ca.crt`.
                          enum:
                          - Disable
                          - Require
                          - VerifyCa
                          - VerifyFull
                          type: string
                      required:
                      - pgDumpImage
                      - secretName
                      type: object
                    name:
                      description: >-
                        Its name in SQL. Applications find address and password in the Secret `NAME-`
                        and this name.
                      maxLength: 40
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                      - message: >-
                          a database's name has small letters, digits and underscores, begins with a
                          letter, does not end with an underscore or begin with user_, and is none of postgres,
                          template0, template1, ca, operator, operator_tls, cell_tls, router_tls
                        rule: >-
                          self.matches('^[a-z]([a-z0-9_]*[a-z0-9])?$') && !(self in ['postgres',
                          'template0', 'template1', 'ca', 'operator', 'operator_tls', 'cell_tls', 'router_tls']) &&
                          !self.startsWith('user_')
                    owner:
                      description: The role that owns it; made if there is none.
                      maxLength: 40
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                      - message: >-
                          a role's name has small letters, digits and underscores, begins with a letter,
                          and is not meridian, which is the operator's
                        rule: self.matches('^[a-z]([a-z0-9_]*[a-z0-9])?$') && self != 'meridian'
                    placement:
                      description: Whether other regions have replicas.
                      enum:
                      - Default
                      - Restricted
                      nullable: true
                      type: string
                    postgresVersion:
                      description: >-
                        The version of PostgreSQL that it presents, 15 or 18. A change waits until the
                        database has no sessions. Without it, SQL decides.
                      format: int32
                      nullable: true
                      type: integer
                      x-kubernetes-validations:
                      - message: postgresVersion must be 15 or 18
                        rule: self == 15 || self == 18
                    primaryRegion:
                      description: "Where rows live that do not say otherwise, one of `spec.regions`. The database gets regions with it, and this and the fields below belong to this manifest: what somebody changes of them in SQL is put back. Those left out are SQL's."
                      maxLength: 30
                      minLength: 1
                      nullable: true
                      type: string
                    purge:
                      description: >-
                        Removes deleted and overwritten data from the files of all cells, once or on a
                        schedule. `status.purges` has the result.
                      nullable: true
                      properties:
                        deletedBefore:
                          description: >-
                            A time in UTC, such as 2027-03-01T12:00:00Z. Once it has passed, one purge
                            starts, unless one has started since. For another purge, set a later time.
                          nullable: true
                          pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}Z$
                          type: string
                        every:
                          description: >-
                            The interval between purges, such as 7d, or `never` to remove the schedule.
                            Without the field, SQL manages the schedule.
                          nullable: true
                          pattern: ^(never|[1-9][0-9]{0,3}[mhdw])$
                          type: string
                      type: object
                    regions:
                      description: >-
                        The regions where its rows may live, beside the primary one. Without it, all of
                        `spec.regions`.
                      items:
                        maxLength: 30
                        minLength: 1
                        type: string
                      maxItems: 16
                      minItems: 1
                      nullable: true
                      type: array
                      x-kubernetes-list-type: set
                    restoreFrom:
                      description: >-
                        If the database does not exist, it is restored from this backup instead of
                        being made empty; without `database` in it, from the backup of its own name. That
                        happens once in the life of the cells' volumes, and never to a database that exists.
                      nullable: true
                      properties:
                        asOf:
                          description: >-
                            The moment, such as 2027-01-05T14:02:00Z. Without it, the newest that can be
                            restored.
                          format: date-time
                          maxLength: 40
                          nullable: true
                          type: string
                        database:
                          description: The name that the database had when it was backed up.
                          maxLength: 63
                          minLength: 1
                          nullable: true
                          type: string
                        location:
                          description: A BackupLocation of the Database that is restored into.
                          maxLength: 63
                          minLength: 1
                          type: string
                        regionMap:
                          additionalProperties:
                            type: string
                          description: "For each region of the backup that is to become another: its name, and the new one. The new region's site must be the old region's bucket."
                          type: object
                        series:
                          description: >-
                            Says which one is meant, if several databases of that name were backed up
                            there. `SHOW BACKUPS` lists the series.
                          nullable: true
                          pattern: ^[0-9a-f]{16}$
                          type: string
                        survive:
                          allOf:
                          - enum:
                            - Zone
                            - None
                          description: >-
                            Lowers the survival goal, so that fewer cells suffice. With None, ranges start
                            with one replica.
                          nullable: true
                          type: string
                        withoutRegions:
                          description: Regions whose bucket or key is lost. Their rows are not restored.
                          items:
                            maxLength: 63
                            minLength: 1
                            type: string
                          maxItems: 16
                          minItems: 1
                          nullable: true
                          type: array
                      required:
                      - location
                      type: object
                    secretName:
                      description: >-
                        A Secret of yours whose key `password` is the owner's password. Without it, one
                        is generated.
                      nullable: true
                      type: string
                    superRegions:
                      description: >-
                        Sets of regions whose rows have no replica outside the set, under either
                        placement. Without the field, SQL manages them. With it, those that it does not list
                        are dropped. A change that lets rows into another region always waits for
                        `approvedPlans`.
                      items:
                        description: A set of regions within which rows may be replicated.
                        properties:
                          name:
                            description: Its name in SQL, such as eu.
                            maxLength: 30
                            minLength: 1
                            pattern: ^[a-z]([-_a-z0-9]*[a-z0-9])?$
                            type: string
                          regions:
                            description: >-
                              Its members, which are regions of the database. A witness must be a member to
                              vote, because its log holds rows.
                            items:
                              maxLength: 30
                              minLength: 1
                              type: string
                            maxItems: 16
                            minItems: 1
                            type: array
                            x-kubernetes-list-type: set
                          survive:
                            description: What may be lost.
                            enum:
                            - Zone
                            - Region
                            - ZoneAndNode
                            nullable: true
                            type: string
                        required:
                        - name
                        - regions
                        type: object
                      maxItems: 16
                      nullable: true
                      type: array
                      x-kubernetes-list-map-keys:
                      - name
                      x-kubernetes-list-type: map
                    survive:
                      description: What may be lost.
                      enum:
                      - Zone
                      - Region
                      - ZoneAndNode
                      nullable: true
                      type: string
                    tables:
                      description: >-
                        Where the rows of tables live. Tables that are not named here are SQL's; one
                        that does not exist yet is waited for.
                      items:
                        description: >-
                          Where the rows of a table live, its shard key, and how many columnar replicas
                          it has.
                        properties:
                          as:
                            description: "For RegionalByRow: the column that says a row's region. Without it, the hidden column `meridian_region`, which by default holds the region where the row was inserted."
                            maxLength: 63
                            minLength: 1
                            nullable: true
                            type: string
                            x-kubernetes-validations:
                            - message: tables[].as is the column's name without quotes
                              rule: "!self.contains('\"')"
                          columnarReplicas:
                            description: >-
                              Its columnar replicas, for analytics; 0 removes them. Without it, that is SQL's
                              affair.
                            format: int32
                            maximum: 8.0
                            minimum: 0.0
                            nullable: true
                            type: integer
                          locality:
                            description: Kinds of tables, by where their rows live.
                            enum:
                            - RegionalByRow
                            - RegionalByTable
                            - Global
                            nullable: true
                            type: string
                          name:
                            description: "Its name as `pg_tables` shows it, with its schema in front unless that is public: `orders` or `sales.orders`."
                            maxLength: 127
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                            - message: a table's name is table or schema.table without quotes, and without public.
                              rule: self.matches('^[^."]+([.][^."]+)?$') && !self.startsWith('public.')
                          region:
                            description: "For RegionalByTable: the region. Without it, the database's primary one, whichever that is."
                            maxLength: 30
                            minLength: 1
                            nullable: true
                            type: string
                          residency:
                            description: "For RegionalByRow: the policy that says in which region each row lives. Without it, that is SQL's affair."
                            nullable: true
                            properties:
                              columns:
                                description: What it is asked about, in the module's order.
                                items:
                                  maxLength: 63
                                  minLength: 1
                                  type: string
                                maxItems: 16
                                minItems: 1
                                type: array
                              module:
                                description: "Its name in SQL: that of a PolicyModule, with underscores for hyphens. One that does not exist yet is waited for."
                                maxLength: 63
                                minLength: 1
                                type: string
                              withinSuperRegion:
                                description: >-
                                  Columns that the policy keeps in a row's region may be read in all members of
                                  that region's super region.
                                nullable: true
                                type: boolean
                            required:
                            - columns
                            - module
                            type: object
                          shardBy:
                            description: >-
                              Its shard key, or `{}` for none. A change reshards the table and its group
                              while they are written. Without it, the key is SQL's affair; but taking the field out
                              before its reshard is complete reverses that.
                            nullable: true
                            properties:
                              columns:
                                description: What it is asked about, in the module's order, without quotes.
                                items:
                                  maxLength: 63
                                  minLength: 1
                                  pattern: ^[^",(]+$
                                  type: string
                                maxItems: 16
                                minItems: 1
                                nullable: true
                                type: array
                              module:
                                description: "The policy module's name in SQL: that of a PolicyModule, with underscores for hyphens. One that does not exist yet is waited for."
                                maxLength: 63
                                minLength: 1
                                nullable: true
                                pattern: ^[^",(]+$
                                type: string
                              reversibleFor:
                                default: 1h
                                description: >-
                                  For so long after the switch, taking the change back restores the old key
                                  without copying a row. Meanwhile each write is made twice, and the table takes no new
                                  columns or indexes. A number and one of s, m, h, d and w.
                                pattern: ^(0|[1-9][0-9]{0,5})[smhdw]$
                                type: string
                            type: object
                            x-kubernetes-validations:
                            - message: >-
                                shardBy needs both module and columns, or neither for a table without a shard
                                key
                              rule: has(self.module) == has(self.columns)
                        required:
                        - name
                        type: object
                        x-kubernetes-validations:
                        - message: "tables[].region is for locality: RegionalByTable"
                          rule: "!has(self.region) || (has(self.locality) && self.locality == 'RegionalByTable')"
                        - message: "tables[].as is for locality: RegionalByRow"
                          rule: "!has(self.__as__) || (has(self.locality) && self.locality == 'RegionalByRow')"
                        - message: "tables[].residency is for locality: RegionalByRow without as, since the policy says the region of each row"
                          rule: "!has(self.residency) || (has(self.locality) && self.locality == 'RegionalByRow' && !has(self.__as__))"
                        - message: a table needs locality, columnarReplicas or shardBy
                          rule: has(self.locality) || has(self.columnarReplicas) || has(self.shardBy)
                      maxItems: 100
                      nullable: true
                      type: array
                      x-kubernetes-list-map-keys:
                      - name
                      x-kubernetes-list-type: map
                  required:
                  - name
                  - owner
                  type: object
                  x-kubernetes-validations:
                  - message: regions, survive and placement need primaryRegion
                    rule: >-
                      has(self.primaryRegion) || !(has(self.regions) || has(self.survive) ||
                      has(self.placement))
                  - message: "survive: Region and placement: Restricted exclude each other, since rows that must not leave a region are lost with it: choose survive: Zone or placement: Default"
                    rule: "!(has(self.survive) && has(self.placement) && self.survive == 'Region' && self.placement == 'Restricted')"
                  - message: superRegions need primaryRegion
                    rule: has(self.primaryRegion) || !has(self.superRegions)
                  - message: a region belongs to at most one super region
                    rule: "!has(self.superRegions) || self.superRegions.all(a, a.regions.all(n, self.superRegions.exists_one(b, n in b.regions)))"
                  - message: "restoreFrom and migrateFrom exclude each other: take migrateFrom out when the migration is over"
                    rule: "!has(self.restoreFrom) || !has(self.migrateFrom)"
                maxItems: 32
                minItems: 1
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              hibernate:
                description: >-
                  Stops all pods and keeps the volumes, once running backups have finished. Other
                  changes of the spec wait until it has woken.
                nullable: true
                type: boolean
              holdUpgrade:
                description: >-
                  Keeps the way back to the previous image open. While this is true, an upgrade
                  is not finished and its new features are refused.
                nullable: true
                type: boolean
              image:
                description: "The container image of cells and routers. Without it, the operator's own: then an upgrade of the operator upgrades the database too, one cell after the other."
                maxLength: 500
                nullable: true
                type: string
                x-kubernetes-validations:
                - message: image must be a container image such as registry/name:tag
                  rule: self.matches('^[a-z0-9][^ ]*$')
              imagePullSecrets:
                description: Secrets for pulling the image.
                items:
                  description: A Secret of type kubernetes.io/dockerconfigjson.
                  properties:
                    name:
                      type: string
                  required:
                  - name
                  type: object
                maxItems: 8
                nullable: true
                type: array
              operatorSecretName:
                description: >-
                  A Secret of yours whose key `password` is the password of the operator's own
                  role. Without it, one is generated.
                maxLength: 253
                minLength: 1
                nullable: true
                type: string
              paused:
                default: false
                description: The operator changes nothing while this is true. The database goes on.
                type: boolean
              reclaimPolicy:
                default: Retain
                description: "What becomes of volumes, CA and passwords when this resource is deleted. Retain: they stay, and a Database of the same name takes them up again. Delete: nothing is left."
                enum:
                - Retain
                - Delete
                type: string
              regions:
                description: Where rows may live, and how many cells (storage processes) each place has.
                items:
                  description: A place where rows may live.
                  properties:
                    cells:
                      description: "Storage processes, each with a volume of its own, spread over the zones. Fewer than before: their rows move to others first."
                      format: int32
                      maximum: 100.0
                      minimum: 1.0
                      type: integer
                    cluster:
                      description: The one of `clusters` that runs it.
                      maxLength: 30
                      minLength: 1
                      nullable: true
                      type: string
                    columnar:
                      description: >-
                        Further cells, which keep the columnar replicas of the region's tables, so that
                        analytics take nothing from transactions. Without them, those replicas are
                        stored beside the rows.
                      nullable: true
                      properties:
                        cells:
                          description: How many. Each replica of a range needs a cell of its own.
                          format: int32
                          maximum: 100.0
                          minimum: 1.0
                          type: integer
                        nodeSelector:
                          additionalProperties:
                            type: string
                          description: >-
                            Labels that their nodes have beside those of the region, such as that of a pool
                            with more cores.
                          nullable: true
                          type: object
                        resources:
                          default:
                            requests:
                              cpu: 100m
                              memory: 256Mi
                          description: CPU and memory of each. A change restarts them one after the other.
                          properties:
                            limits:
                              additionalProperties:
                                description: An amount, such as 500m or 2Gi.
                                x-kubernetes-int-or-string: true
                              description: What it gets at most.
                              nullable: true
                              type: object
                            requests:
                              additionalProperties:
                                description: An amount, such as 500m or 2Gi.
                                x-kubernetes-int-or-string: true
                              description: What a node must have left, such as cpu and memory.
                              nullable: true
                              type: object
                          type: object
                        storage:
                          default:
                            size: 10Gi
                          description: The volume of each. It holds the rows of the copied tables, and their columns.
                          properties:
                            size:
                              default: 10Gi
                              description: >-
                                How much, such as 100Gi. It can grow where the storage class allows it, and
                                never shrink.
                              maxLength: 20
                              type: string
                              x-kubernetes-validations:
                              - message: storage.size must be an amount of at least 1Gi, such as 100Gi
                                rule: isQuantity(self) && quantity(self).compareTo(quantity('1Gi')) >= 0
                              - message: "storage.size cannot shrink: add cells with smaller volumes in another zone, then remove these"
                                rule: "!isQuantity(self) || !isQuantity(oldSelf) || quantity(self).compareTo(quantity(oldSelf)) >= 0"
                            storageClassName:
                              description: Without it, the cluster's default class.
                              nullable: true
                              type: string
                          type: object
                          x-kubernetes-validations:
                          - message: "storageClassName cannot change for volumes that exist: add a region or zone with the new class, then remove the old one"
                            rule: >-
                              has(self.storageClassName) == has(oldSelf.storageClassName) &&
                              (!has(self.storageClassName) || self.storageClassName == oldSelf.storageClassName)
                      required:
                      - cells
                      type: object
                    name:
                      description: >-
                        As SQL names it, such as eu-west. Its cells and routers run on nodes whose
                        label topology.kubernetes.io/region has this value, unless `nodeSelector` gives that
                        label another.
                      maxLength: 30
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                      - message: a region's name has small letters, digits and hyphens, and begins with a letter
                        rule: self.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
                    nodeSelector:
                      additionalProperties:
                        type: string
                      description: >-
                        Further labels that its nodes must have. Set topology.kubernetes.io/region here
                        if the nodes have another name for the region. If the only region is named
                        local, its nodes need just these labels.
                      nullable: true
                      type: object
                    resources:
                      default:
                        requests:
                          cpu: 100m
                          memory: 256Mi
                      description: CPU and memory of each cell. A change restarts them one after the other.
                      properties:
                        limits:
                          additionalProperties:
                            description: An amount, such as 500m or 2Gi.
                            x-kubernetes-int-or-string: true
                          description: What it gets at most.
                          nullable: true
                          type: object
                        requests:
                          additionalProperties:
                            description: An amount, such as 500m or 2Gi.
                            x-kubernetes-int-or-string: true
                          description: What a node must have left, such as cpu and memory.
                          nullable: true
                          type: object
                      type: object
                    storage:
                      default:
                        size: 10Gi
                      description: The volume of each cell.
                      properties:
                        size:
                          default: 10Gi
                          description: >-
                            How much, such as 100Gi. It can grow where the storage class allows it, and
                            never shrink.
                          maxLength: 20
                          type: string
                          x-kubernetes-validations:
                          - message: storage.size must be an amount of at least 1Gi, such as 100Gi
                            rule: isQuantity(self) && quantity(self).compareTo(quantity('1Gi')) >= 0
                          - message: "storage.size cannot shrink: add cells with smaller volumes in another zone, then remove these"
                            rule: "!isQuantity(self) || !isQuantity(oldSelf) || quantity(self).compareTo(quantity(oldSelf)) >= 0"
                        storageClassName:
                          description: Without it, the cluster's default class.
                          nullable: true
                          type: string
                      type: object
                      x-kubernetes-validations:
                      - message: "storageClassName cannot change for volumes that exist: add a region or zone with the new class, then remove the old one"
                        rule: >-
                          has(self.storageClassName) == has(oldSelf.storageClassName) &&
                          (!has(self.storageClassName) || self.storageClassName == oldSelf.storageClassName)
                    witness:
                      description: "Its cells vote and keep the log, but no rows: one small cell lets databases of two other regions say `survive: Region`. The log holds rows, so for residency the region has a copy."
                      nullable: true
                      type: boolean
                    zones:
                      description: "Failure domains within the region: values of the nodes' label topology.kubernetes.io/zone. Without them the region is one."
                      items:
                        maxLength: 63
                        type: string
                      maxItems: 8
                      minItems: 1
                      nullable: true
                      type: array
                      x-kubernetes-list-type: set
                      x-kubernetes-validations:
                      - message: >-
                          a zone's name has at most 30 small letters, digits and hyphens, and begins with
                          a letter
                        rule: self.all(z, z.size() <= 30 && z.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$'))
                  required:
                  - cells
                  - name
                  type: object
                  x-kubernetes-validations:
                  - message: "a region needs at least as many cells as zones: add cells or name fewer zones"
                    rule: "!has(self.zones) || self.zones.size() <= self.cells"
                  - message: "witness cannot change for cells that exist: add another region, then remove this one"
                    rule: (has(self.witness) && self.witness) == (has(oldSelf.witness) && oldSelf.witness)
                  - message: a witness region holds no rows, so it cannot have columnar cells
                    rule: "!has(self.columnar) || !has(self.witness) || !self.witness"
                  - message: "a region with columnar cells has a name of at most 21 characters: the names of their pods contain it"
                    rule: "!has(self.columnar) || self.name.size() <= 21"
                  - message: "a region cannot move to another cluster: add another region there, then remove this one"
                    rule: "!has(oldSelf.cluster) || (has(self.cluster) && self.cluster == oldSelf.cluster)"
                maxItems: 16
                minItems: 1
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              replicas:
                default: 3
                description: "Replicas of each range of rows, each on another cell, spread over regions and zones: 3 survive the loss of one, 5 of two; 6 also keep every commit when three are lost."
                format: int32
                type: integer
                x-kubernetes-validations:
                - message: "replicas must be 3, 5 or 6: four survive no more than three"
                  rule: self == 3 || self == 5 || self == 6
              revision:
                description: "With `clusters`: raise it with each change of the manifest, or of a Secret, ConfigMap or resource that goes with it. A cluster with a lower one leaves SQL to the others."
                format: int64
                minimum: 1.0
                nullable: true
                type: integer
              routers:
                default:
                  replicas: 2
                  resources:
                    requests:
                      cpu: 100m
                      memory: 128Mi
                  serviceType: ClusterIP
                description: "SQL processes. They have no state: change their number as you like."
                properties:
                  console:
                    description: Serves the console over TLS, on port 8443 of the Services `NAME-console-REGION`.
                    nullable: true
                    type: boolean
                  externalTrafficPolicy:
                    allOf:
                    - enum:
                      - Cluster
                      - Local
                    description: >-
                      With Local, that Service keeps the addresses of clients, so that access rules
                      see them.
                    nullable: true
                    type: string
                  inCells:
                    description: >-
                      Cells also serve SQL, and the Service `NAME-leaseholder-REGION` leads to the
                      one with most load. A change restarts the cells.
                    nullable: true
                    type: boolean
                  lingerSeconds:
                    description: "A router that is to go gets no new clients, and waits up to so many seconds for its present ones to disconnect. Choose more than the lifetime of a connection in your pools: then none is ever cut. Without it, sessions end after their transaction."
                    format: int32
                    maximum: 86400.0
                    minimum: 0.0
                    nullable: true
                    type: integer
                  loadBalancerSourceRanges:
                    description: The address ranges that its load balancer admits, such as 203.0.113.0/24.
                    items:
                      maxLength: 50
                      pattern: ^[0-9a-f:.]+/[0-9]+$
                      type: string
                    maxItems: 64
                    minItems: 1
                    nullable: true
                    type: array
                  logConnections:
                    description: Logs each log-in. Refused ones are always logged.
                    nullable: true
                    type: boolean
                  maxConnections:
                    description: >-
                      Sessions that each router serves, 503 if not set. The last three are kept for
                      superusers.
                    format: int32
                    maximum: 100000.0
                    minimum: 4.0
                    nullable: true
                    type: integer
                  podLabels:
                    additionalProperties:
                      type: string
                    description: >-
                      Further labels of the pods, such as `azure.workload.identity/use`. They cannot
                      replace the operator's own labels.
                    nullable: true
                    type: object
                  proxyProtocol:
                    description: >-
                      Adds the Service `NAME-proxied`, whose connections must begin with a PROXY
                      header. The Service of the database's name stays for clients within the cluster. A
                      change restarts the routers.
                    nullable: true
                    properties:
                      proxies:
                        description: >-
                          The address ranges from which they connect. Anybody in these ranges can claim
                          any address.
                        items:
                          maxLength: 50
                          pattern: ^[0-9a-f:.]+/[0-9]+$
                          type: string
                        maxItems: 64
                        minItems: 1
                        type: array
                    required:
                    - proxies
                    type: object
                  replicas:
                    default: 2
                    description: >-
                      The number of routers, divided among the regions of this Kubernetes cluster.
                      Every region except a witness gets at least one, and should have two. Leave it out
                      under an autoscaler.
                    format: int32
                    maximum: 1000.0
                    minimum: 1.0
                    type: integer
                  requireSuperuserCertificate:
                    description: >-
                      A superuser must show the certificate of the Secret `NAME-operator-tls` besides
                      the password.
                    nullable: true
                    type: boolean
                  requireTls:
                    description: Refuses clients that do not use TLS.
                    nullable: true
                    type: boolean
                  resources:
                    default:
                      requests:
                        cpu: 100m
                        memory: 128Mi
                    description: CPU and memory of each.
                    properties:
                      limits:
                        additionalProperties:
                          description: An amount, such as 500m or 2Gi.
                          x-kubernetes-int-or-string: true
                        description: What it gets at most.
                        nullable: true
                        type: object
                      requests:
                        additionalProperties:
                          description: An amount, such as 500m or 2Gi.
                          x-kubernetes-int-or-string: true
                        description: What a node must have left, such as cpu and memory.
                        nullable: true
                        type: object
                    type: object
                  serviceAnnotations:
                    additionalProperties:
                      type: string
                    description: >-
                      Annotations of that Service, such as those that configure a cloud's load
                      balancer.
                    nullable: true
                    type: object
                  serviceType:
                    default: ClusterIP
                    description: >-
                      How clients reach the Service of the database's name, or with `proxyProtocol`
                      the Service `NAME-proxied`.
                    enum:
                    - ClusterIP
                    - NodePort
                    - LoadBalancer
                    type: string
                  spillVolumeSize:
                    description: >-
                      Gives each router a volume of this size, such as 20Gi, for the rows that large
                      queries spill. It has the storage class of the region's cells, and is deleted
                      with its pod. Without it, they spill to the node's disk. A change restarts the
                      routers.
                    nullable: true
                    pattern: ^[1-9][0-9]{0,5}(Gi|Ti)$
                    type: string
                type: object
                x-kubernetes-validations:
                - message: externalTrafficPolicy needs the serviceType NodePort or LoadBalancer
                  rule: "!has(self.externalTrafficPolicy) || self.serviceType != 'ClusterIP'"
                - message: loadBalancerSourceRanges needs the serviceType LoadBalancer
                  rule: "!has(self.loadBalancerSourceRanges) || self.serviceType == 'LoadBalancer'"
              schema:
                description: "SQL from ConfigMaps, run in this order by the database's owner: each text once, and again when it changes. Nothing is ever dropped unless a text says so. `meridian_catalog.scripts` shows what has run."
                items:
                  description: SQL to run.
                  properties:
                    configMapName:
                      description: >-
                        In the same namespace. Its keys run in their alphabetical order, each in one
                        transaction.
                      maxLength: 253
                      minLength: 1
                      type: string
                    database:
                      description: Without it, the first of `databases`.
                      maxLength: 40
                      nullable: true
                      type: string
                    key:
                      description: Only this key.
                      nullable: true
                      type: string
                  required:
                  - configMapName
                  type: object
                maxItems: 64
                nullable: true
                type: array
              serviceAccountAnnotations:
                additionalProperties:
                  type: string
                description: >-
                  Annotations of the ServiceAccount, such as `eks.amazonaws.com/role-arn` for
                  `ambientIdentity`. A change restarts the routers.
                nullable: true
                type: object
              tls:
                description: Certificates between the processes, and for SQL clients.
                nullable: true
                properties:
                  readyMade:
                    description: >-
                      The certificates come ready-made, as from cert-manager, so the cluster holds no
                      key that signs. They are in the Secrets `NAME-cert.operator`,
                      `NAME-cert.cell.REGION` and `NAME-cert.router.REGION`, each with `tls.crt`, `tls.key` and `ca.crt`.
                    nullable: true
                    type: boolean
                  secretName:
                    description: >-
                      A Secret with the certificate and key of a CA (`tls.crt`, `tls.key`, as
                      cert-manager makes them), which signs those of the processes. Without it, the operator
                      makes a CA and keeps it in the Secret `NAME-ca`.
                    nullable: true
                    type: string
                  trustSecretName:
                    description: >-
                      A Secret whose key `ca.crt` has further CAs to trust. Several clusters change
                      their CA with it, each at its own pace.
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                type: object
              traces:
                description: >-
                  Cells and routers send traces of statements to a collector of OpenTelemetry. A
                  change restarts them, one after the other.
                nullable: true
                properties:
                  endpoint:
                    description: The collector's OTLP port for gRPC, such as `http://collector.monitoring:4317`.
                    maxLength: 500
                    pattern: ^https?://[^ ]+$
                    type: string
                  sample:
                    description: >-
                      The share of statements that are traced, from 0 to 1; without it, 0.01. A
                      `traceparent` decides for its own statement.
                    format: double
                    maximum: 1.0
                    minimum: 0.0
                    nullable: true
                    type: number
                required:
                - endpoint
                type: object
              users:
                description: >-
                  Roles with a login, beside the owners of databases. What they may do is for
                  GRANT to say. One that is taken out stays.
                items:
                  description: A role with a login.
                  properties:
                    name:
                      maxLength: 40
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                      - message: >-
                          a role's name has small letters, digits and underscores, begins with a letter,
                          and is not meridian, which is the operator's
                        rule: self.matches('^[a-z]([a-z0-9_]*[a-z0-9])?$') && self != 'meridian'
                    secretName:
                      description: >-
                        A Secret of yours whose key `password` is the role's password. Without it, the
                        Secret `NAME-user-` and this name is generated.
                      nullable: true
                      type: string
                  required:
                  - name
                  type: object
                maxItems: 64
                nullable: true
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
            required:
            - regions
            type: object
            x-kubernetes-validations:
            - message: "regions have fewer cells than replicas: each copy of a range needs a cell of its own; add cells"
              rule: "self.regions.map(r, has(r.witness) && r.witness ? 0 : r.cells).sum() >= self.replicas"
            - message: "a zone belongs to one region: name each zone once (a region without zones is a zone of its own name)"
              rule: "self.regions.all(a, self.regions.all(b, a.name == b.name || !(has(a.zones) ? a.zones : [a.name]).exists(z, z in (has(b.zones) ? b.zones : [b.name]))))"
            - message: "a zone cannot move to another region while its cells hold rows: add the region with new zones, then remove the old one"
              rule: "oldSelf.regions.all(a, self.regions.all(b, a.name == b.name || !(has(a.zones) ? a.zones : [a.name]).exists(z, z in (has(b.zones) ? b.zones : [b.name]))))"
            - message: "databases[].primaryRegion and databases[].regions must be among regions[].name: add the region with its cells first; a region that a database uses goes last"
              rule: >-
                self.databases.all(d, (!has(d.primaryRegion) || self.regions.exists(r, r.name
                == d.primaryRegion)) && (!has(d.regions) || d.regions.all(n,
                self.regions.exists(r, r.name == n))))
            - message: databases[].tables[].region must be one of the database's regions
              rule: "self.databases.all(d, !has(d.tables) || d.tables.all(t, !has(t.region) || (has(d.regions) ? t.region in d.regions || (has(d.primaryRegion) && t.region == d.primaryRegion) : self.regions.exists(r, r.name == t.region))))"
            - message: "each region of a database needs as many cells as there are replicas, because all that vote lie in the region of their rows: add cells, name fewer regions in databases[].regions, or choose survive: Region"
              rule: >-
                self.databases.all(d, !has(d.primaryRegion) || (has(d.survive) && d.survive ==
                'Region') || self.regions.all(r, r.cells >= self.replicas || (has(d.superRegions)
                && d.superRegions.exists(s, has(s.survive) && r.name in s.regions)) ||
                (has(d.regions) && !(r.name in d.regions) && r.name != d.primaryRegion)))
            - message: "survive: Region needs at least three regions, with room for five copies of which no region has more than two: add regions or cells, or choose survive: Zone"
              rule: "self.databases.all(d, !has(d.survive) || d.survive != 'Region' || self.regions.filter(r, !has(d.regions) || r.name in d.regions || (has(d.primaryRegion) && r.name == d.primaryRegion)).map(r, has(r.witness) && r.witness ? 1 : r.cells > 2 ? 2 : r.cells).sum() >= 5)"
            - message: "survive: ZoneAndNode needs six cells and three zones in each region of the database: add cells and zones, or choose survive: Zone"
              rule: >-
                self.databases.all(d, !has(d.survive) || d.survive != 'ZoneAndNode' ||
                self.regions.all(r, (r.cells >= 6 && has(r.zones) && size(r.zones) >= 3) ||
                (has(d.superRegions) && d.superRegions.exists(s, has(s.survive) && r.name in s.regions)) ||
                (has(d.regions) && !(r.name in d.regions) && has(d.primaryRegion) && r.name !=
                d.primaryRegion)))
            - message: databases[].superRegions[].regions must be among the database's regions
              rule: >-
                self.databases.all(d, !has(d.superRegions) || d.superRegions.all(s,
                self.regions.filter(r, r.name in s.regions && (!has(d.regions) || r.name in d.regions ||
                (has(d.primaryRegion) && r.name == d.primaryRegion))).size() == size(s.regions)))
            - message: "a super region that survives a region needs at least three members, with room for five replicas of which no region has more than two: add members or cells, or give it survive: Zone"
              rule: "self.databases.all(d, !has(d.superRegions) || d.superRegions.all(s, !(has(s.survive) ? s.survive == 'Region' : has(d.survive) && d.survive == 'Region') || self.regions.map(r, !(r.name in s.regions) ? 0 : has(r.witness) && r.witness ? 1 : r.cells > 2 ? 2 : r.cells).sum() >= 5))"
            - message: "each member of a super region needs as many cells as there are replicas for survive: Zone, and six cells in three zones for survive: ZoneAndNode"
              rule: "self.databases.all(d, !has(d.superRegions) || d.superRegions.all(s, !has(s.survive) || s.survive == 'Region' || self.regions.all(r, !(r.name in s.regions) || (s.survive == 'Zone' ? r.cells >= self.replicas : r.cells >= 6 && has(r.zones) && size(r.zones) >= 3))))"
            - message: a super region needs a member that is not a witness
              rule: >-
                self.databases.all(d, !has(d.superRegions) || d.superRegions.all(s,
                self.regions.exists(r, r.name in s.regions && !(has(r.witness) && r.witness))))
            - message: "beside regions[].columnar no region or zone may have a name that ends in -columnar: the pods of columnar cells are called so"
              rule: >-
                self.regions.all(a, !has(a.columnar) || self.regions.all(b,
                !b.name.endsWith('-columnar') && (!has(b.zones) || b.zones.all(z, !z.endsWith('-columnar')))))
            - message: schema[].database must be one of databases[].name
              rule: "!has(self.schema) || self.schema.all(s, !has(s.database) || self.databases.exists(d, d.name == s.database))"
            - message: "users[].name is the owner of a database already: remove it from users"
              rule: "!has(self.users) || self.users.all(u, !self.databases.exists(d, d.owner == u.name))"
            - message: "tls.secretName cannot change: running cells would not trust new ones; put the new CA into the same Secret"
              rule: >-
                has(self.clusters) || ((has(self.tls) && has(self.tls.secretName)) ==
                (has(oldSelf.tls) && has(oldSelf.tls.secretName)) && (!has(self.tls) ||
                !has(self.tls.secretName) || self.tls.secretName == oldSelf.tls.secretName))
            - message: "tls.secretName and tls.readyMade exclude each other: give either a CA or the certificates"
              rule: "!has(self.tls) || !has(self.tls.secretName) || !has(self.tls.readyMade) || !self.tls.readyMade"
            - message: "with clusters, and only then, each region names one of them as its cluster: take the regions of a lost cluster out"
              rule: "self.regions.all(r, has(self.clusters) ? has(r.cluster) && self.clusters.exists(c, c.name == r.cluster && !(has(c.lost) && c.lost)) : !has(r.cluster))"
            - message: "clusters and revision go together: begin with revision 1, and raise it with each change"
              rule: has(self.clusters) == has(self.revision)
            - message: "revision cannot fall, and clusters cannot go: to undo a change, give the earlier manifest a higher revision"
              rule: "!has(oldSelf.revision) || (has(self.revision) && self.revision >= oldSelf.revision)"
            - message: "all clusters must trust one CA: set tls.secretName or tls.readyMade"
              rule: "!has(self.clusters) || (has(self.tls) && (has(self.tls.secretName) || (has(self.tls.readyMade) && self.tls.readyMade)))"
            - message: "all clusters must know the same passwords: set operatorSecretName, and secretName in each of databases and users"
              rule: "!has(self.clusters) || (has(self.operatorSecretName) && self.databases.all(d, has(d.secretName)) && (!has(self.users) || self.users.all(u, has(u.secretName))))"
            - message: "hibernate is for a Database in one Kubernetes cluster, because all cells must stop together: leave it out"
              rule: "!has(self.hibernate) || !self.hibernate || !has(self.clusters)"
            - message: "hibernate and migrateFrom exclude each other, because the source would keep its log meanwhile: finish the migration first"
              rule: "!has(self.hibernate) || !self.hibernate || self.databases.all(d, !has(d.migrateFrom))"
          status:
            default:
              observedGeneration: -1
            description: What the operator last saw.
            nullable: true
            properties:
              backups:
                description: >-
                  What can be restored, for each database and location that this cluster has
                  backed up.
                items:
                  description: The moments that the backups of a database in one location cover.
                  properties:
                    database:
                      description: Without it, the whole cluster.
                      nullable: true
                      type: string
                    firstRestorable:
                      description: The oldest moment. `SHOW BACKUPS` says whether all moments after it are covered.
                      nullable: true
                      type: string
                    lastRestorable:
                      description: The newest moment.
                      nullable: true
                      type: string
                    location:
                      description: The location's name in SQL.
                      type: string
                  required:
                  - location
                  type: object
                type: array
              cells:
                description: Ready cells of those wanted in this Kubernetes cluster, such as 9/9.
                nullable: true
                type: string
              clusterId:
                description: The cluster's own id, as its cells know it.
                nullable: true
                type: string
              clusters:
                description: The cells of each of `spec.clusters`.
                items:
                  description: A cluster, as the cells' registry shows it.
                  properties:
                    cells:
                      description: Cells that the manifest gives it.
                      format: int32
                      type: integer
                    live:
                      description: Its cells that send heartbeats.
                      format: int32
                      type: integer
                    name:
                      type: string
                  required:
                  - cells
                  - live
                  - name
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              conditions:
                description: >-
                  Ready, Progressing and Degraded, with a reason for programs and a message for
                  people. With a BackupLocation or a BackupSchedule also BackupCurrent and
                  RestoreProven. With `spec.clusters` also PeersReachable and ManifestCurrent. With a
                  restricted database, a super region or a ResidencyReport also ResidencyHolds. With
                  `spec.hibernate` also Hibernated, and no Ready once that is true. Reconciling and
                  Stalled are present only while they are true.
                items:
                  description: >-
                    Condition contains details for one aspect of the current state of this API
                    Resource.
                  properties:
                    lastTransitionTime:
                      description: >-
                        lastTransitionTime is the last time the condition transitioned from one status
                        to another. This should be when the underlying condition changed.  If that is not
                        known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: >-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      type: string
                    observedGeneration:
                      description: >-
                        observedGeneration represents the .metadata.generation that the condition was
                        set based upon. For instance, if .metadata.generation is currently 12, but the
                        .status.conditions[x].observedGeneration is 9, the condition is out of date with
                        respect to the current state of the instance.
                      format: int64
                      type: integer
                    reason:
                      description: >-
                        reason contains a programmatic identifier indicating the reason for the
                        condition's last transition. Producers of specific condition types may define expected
                        values and meanings for this field, and whether the values are considered a
                        guaranteed API. The value should be a CamelCase string. This field may not be empty.
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              endpoint:
                description: Where clients connect.
                nullable: true
                properties:
                  host:
                    type: string
                  port:
                    format: int32
                    type: integer
                  secretName:
                    description: The Secret with everything that an application needs.
                    type: string
                required:
                - host
                - port
                - secretName
                type: object
              image:
                description: The image that cells and routers have, or are getting.
                nullable: true
                type: string
              migrations:
                description: The stage and lag of each database with `migrateFrom`.
                items:
                  description: The progress of a database with `migrateFrom`.
                  properties:
                    database:
                      description: Its name in SQL.
                      type: string
                    error:
                      description: Why the migration does not advance.
                      nullable: true
                      type: string
                    lagSeconds:
                      description: How far the database is behind its source. Absent while that is unknown.
                      format: int64
                      nullable: true
                      type: integer
                    percent:
                      description: The estimated share of the rows that are copied, while Copying.
                      format: int32
                      nullable: true
                      type: integer
                    stage:
                      description: "Copying includes the schema and the indexes. Streaming allows a cut-over. Returned: the source has the writes for good."
                      enum:
                      - Pending
                      - Copying
                      - Streaming
                      - CutOver
                      - Returned
                      type: string
                  required:
                  - database
                  - stage
                  type: object
                type: array
              observedGeneration:
                description: The generation of the spec that all of this is about.
                format: int64
                nullable: true
                type: integer
              operation:
                description: The one change that goes on now.
                nullable: true
                properties:
                  kind:
                    description: >-
                      Initialize, Start, AddCells, RemoveCells, RollCells, FinishUpgrade,
                      SetReplicas, RemoveRouters, Reshard, AwaitApproval, Hibernate, Hibernated or Wake.
                    type: string
                  message:
                    description: What it works at now, and how far it is.
                    type: string
                required:
                - kind
                - message
                type: object
              pendingVersion:
                description: The version of an upgrade that is not finished yet.
                nullable: true
                type: string
              plans:
                description: >-
                  The changes that wait for `spec.approvedPlans`, and a removal of cells that has
                  begun.
                items:
                  description: What a change would move.
                  properties:
                    change:
                      description: The statement, or what becomes of the cells.
                      type: string
                    effects:
                      description: >-
                        What moves where, how long that takes, what is at risk meanwhile, and what is
                        refused.
                      items:
                        type: string
                      type: array
                    emptying:
                      description: The cells that go, once their removal is approved and has begun.
                      items:
                        type: string
                      type: array
                    hash:
                      description: >-
                        Of the change and its rounded totals. In `spec.approvedPlans`, it lets the
                        change run.
                      type: string
                    kind:
                      description: What sort of change it is.
                      enum:
                      - Statement
                      - AddCells
                      - RemoveCells
                      - SetReplicas
                      - WidenBorder
                      type: string
                  required:
                  - change
                  - effects
                  - hash
                  - kind
                  type: object
                type: array
              purges:
                description: The newest purge of each database with `purge`.
                items:
                  description: The purges of one database, from `meridian_catalog.purges`.
                  properties:
                    database:
                      description: Its name in SQL.
                      type: string
                    heldBackBy:
                      description: The slot, backup, job or period that it waits for.
                      nullable: true
                      type: string
                    incompleteBecause:
                      description: The cells and objects that make it incomplete.
                      items:
                        type: string
                      type: array
                    jobId:
                      description: The job of the newest purge, which the fields below describe.
                      format: int64
                      nullable: true
                      type: integer
                    purgedBefore:
                      description: "Data that was deleted or overwritten before this time is in no file of any cell. Absent: no purge has been complete yet."
                      nullable: true
                      type: string
                    started:
                      description: When it started.
                      nullable: true
                      type: string
                    state:
                      description: One of running, paused, complete, incomplete, failed and cancelled.
                      nullable: true
                      type: string
                    step:
                      description: Its current step, until it ends.
                      nullable: true
                      type: string
                  required:
                  - database
                  type: object
                type: array
              regions:
                description: The same for each region, and how to reach its routers.
                items:
                  description: "A region: its cells, and where its clients connect."
                  properties:
                    cells:
                      description: Wanted.
                      format: int32
                      type: integer
                    host:
                      description: Reaches the region's routers alone, on the port of `endpoint`.
                      nullable: true
                      type: string
                    name:
                      type: string
                    ready:
                      format: int32
                      type: integer
                  required:
                  - cells
                  - name
                  - ready
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              reshards:
                description: Tables on their way to the shard key of the spec.
                items:
                  description: A table on its way to the shard key of the spec.
                  properties:
                    database:
                      description: The table's database.
                      type: string
                    from:
                      description: "The old key. Absent: it had none."
                      nullable: true
                      type: string
                    id:
                      description: >-
                        The table's newest `reshard_id` in `meridian_catalog.reshards`. While it is
                        Pending, that is an earlier reshard's.
                      nullable: true
                      type: string
                    message:
                      description: What its job waits for, or why it has failed.
                      nullable: true
                      type: string
                    percent:
                      description: How much of Fill or Verify is done, by estimate.
                      format: int32
                      nullable: true
                      type: integer
                    reversibleUntil:
                      description: Until then, taking the change back reverses it.
                      format: date-time
                      nullable: true
                      type: string
                    stage:
                      description: Where it stands.
                      enum:
                      - Pending
                      - Fill
                      - Verify
                      - Switch
                      - Reversible
                      - Complete
                      - Reversing
                      - Failed
                      type: string
                    table:
                      description: As `tables[].name` has it.
                      type: string
                    to:
                      description: "The new key. Absent: it gets none."
                      nullable: true
                      type: string
                  required:
                  - database
                  - stage
                  - table
                  type: object
                type: array
              routerSelector:
                description: Selects the routers' pods, for autoscalers.
                nullable: true
                type: string
              routers:
                default: 0
                description: Ready routers of this Kubernetes cluster.
                format: int32
                type: integer
              steward:
                description: >-
                  The one of `spec.clusters` whose operator brings SQL to the manifest. What SQL
                  refuses shows in the status there.
                nullable: true
                type: string
              superRegions:
                description: The super regions that are in force, including those that SQL manages.
                items:
                  description: A super region as the catalog has it.
                  properties:
                    database:
                      description: The database that it belongs to.
                      type: string
                    leaving:
                      description: Former members, whose disks may still hold bytes of removed replicas.
                      items:
                        type: string
                      type: array
                    name:
                      description: Its name in SQL.
                      type: string
                    regions:
                      description: Its members.
                      items:
                        type: string
                      type: array
                    survive:
                      description: What may be lost.
                      enum:
                      - Zone
                      - Region
                      - ZoneAndNode
                      nullable: true
                      type: string
                  required:
                  - database
                  - name
                  - regions
                  type: object
                type: array
              unavailableRanges:
                description: "Ranges without a live majority of their replicas: their rows cannot be read or written now."
                format: int64
                nullable: true
                type: integer
              underReplicatedRanges:
                description: Ranges with fewer live replicas than asked for.
                format: int64
                nullable: true
                type: integer
              version:
                description: The version whose features may be used.
                nullable: true
                type: string
            type: object
        required:
        - spec
        title: Database
        type: object
        x-kubernetes-validations:
        - message: "metadata.name must have at most 20 characters, begin with a letter and contain no dot: names of pods begin with it"
          rule: >-
            self.metadata.name.size() <= 20 &&
            self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
    served: true
    storage: true
    subresources:
      scale:
        labelSelectorPath: .status.routerSelector
        specReplicasPath: .spec.routers.replicas
        statusReplicasPath: .status.routers
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: policymodules.meridiandb.dev
spec:
  group: meridiandb.dev
  names:
    categories:
    - meridian
    kind: PolicyModule
    plural: policymodules
    singular: policymodule
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.databaseRef
      name: Database
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - jsonPath: .status.kind
      name: Kind
      type: string
    - description: bytes of its code
      jsonPath: .status.size
      name: Size
      type: integer
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: "A policy in WebAssembly: it says in which region the rows of a table live, or where in the table they lie. The database tests it first; one that is refused changes nothing. Its name in SQL is metadata.name with underscores for hyphens. Deleted, it stays in the database, since tables may need it: DROP POLICY MODULE takes it out."
        properties:
          spec:
            description: A policy module of a database.
            properties:
              builtin:
                description: "The code comes with the database: by-country, by-column, deny-list, hash, hash-buckets, geo or tenant. An upgrade does not change what is in force."
                maxLength: 63
                minLength: 1
                nullable: true
                type: string
              bytes:
                description: "The code, in base64: WebAssembly as a compiler leaves it, or a component."
                format: byte
                nullable: true
                type: string
              configMapRef:
                description: The code is there. What changes in it is taken over.
                nullable: true
                properties:
                  key:
                    description: As `kubectl create configmap NAME --from-file=KEY=FILE` makes it.
                    maxLength: 253
                    minLength: 1
                    type: string
                  name:
                    maxLength: 253
                    minLength: 1
                    type: string
                required:
                - key
                - name
                type: object
              database:
                default: app
                description: The database in it whose tables can use the module.
                maxLength: 40
                minLength: 1
                type: string
              databaseRef:
                description: The Database, in the same namespace.
                maxLength: 20
                minLength: 1
                type: string
              kind:
                description: What a module is for.
                enum:
                - ShardKey
                - Residency
                nullable: true
                type: string
              mode:
                default: Enforce
                description: Whether the tables that name it in the Database follow it.
                enum:
                - Enforce
                - Monitor
                type: string
              oci:
                description: The code is an artifact in an OCI registry.
                nullable: true
                properties:
                  caSecretName:
                    description: >-
                      A Secret whose key `ca.crt` has the registry's CA. It is trusted beside the CAs
                      of the operator's image.
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                  plainHttp:
                    description: >-
                      Connects without TLS. The digest still protects the code, but credentials
                      travel in clear text.
                    nullable: true
                    type: boolean
                  pullSecretName:
                    description: >-
                      A Secret of type kubernetes.io/dockerconfigjson with the credentials for the
                      registry.
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                  reference:
                    description: "`REGISTRY/REPOSITORY@sha256:DIGEST`, with the digest of the manifest. A tag before the `@` is ignored."
                    maxLength: 500
                    type: string
                    x-kubernetes-validations:
                    - message: "reference must be REGISTRY/REPOSITORY@sha256:DIGEST, because a tag can move: `oras resolve` prints the digest"
                      rule: >-
                        self.matches('^[-a-zA-Z0-9.]+(:[0-9]+)?(/[a-z0-9][-a-z0-9._]*)+(:[-a-zA-Z0-9._]+)?@sha256:[0-9a-f]{64}$')
                required:
                - reference
                type: object
              settings:
                additionalProperties:
                  type: string
                description: What the module asks for. It refuses what it does not know.
                type: object
            required:
            - databaseRef
            type: object
            x-kubernetes-validations:
            - message: >-
                the module's code comes from exactly one of bytes, configMapRef and builtin, or
                from oci alone
              rule: "[has(self.bytes), has(self.configMapRef), has(self.builtin), has(self.oci)].filter(x, x).size() == 1"
            - message: "databaseRef and database cannot change, since tables there use the module: make another PolicyModule"
              rule: self.databaseRef == oldSelf.databaseRef && self.database == oldSelf.database
            - message: "mode: Monitor is for kind: Residency, since a shard key says where a row is found again"
              rule: self.mode == 'Enforce' || !has(self.kind) || self.kind == 'Residency'
          status:
            default:
              observedGeneration: -1
            description: What the operator last saw.
            nullable: true
            properties:
              conditions:
                description: "Ready: the database has the module as the spec says. SettingsKnown: columns and regions have the names in its settings; it is there while tables use the module. With a reason for programs and the database's own words for people."
                items:
                  description: >-
                    Condition contains details for one aspect of the current state of this API
                    Resource.
                  properties:
                    lastTransitionTime:
                      description: >-
                        lastTransitionTime is the last time the condition transitioned from one status
                        to another. This should be when the underlying condition changed.  If that is not
                        known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: >-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      type: string
                    observedGeneration:
                      description: >-
                        observedGeneration represents the .metadata.generation that the condition was
                        set based upon. For instance, if .metadata.generation is currently 12, but the
                        .status.conditions[x].observedGeneration is 9, the condition is out of date with
                        respect to the current state of the instance.
                      format: int64
                      type: integer
                    reason:
                      description: >-
                        reason contains a programmatic identifier indicating the reason for the
                        condition's last transition. Producers of specific condition types may define expected
                        values and meanings for this field, and whether the values are considered a
                        guaranteed API. The value should be a CamelCase string. This field may not be empty.
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              kind:
                description: What a module is for.
                enum:
                - ShardKey
                - Residency
                nullable: true
                type: string
              observedGeneration:
                description: The generation of the spec that all of this is about.
                format: int64
                nullable: true
                type: integer
              sha256:
                description: >-
                  Digest of the code that is in force, which is that of before if the spec's is
                  refused.
                nullable: true
                type: string
              size:
                description: Bytes of the code in force.
                format: int64
                nullable: true
                type: integer
            type: object
        required:
        - spec
        title: PolicyModule
        type: object
        x-kubernetes-validations:
        - message: "metadata.name is the module's name in SQL, with underscores for hyphens: it must begin with a letter, have at most 63 characters and no dot"
          rule: self.metadata.name.matches('^[a-z]([-a-z0-9]{0,61}[a-z0-9])?$')
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: backuplocations.meridiandb.dev
spec:
  group: meridiandb.dev
  names:
    categories:
    - meridian
    kind: BackupLocation
    plural: backuplocations
    singular: backuplocation
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.databaseRef
      name: Database
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: >-
          Where each region of a Database keeps its backups. Its name in SQL is
          metadata.name with underscores for hyphens. Routers restart, one after the other, to mount
          the Secrets and volumes of their region. Deleting it deletes no backup.
        properties:
          spec:
            description: Buckets or volumes for backups.
            properties:
              databaseRef:
                description: The Database, in the same namespace.
                maxLength: 20
                minLength: 1
                type: string
              sites:
                description: "A bucket or a volume for each region. A region of a database with `placement: Restricted` must have one of its own, unless its super region has one."
                items:
                  description: A bucket or a volume.
                  properties:
                    account:
                      description: "For Azure: the storage account."
                      maxLength: 63
                      minLength: 1
                      nullable: true
                      type: string
                    ambientIdentity:
                      default: false
                      description: >-
                        Uses the identity that the cloud gives to the routers' pods. Their
                        ServiceAccount has the name of the Database.
                      type: boolean
                    bucketRegion:
                      description: The cloud's name for the region of the bucket, such as eu-west-1.
                      maxLength: 63
                      minLength: 1
                      nullable: true
                      type: string
                    ca:
                      description: Certificates to trust for `endpoint`, as PEM.
                      nullable: true
                      properties:
                        key:
                          maxLength: 253
                          pattern: ^[-_a-zA-Z0-9][-._a-zA-Z0-9]*$
                          type: string
                        name:
                          maxLength: 253
                          pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                          type: string
                      required:
                      - key
                      - name
                      type: object
                    credentials:
                      description: >-
                        For S3, the lines `aws_access_key_id = ...` and `aws_secret_access_key = ...`;
                        for GCS, the JSON key of a service account; for Azure, a line `account_key = ...`
                        or `sas_token = ...`.
                      nullable: true
                      properties:
                        key:
                          maxLength: 253
                          pattern: ^[-_a-zA-Z0-9][-._a-zA-Z0-9]*$
                          type: string
                        name:
                          maxLength: 253
                          pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                          type: string
                      required:
                      - key
                      - name
                      type: object
                    encryptionKey:
                      description: "Keys of at least 32 characters, one on each line. The first encrypts, and all decrypt. Keep a copy outside of this cluster: without it nothing can be restored. Without this field, backups are not encrypted."
                      nullable: true
                      properties:
                        key:
                          maxLength: 253
                          pattern: ^[-_a-zA-Z0-9][-._a-zA-Z0-9]*$
                          type: string
                        name:
                          maxLength: 253
                          pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                          type: string
                      required:
                      - key
                      - name
                      type: object
                    endpoint:
                      description: >-
                        The address of a server that is not the cloud's own, such as
                        `https://minio.storage:9000`.
                      maxLength: 500
                      nullable: true
                      pattern: ^https?://[^ @]+$
                      type: string
                    region:
                      description: >-
                        One of the Database's regions. Only its routers reach the site. Without it, the
                        site takes the rows that have no site of their own and may leave their region,
                        and all routers reach it.
                      maxLength: 30
                      minLength: 1
                      nullable: true
                      type: string
                    superRegion:
                      description: "Instead of `region`: the routers of all members reach the site, so backups go on when one member is lost."
                      nullable: true
                      properties:
                        name:
                          description: Its name in SQL.
                          maxLength: 30
                          minLength: 1
                          pattern: ^[a-z]([-_a-z0-9]*[a-z0-9])?$
                          type: string
                        regions:
                          description: >-
                            The members whose routers serve the site. If the super region exists, a region
                            gets the site's Secrets only while it is a member.
                          items:
                            maxLength: 30
                            minLength: 1
                            type: string
                          maxItems: 16
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: set
                      required:
                      - name
                      - regions
                      type: object
                    url:
                      description: "`s3://bucket/prefix`, `gs://bucket/prefix` or `az://container/prefix`."
                      maxLength: 500
                      nullable: true
                      type: string
                      x-kubernetes-validations:
                      - message: "url begins with s3://, gs:// or az://, and has no user, password or query: those belong into the Secret of credentials"
                        rule: self.matches('^(s3|gs|az)://[^ @?#]+$')
                    volume:
                      description: A folder on a volume, instead of a bucket.
                      nullable: true
                      properties:
                        claimName:
                          description: >-
                            A PersistentVolumeClaim of yours. All routers of the site mount it, so on
                            several nodes it must be ReadWriteMany.
                          maxLength: 253
                          pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                          type: string
                        folder:
                          description: Without it, the top of the volume.
                          maxLength: 200
                          nullable: true
                          pattern: ^[-_a-zA-Z0-9]+(/[-_a-zA-Z0-9]+)*$
                          type: string
                      required:
                      - claimName
                      type: object
                  type: object
                  x-kubernetes-validations:
                  - message: a site has either url or volume
                    rule: has(self.url) != has(self.volume)
                  - message: "a bucket needs either credentials or ambientIdentity: true"
                    rule: "!has(self.url) || has(self.credentials) != self.ambientIdentity"
                  - message: >-
                      credentials, ambientIdentity, endpoint, bucketRegion, account and ca are for a
                      url, not for a volume
                    rule: "!has(self.volume) || !(has(self.credentials) || self.ambientIdentity || has(self.endpoint) || has(self.bucketRegion) || has(self.account) || has(self.ca))"
                  - message: a site is for either a region or a superRegion
                    rule: "!has(self.region) || !has(self.superRegion)"
                maxItems: 17
                minItems: 1
                type: array
            required:
            - databaseRef
            - sites
            type: object
            x-kubernetes-validations:
            - message: a region has one site, and only one site may be without a region
              rule: "self.sites.all(a, has(a.superRegion) || self.sites.exists_one(b, has(a.region) ? has(b.region) && a.region == b.region : !has(b.region) && !has(b.superRegion)))"
            - message: a super region has one site
              rule: >-
                self.sites.all(a, !has(a.superRegion) || self.sites.exists_one(b,
                has(b.superRegion) && a.superRegion.name == b.superRegion.name))
          status:
            default:
              observedGeneration: -1
            description: What the operator last saw.
            nullable: true
            properties:
              conditions:
                description: "Ready: the database has it as the spec says. With a reason for programs and a message for people."
                items:
                  description: >-
                    Condition contains details for one aspect of the current state of this API
                    Resource.
                  properties:
                    lastTransitionTime:
                      description: >-
                        lastTransitionTime is the last time the condition transitioned from one status
                        to another. This should be when the underlying condition changed.  If that is not
                        known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: >-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      type: string
                    observedGeneration:
                      description: >-
                        observedGeneration represents the .metadata.generation that the condition was
                        set based upon. For instance, if .metadata.generation is currently 12, but the
                        .status.conditions[x].observedGeneration is 9, the condition is out of date with
                        respect to the current state of the instance.
                      format: int64
                      type: integer
                    reason:
                      description: >-
                        reason contains a programmatic identifier indicating the reason for the
                        condition's last transition. Producers of specific condition types may define expected
                        values and meanings for this field, and whether the values are considered a
                        guaranteed API. The value should be a CamelCase string. This field may not be empty.
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              observedGeneration:
                description: The generation of the spec that all of this is about.
                format: int64
                nullable: true
                type: integer
            type: object
        required:
        - spec
        title: BackupLocation
        type: object
        x-kubernetes-validations:
        - message: "metadata.name is the location's name in SQL, with underscores for hyphens: it must begin with a letter, have at most 63 characters and no dot"
          rule: self.metadata.name.matches('^[a-z]([-a-z0-9]{0,61}[a-z0-9])?$')
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: backupschedules.meridiandb.dev
spec:
  group: meridiandb.dev
  names:
    categories:
    - meridian
    kind: BackupSchedule
    plural: backupschedules
    singular: backupschedule
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.databaseRef
      name: Database
      type: string
    - jsonPath: .spec.location
      name: Location
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: >-
          Full and incremental backups, and a continuous log between them. The database
          runs them itself, also while no operator does. Its name in SQL is k8s_ and
          metadata.name with underscores for hyphens. Deleting it ends the schedule, and deletes
          no backup. The status of the Database says what can be restored.
        properties:
          spec:
            description: When a database is backed up, and for how long that is kept.
            properties:
              continuous:
                default: true
                description: Writes all changes between the backups too, so that any second can be restored.
                type: boolean
              database:
                description: The database in it. Without it, all of them, with the roles.
                maxLength: 63
                minLength: 1
                nullable: true
                type: string
              databaseRef:
                description: The Database, in the same namespace.
                maxLength: 20
                minLength: 1
                type: string
              full:
                default: "@daily"
                description: "When a full backup begins: five fields of cron in UTC, `@hourly`, `@daily`, `@weekly`, `@monthly`, or such as `@every 6 h`. The first begins at once."
                maxLength: 100
                minLength: 1
                type: string
              hold:
                default: 24h
                description: >-
                  For so long the cells keep old versions of rows for a bucket that takes
                  nothing. After that the schedule begins anew with a full backup, and the time between
                  cannot be restored.
                pattern: ^[1-9][0-9]{0,5}[smhdw]$
                type: string
              incremental:
                description: When an incremental backup begins, written like `full`.
                maxLength: 100
                minLength: 1
                nullable: true
                type: string
              location:
                description: A BackupLocation of the same Database.
                maxLength: 63
                minLength: 1
                type: string
              logEvery:
                default: 10s
                description: >-
                  How often the continuous log is written, from 1s to 1h. Durations are a number
                  and one of s, m, h, d and w.
                pattern: ^[1-9][0-9]{0,5}[smhdw]$
                type: string
              paused:
                default: false
                description: Nothing is backed up while this is true.
                type: boolean
              retention:
                default: 7d
                description: Every moment of this long stays restorable. The newest full backup always stays.
                pattern: ^[1-9][0-9]{0,5}[smhdw]$
                type: string
              verify:
                description: >-
                  When the newest backup is verified, written like `full`. The Database's
                  condition RestoreProven says how that ended.
                maxLength: 100
                minLength: 1
                nullable: true
                type: string
              verifyLevel:
                description: How far a backup is verified.
                enum:
                - Hashes
                - Decode
                - Restore
                nullable: true
                type: string
            required:
            - databaseRef
            - location
            type: object
            x-kubernetes-validations:
            - message: verifyLevel needs verify, which says when
              rule: "!has(self.verifyLevel) || has(self.verify)"
            - message: "verifyLevel: Restore is for one database: name it, or choose Decode"
              rule: "!has(self.verifyLevel) || self.verifyLevel != 'Restore' || has(self.database)"
          status:
            default:
              observedGeneration: -1
            description: What the operator last saw.
            nullable: true
            properties:
              conditions:
                description: "Ready: the database has it as the spec says. With a reason for programs and a message for people."
                items:
                  description: >-
                    Condition contains details for one aspect of the current state of this API
                    Resource.
                  properties:
                    lastTransitionTime:
                      description: >-
                        lastTransitionTime is the last time the condition transitioned from one status
                        to another. This should be when the underlying condition changed.  If that is not
                        known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: >-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      type: string
                    observedGeneration:
                      description: >-
                        observedGeneration represents the .metadata.generation that the condition was
                        set based upon. For instance, if .metadata.generation is currently 12, but the
                        .status.conditions[x].observedGeneration is 9, the condition is out of date with
                        respect to the current state of the instance.
                      format: int64
                      type: integer
                    reason:
                      description: >-
                        reason contains a programmatic identifier indicating the reason for the
                        condition's last transition. Producers of specific condition types may define expected
                        values and meanings for this field, and whether the values are considered a
                        guaranteed API. The value should be a CamelCase string. This field may not be empty.
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              observedGeneration:
                description: The generation of the spec that all of this is about.
                format: int64
                nullable: true
                type: integer
            type: object
        required:
        - spec
        title: BackupSchedule
        type: object
        x-kubernetes-validations:
        - message: "metadata.name becomes the schedule's name in SQL: it must begin with a letter, have at most 50 characters and no dot"
          rule: self.metadata.name.matches('^[a-z]([-a-z0-9]{0,48}[a-z0-9])?$')
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: backups.meridiandb.dev
spec:
  group: meridiandb.dev
  names:
    categories:
    - meridian
    kind: Backup
    plural: backups
    singular: backup
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.databaseRef
      name: Database
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: State
      type: string
    - jsonPath: .status.job.percent
      name: Percent
      type: integer
    - jsonPath: .status.job.moment
      name: Moment
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: "One backup, made once. Deleting this resource neither stops the job nor deletes files: CANCEL JOB and DROP BACKUP SERIES do that. No schedule's retention deletes it."
        properties:
          spec:
            description: One backup.
            properties:
              database:
                description: The database in it. Without it, all of them, with the roles.
                maxLength: 63
                minLength: 1
                nullable: true
                type: string
              databaseRef:
                description: The Database, in the same namespace.
                maxLength: 20
                minLength: 1
                type: string
              incremental:
                default: false
                description: >-
                  Only what has changed since the last backup. Where there is none to build on,
                  the backup is a full one.
                type: boolean
              location:
                description: A BackupLocation of the same Database.
                maxLength: 63
                minLength: 1
                type: string
            required:
            - databaseRef
            - location
            type: object
            x-kubernetes-validations:
            - message: "a Backup runs once, so its spec cannot change: make another"
              rule: self == oldSelf
          status:
            default:
              observedGeneration: -1
            description: What the operator last saw.
            nullable: true
            properties:
              conditions:
                description: "Ready: the job has succeeded. The reasons Succeeded, Failed and Cancelled are final; any other says what is waited for."
                items:
                  description: >-
                    Condition contains details for one aspect of the current state of this API
                    Resource.
                  properties:
                    lastTransitionTime:
                      description: >-
                        lastTransitionTime is the last time the condition transitioned from one status
                        to another. This should be when the underlying condition changed.  If that is not
                        known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: >-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      type: string
                    observedGeneration:
                      description: >-
                        observedGeneration represents the .metadata.generation that the condition was
                        set based upon. For instance, if .metadata.generation is currently 12, but the
                        .status.conditions[x].observedGeneration is 9, the condition is out of date with
                        respect to the current state of the instance.
                      format: int64
                      type: integer
                    reason:
                      description: >-
                        reason contains a programmatic identifier indicating the reason for the
                        condition's last transition. Producers of specific condition types may define expected
                        values and meanings for this field, and whether the values are considered a
                        guaranteed API. The value should be a CamelCase string. This field may not be empty.
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              job:
                description: The job in the database, once it has begun.
                nullable: true
                properties:
                  bytes:
                    description: Bytes, once it has ended.
                    format: int64
                    nullable: true
                    type: integer
                  id:
                    description: As `SHOW JOBS` and `CANCEL JOB` know it.
                    type: string
                  kind:
                    description: full, incremental or restore.
                    type: string
                  moment:
                    description: The moment that was backed up or restored.
                    nullable: true
                    type: string
                  percent:
                    description: How far it is.
                    format: int32
                    type: integer
                  rows:
                    description: Rows, once it has ended.
                    format: int64
                    nullable: true
                    type: integer
                  series:
                    description: The series that it belongs to, as in `SHOW BACKUPS`.
                    nullable: true
                    type: string
                required:
                - id
                - kind
                - percent
                type: object
              observedGeneration:
                description: The generation of the spec that all of this is about.
                format: int64
                nullable: true
                type: integer
            type: object
        required:
        - spec
        title: Backup
        type: object
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: restores.meridiandb.dev
spec:
  group: meridiandb.dev
  names:
    categories:
    - meridian
    kind: Restore
    plural: restores
    singular: restore
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.databaseRef
      name: Database
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: State
      type: string
    - jsonPath: .status.job.percent
      name: Percent
      type: integer
    - jsonPath: .status.job.moment
      name: Moment
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: >-
          Makes a new database from a backup, once. It never overwrites one. Deleting
          this resource neither stops the job nor drops the database.
        properties:
          spec:
            description: One restore.
            properties:
              acceptProblems:
                default: false
                description: >-
                  Opens the database although its check finds that rows, indexes and constraints
                  disagree.
                type: boolean
              databaseRef:
                description: The Database that gets the new database, in the same namespace.
                maxLength: 20
                minLength: 1
                type: string
              from:
                description: >-
                  The backup. Without `database` in it, all databases and roles of a backup of
                  the whole cluster.
                properties:
                  asOf:
                    description: >-
                      The moment, such as 2027-01-05T14:02:00Z. Without it, the newest that can be
                      restored.
                    format: date-time
                    maxLength: 40
                    nullable: true
                    type: string
                  database:
                    description: The name that the database had when it was backed up.
                    maxLength: 63
                    minLength: 1
                    nullable: true
                    type: string
                  location:
                    description: A BackupLocation of the Database that is restored into.
                    maxLength: 63
                    minLength: 1
                    type: string
                  regionMap:
                    additionalProperties:
                      type: string
                    description: "For each region of the backup that is to become another: its name, and the new one. The new region's site must be the old region's bucket."
                    type: object
                  series:
                    description: >-
                      Says which one is meant, if several databases of that name were backed up
                      there. `SHOW BACKUPS` lists the series.
                    nullable: true
                    pattern: ^[0-9a-f]{16}$
                    type: string
                  survive:
                    allOf:
                    - enum:
                      - Zone
                      - None
                    description: >-
                      Lowers the survival goal, so that fewer cells suffice. With None, ranges start
                      with one replica.
                    nullable: true
                    type: string
                  withoutRegions:
                    description: Regions whose bucket or key is lost. Their rows are not restored.
                    items:
                      maxLength: 63
                      minLength: 1
                      type: string
                    maxItems: 16
                    minItems: 1
                    nullable: true
                    type: array
                required:
                - location
                type: object
              intoDatabase:
                description: Restores `tables` into this existing database, instead of creating a new one.
                maxLength: 63
                minLength: 1
                nullable: true
                type: string
              newName:
                description: The name of the new database. Without it, the name that it had.
                maxLength: 63
                minLength: 1
                nullable: true
                type: string
              newTableName:
                description: The name of the one restored table in `intoDatabase`.
                maxLength: 63
                minLength: 1
                nullable: true
                type: string
              skipExisting:
                default: false
                description: A restore of all databases leaves out those that exist, instead of failing.
                type: boolean
              tables:
                description: Only these tables, each as `orders` or `sales.orders`, without quotes.
                items:
                  maxLength: 127
                  minLength: 1
                  type: string
                maxItems: 100
                minItems: 1
                nullable: true
                type: array
            required:
            - databaseRef
            - from
            type: object
            x-kubernetes-validations:
            - message: "a Restore runs once, so its spec cannot change: make another"
              rule: self == oldSelf
            - message: newName and tables need from.database
              rule: has(self.from.database) || !(has(self.newName) || has(self.tables))
            - message: "skipExisting is for a restore of all databases: leave out from.database"
              rule: "!has(self.from.database) || !self.skipExisting"
            - message: intoDatabase needs tables, and excludes newName
              rule: "!has(self.intoDatabase) || (has(self.tables) && !has(self.newName))"
            - message: newTableName needs intoDatabase and exactly one table
              rule: "!has(self.newTableName) || (has(self.intoDatabase) && has(self.tables) && size(self.tables) == 1)"
          status:
            default:
              observedGeneration: -1
            description: What the operator last saw.
            nullable: true
            properties:
              conditions:
                description: "Ready: the job has succeeded. The reasons Succeeded, Failed and Cancelled are final; any other says what is waited for."
                items:
                  description: >-
                    Condition contains details for one aspect of the current state of this API
                    Resource.
                  properties:
                    lastTransitionTime:
                      description: >-
                        lastTransitionTime is the last time the condition transitioned from one status
                        to another. This should be when the underlying condition changed.  If that is not
                        known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: >-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      type: string
                    observedGeneration:
                      description: >-
                        observedGeneration represents the .metadata.generation that the condition was
                        set based upon. For instance, if .metadata.generation is currently 12, but the
                        .status.conditions[x].observedGeneration is 9, the condition is out of date with
                        respect to the current state of the instance.
                      format: int64
                      type: integer
                    reason:
                      description: >-
                        reason contains a programmatic identifier indicating the reason for the
                        condition's last transition. Producers of specific condition types may define expected
                        values and meanings for this field, and whether the values are considered a
                        guaranteed API. The value should be a CamelCase string. This field may not be empty.
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              job:
                description: The job in the database, once it has begun.
                nullable: true
                properties:
                  bytes:
                    description: Bytes, once it has ended.
                    format: int64
                    nullable: true
                    type: integer
                  id:
                    description: As `SHOW JOBS` and `CANCEL JOB` know it.
                    type: string
                  kind:
                    description: full, incremental or restore.
                    type: string
                  moment:
                    description: The moment that was backed up or restored.
                    nullable: true
                    type: string
                  percent:
                    description: How far it is.
                    format: int32
                    type: integer
                  rows:
                    description: Rows, once it has ended.
                    format: int64
                    nullable: true
                    type: integer
                  series:
                    description: The series that it belongs to, as in `SHOW BACKUPS`.
                    nullable: true
                    type: string
                required:
                - id
                - kind
                - percent
                type: object
              observedGeneration:
                description: The generation of the spec that all of this is about.
                format: int64
                nullable: true
                type: integer
            type: object
        required:
        - spec
        title: Restore
        type: object
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: residencyreports.meridiandb.dev
spec:
  group: meridiandb.dev
  names:
    categories:
    - meridian
    kind: ResidencyReport
    plural: residencyreports
    singular: residencyreport
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.databaseRef
      name: Database
      type: string
    - jsonPath: .status.last.verdict
      name: Verdict
      type: string
    - jsonPath: .status.last.at
      name: Made
      type: date
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: >-
          At intervals, every cell searches its disk for rows that its region may not
          hold, and signs what it has found. The operator checks the signatures, keeps each
          report in a ConfigMap, and sets the Database's condition ResidencyHolds. Any change
          of the spec makes a report at once. Deleting the resource deletes no report.
        properties:
          spec:
            description: Which database is reported on, and how often.
            properties:
              database:
                description: The database in it. Without it, the first of its `databases`.
                maxLength: 63
                minLength: 1
                nullable: true
                type: string
              databaseRef:
                description: The Database, in the same namespace.
                maxLength: 20
                minLength: 1
                type: string
              every:
                default: 24h
                description: "The time between two reports: a number and one of m, h, d and w. A report that is not clean is repeated after five minutes, then after ten, and so on."
                pattern: ^[1-9][0-9]{0,5}[mhdw]$
                type: string
              keep:
                default: 30
                description: >-
                  So many reports stay, each in a ConfigMap of up to 1 MiB. One whose label
                  meridiandb.dev/residency-report is taken off stays for good.
                format: int32
                maximum: 400.0
                minimum: 1.0
                type: integer
              paused:
                default: false
                description: No report is made while this is true.
                type: boolean
            required:
            - databaseRef
            type: object
          status:
            default:
              observedGeneration: -1
            description: "What the operator last saw. It is not signed: the evidence is the report itself."
            nullable: true
            properties:
              conditions:
                description: "Ready: the last report that was due is made and stored, whatever its verdict."
                items:
                  description: >-
                    Condition contains details for one aspect of the current state of this API
                    Resource.
                  properties:
                    lastTransitionTime:
                      description: >-
                        lastTransitionTime is the last time the condition transitioned from one status
                        to another. This should be when the underlying condition changed.  If that is not
                        known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: >-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      type: string
                    observedGeneration:
                      description: >-
                        observedGeneration represents the .metadata.generation that the condition was
                        set based upon. For instance, if .metadata.generation is currently 12, but the
                        .status.conditions[x].observedGeneration is 9, the condition is out of date with
                        respect to the current state of the instance.
                      format: int64
                      type: integer
                    reason:
                      description: >-
                        reason contains a programmatic identifier indicating the reason for the
                        condition's last transition. Producers of specific condition types may define expected
                        values and meanings for this field, and whether the values are considered a
                        guaranteed API. The value should be a CamelCase string. This field may not be empty.
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              failedAt:
                description: When the last attempt failed. The next one follows five minutes later.
                format: date-time
                nullable: true
                type: string
              last:
                description: The newest report.
                nullable: true
                properties:
                  at:
                    description: Its moment.
                    format: date-time
                    type: string
                  configMap:
                    description: >-
                      The ConfigMap that has it as `report.json` and, if there is room, as
                      `report.html`.
                    nullable: true
                    type: string
                  database:
                    description: The database that it is about.
                    type: string
                  databaseUid:
                    description: >-
                      The Database that it is about. A later one of the same name needs a report of
                      its own.
                    type: string
                  digest:
                    description: The digest that names it, on its page too.
                    type: string
                  findings:
                    description: Its five gravest findings.
                    items:
                      type: string
                    type: array
                  generation:
                    description: The generation of the spec that it was made for.
                    format: int64
                    type: integer
                  repeats:
                    description: How many reports in a row before it were not clean.
                    format: int32
                    type: integer
                  restricted:
                    description: That database had the placement Restricted.
                    type: boolean
                  superRegions:
                    description: The members of each super region that the database had.
                    items:
                      items:
                        type: string
                      type: array
                    type: array
                  verdict:
                    description: What it says.
                    enum:
                    - Clean
                    - Unrestricted
                    - Leaving
                    - Exported
                    - Incomplete
                    - Violated
                    type: string
                  violatedAt:
                    description: >-
                      When a report last found a violation, unless a complete one has found none
                      since.
                    format: date-time
                    nullable: true
                    type: string
                required:
                - at
                - database
                - databaseUid
                - digest
                - generation
                - repeats
                - restricted
                - verdict
                type: object
              observedGeneration:
                description: The generation of the spec that the conditions are about.
                format: int64
                nullable: true
                type: integer
            type: object
        required:
        - spec
        title: ResidencyReport
        type: object
        x-kubernetes-validations:
        - message: "metadata.name becomes a label of the reports: it must have at most 63 characters"
          rule: self.metadata.name.size() <= 63
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: databaseroles.meridiandb.dev
spec:
  group: meridiandb.dev
  names:
    categories:
    - meridian
    kind: DatabaseRole
    plural: databaseroles
    singular: databaserole
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.databaseRef
      name: Database
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - jsonPath: .status.secretName
      name: Secret
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: >-
          A role with its log-in, memberships, settings and grants. The operator restores
          whatever SQL removes of these, and revokes only what this resource has declared.
          Deleting the resource ends the role's log-in.
        properties:
          spec:
            description: A role of a Database.
            properties:
              adopt:
                default: false
                description: >-
                  Takes over a role that exists already. Its attributes and its log-in are
                  replaced, and its other privileges stay.
                type: boolean
              bypassRls:
                default: false
                description: The attribute BYPASSRLS.
                type: boolean
              certificate:
                description: >-
                  The role logs in with a client certificate, which the operator issues and
                  renews.
                nullable: true
                type: boolean
              connectionLimit:
                description: >-
                  The most sessions that it may have on each router. Without it, there is no
                  limit.
                format: int32
                maximum: 100000.0
                minimum: 0.0
                nullable: true
                type: integer
              createDb:
                default: false
                description: The attribute CREATEDB.
                type: boolean
              createRole:
                default: false
                description: The attribute CREATEROLE.
                type: boolean
              databaseRef:
                description: The Database, in the same namespace.
                maxLength: 20
                minLength: 1
                type: string
              grants:
                description: >-
                  Its privileges. Each grant includes CONNECT on the database and USAGE on the
                  schema.
                items:
                  description: Privileges in one schema.
                  properties:
                    allTables:
                      default: false
                      description: >-
                        All tables, views and sequences of the schema. Those that the database's or the
                        schema's owner creates are included at once, and others within a minute.
                      type: boolean
                    create:
                      default: false
                      description: The role may create objects in the schema.
                      type: boolean
                    database:
                      description: The database's name in SQL.
                      maxLength: 63
                      minLength: 1
                      type: string
                    privileges:
                      description: >-
                        The privileges on those tables. On their sequences, SELECT gives SELECT, and
                        INSERT or UPDATE gives USAGE.
                      items:
                        description: A privilege on a table.
                        enum:
                        - SELECT
                        - INSERT
                        - UPDATE
                        - DELETE
                        - TRUNCATE
                        - REFERENCES
                        - TRIGGER
                        type: string
                      maxItems: 7
                      minItems: 1
                      type: array
                    schema:
                      default: public
                      description: The schema's name, without quotes.
                      maxLength: 63
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                      - message: "system schemas take no grants: put pg_monitor into inRoles instead"
                        rule: "!self.startsWith('pg_') && !(self in ['information_schema', 'meridian_catalog'])"
                    tables:
                      description: >-
                        Tables and views, without quotes, with the sequences of their serial columns.
                        One that does not exist yet is waited for.
                      items:
                        maxLength: 63
                        minLength: 1
                        type: string
                      maxItems: 100
                      minItems: 1
                      type: array
                  required:
                  - database
                  type: object
                  x-kubernetes-validations:
                  - message: tables and allTables exclude each other
                    rule: "!has(self.tables) || !self.allTables"
                  - message: "privileges go with tables or allTables: give both, or neither for the schema alone"
                    rule: has(self.privileges) == (has(self.tables) || self.allTables)
                maxItems: 32
                type: array
              inRoles:
                description: >-
                  The roles that it is a member of. None may lead to a superuser. One that does
                  not exist yet is waited for.
                items:
                  maxLength: 63
                  minLength: 1
                  type: string
                maxItems: 64
                type: array
                x-kubernetes-list-type: set
              inherit:
                description: Whether it has the privileges of its roles without SET ROLE. Without it, true.
                nullable: true
                type: boolean
              name:
                description: The role's name in SQL. Without it, metadata.name with underscores for hyphens.
                maxLength: 63
                minLength: 1
                nullable: true
                pattern: ^[A-Za-z0-9_][-A-Za-z0-9_.@]*$
                type: string
              password:
                description: The role logs in with a password. `{}` generates one.
                nullable: true
                properties:
                  secretName:
                    description: >-
                      A Secret of yours whose key `password` is the password, which is not copied to
                      the role's Secret. A Database with `clusters` needs it.
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                  validUntil:
                    description: The password is refused after this time, such as 2027-06-30T00:00:00Z.
                    format: date-time
                    nullable: true
                    type: string
                type: object
              reclaimPolicy:
                default: Retain
                description: "Retain: when this resource is deleted, the role loses only its log-in. Delete: it is dropped too, unless it owns objects or has privileges that this resource has not declared."
                enum:
                - Retain
                - Delete
                type: string
              replication:
                default: false
                description: The attribute REPLICATION, which consumers of change streams need.
                type: boolean
              serviceAccounts:
                description: >-
                  Pods of these ServiceAccounts log in with their token as the password. The
                  token's audience must be `DATABASE.NAMESPACE.svc`.
                items:
                  description: A ServiceAccount.
                  properties:
                    name:
                      description: Its name.
                      maxLength: 253
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                      type: string
                    namespace:
                      description: Without it, the namespace of this resource.
                      maxLength: 63
                      minLength: 1
                      nullable: true
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                  required:
                  - name
                  type: object
                maxItems: 64
                minItems: 1
                nullable: true
                type: array
              settings:
                additionalProperties:
                  type: string
                description: "Defaults for its sessions, such as `statement_timeout: 30s`."
                maxProperties: 64
                type: object
            required:
            - databaseRef
            type: object
            x-kubernetes-validations:
            - message: "a role logs in by at most one of password, certificate and serviceAccounts: for another method, add a role with this one in its inRoles"
              rule: "[has(self.password), has(self.certificate) && self.certificate, has(self.serviceAccounts)].filter(x, x).size() <= 1"
            - message: "databaseRef and name cannot change: make another DatabaseRole"
              rule: >-
                self.databaseRef == oldSelf.databaseRef && has(self.name) == has(oldSelf.name)
                && (!has(self.name) || self.name == oldSelf.name)
          status:
            default:
              observedGeneration: -1
            description: The state of the role, as the operator last saw it.
            nullable: true
            properties:
              conditions:
                description: "Ready: the role is as the spec says. Stalled: it was refused."
                items:
                  description: >-
                    Condition contains details for one aspect of the current state of this API
                    Resource.
                  properties:
                    lastTransitionTime:
                      description: >-
                        lastTransitionTime is the last time the condition transitioned from one status
                        to another. This should be when the underlying condition changed.  If that is not
                        known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: >-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      type: string
                    observedGeneration:
                      description: >-
                        observedGeneration represents the .metadata.generation that the condition was
                        set based upon. For instance, if .metadata.generation is currently 12, but the
                        .status.conditions[x].observedGeneration is 9, the condition is out of date with
                        respect to the current state of the instance.
                      format: int64
                      type: integer
                    reason:
                      description: >-
                        reason contains a programmatic identifier indicating the reason for the
                        condition's last transition. Producers of specific condition types may define expected
                        values and meanings for this field, and whether the values are considered a
                        guaranteed API. The value should be a CamelCase string. This field may not be empty.
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              observedGeneration:
                description: The generation of the spec that the conditions are about.
                format: int64
                nullable: true
                type: integer
              secretName:
                description: The Secret with the address, the server's CA, and the password or certificate.
                nullable: true
                type: string
            type: object
        required:
        - spec
        title: DatabaseRole
        type: object
        x-kubernetes-validations:
        - message: "metadata.name must begin with a letter, have at most 63 characters and no dot: give any other name in spec.name"
          rule: self.metadata.name.matches('^[a-z]([-a-z0-9]{0,61}[a-z0-9])?$')
    served: true
    storage: true
    subresources:
      status: {}
