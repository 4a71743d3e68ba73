apiVersion: v1
automountServiceAccountToken: false
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/component: database
    app.kubernetes.io/instance: shop
    app.kubernetes.io/managed-by: meridian-operator
    app.kubernetes.io/name: meridian
    meridiandb.dev/database: shop
  name: shop
  namespace: default
  ownerReferences:
  - apiVersion: meridiandb.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: Database
    name: shop
    uid: 1-2-3
---
apiVersion: v1
data:
  ca.crt: Y2E=
  node.crt: YWRtaW4gY2VydGlmaWNhdGU=
  node.key: YWRtaW4ga2V5
kind: Secret
metadata:
  labels:
    app.kubernetes.io/component: tls
    app.kubernetes.io/instance: shop
    app.kubernetes.io/managed-by: meridian-operator
    app.kubernetes.io/name: meridian
    meridiandb.dev/database: shop
  name: shop-operator-tls
  namespace: default
  ownerReferences:
  - apiVersion: meridiandb.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: Database
    name: shop
    uid: 1-2-3
type: Opaque
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/component: cell
    app.kubernetes.io/instance: shop
    app.kubernetes.io/managed-by: meridian-operator
    app.kubernetes.io/name: meridian
    meridiandb.dev/database: shop
  name: shop-cells
  namespace: default
  ownerReferences:
  - apiVersion: meridiandb.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: Database
    name: shop
    uid: 1-2-3
spec:
  clusterIP: None
  ports:
  - name: cell
    port: 26300
    targetPort: cell
  - name: http
    port: 8080
    targetPort: http
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/component: cell
    meridiandb.dev/database: shop
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  labels:
    app.kubernetes.io/component: cell
    app.kubernetes.io/instance: shop
    app.kubernetes.io/managed-by: meridian-operator
    app.kubernetes.io/name: meridian
    meridiandb.dev/database: shop
  name: shop-cells
  namespace: default
  ownerReferences:
  - apiVersion: meridiandb.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: Database
    name: shop
    uid: 1-2-3
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/component: cell
      meridiandb.dev/database: shop
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/component: router
    app.kubernetes.io/instance: shop
    app.kubernetes.io/managed-by: meridian-operator
    app.kubernetes.io/name: meridian
    meridiandb.dev/database: shop
  name: shop
  namespace: default
  ownerReferences:
  - apiVersion: meridiandb.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: Database
    name: shop
    uid: 1-2-3
spec:
  ports:
  - name: postgresql
    port: 5432
    targetPort: postgresql
  selector:
    app.kubernetes.io/component: router
    meridiandb.dev/database: shop
  trafficDistribution: PreferClose
  type: LoadBalancer
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  labels:
    app.kubernetes.io/component: router
    app.kubernetes.io/instance: shop
    app.kubernetes.io/managed-by: meridian-operator
    app.kubernetes.io/name: meridian
    meridiandb.dev/database: shop
  name: shop-router
  namespace: default
  ownerReferences:
  - apiVersion: meridiandb.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: Database
    name: shop
    uid: 1-2-3
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/component: router
      meridiandb.dev/database: shop
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    app.kubernetes.io/component: cell
    app.kubernetes.io/instance: shop
    app.kubernetes.io/managed-by: meridian-operator
    app.kubernetes.io/name: meridian
    meridiandb.dev/database: shop
  name: shop-cells
  namespace: default
  ownerReferences:
  - apiVersion: meridiandb.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: Database
    name: shop
    uid: 1-2-3
spec:
  ingress:
  - from:
    - podSelector:
        matchLabels:
          meridiandb.dev/database: shop
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: meridian-system
      podSelector:
        matchLabels:
          app.kubernetes.io/name: meridian-operator
    ports:
    - port: 26300
  - ports:
    - port: 8080
  podSelector:
    matchLabels:
      app.kubernetes.io/component: cell
      meridiandb.dev/database: shop
  policyTypes:
  - Ingress
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    app.kubernetes.io/component: router
    app.kubernetes.io/instance: shop
    app.kubernetes.io/managed-by: meridian-operator
    app.kubernetes.io/name: meridian
    meridiandb.dev/database: shop
  name: shop-router
  namespace: default
  ownerReferences:
  - apiVersion: meridiandb.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: Database
    name: shop
    uid: 1-2-3
spec:
  ingress:
  - ports:
    - port: 26257
    - port: 8080
  podSelector:
    matchLabels:
      app.kubernetes.io/component: router
      meridiandb.dev/database: shop
  policyTypes:
  - Ingress
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  labels:
    app.kubernetes.io/component: cell
    app.kubernetes.io/instance: shop
    app.kubernetes.io/managed-by: meridian-operator
    app.kubernetes.io/name: meridian
    meridiandb.dev/database: shop
  name: shop-eu-west-a
  namespace: default
  ownerReferences:
  - apiVersion: meridiandb.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: Database
    name: shop
    uid: 1-2-3
spec:
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  podManagementPolicy: Parallel
  replicas: 3
  selector:
    matchLabels:
      app.kubernetes.io/component: cell
      meridiandb.dev/database: shop
      meridiandb.dev/zone: eu-west-a
  serviceName: shop-cells
  template:
    metadata:
      labels:
        app.kubernetes.io/component: cell
        app.kubernetes.io/instance: shop
        app.kubernetes.io/managed-by: meridian-operator
        app.kubernetes.io/name: meridian
        meridiandb.dev/database: shop
        meridiandb.dev/region: eu-west
        meridiandb.dev/zone: eu-west-a
    spec:
      automountServiceAccountToken: false
      containers:
      - args:
        - cell
        - --store=/data/store
        - --listen=0.0.0.0:26300
        - --advertise=$(POD_NAME).shop-cells.default.svc:26300
        - --region=eu-west
        - --zone=eu-west-a
        - --join=shop-cells.default.svc:26300
        - --certs=/certs
        - --listen-http=0.0.0.0:8080
        - --memory=$(MEMORY_BYTES)
        env:
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: MEMORY_BYTES
          valueFrom:
            resourceFieldRef:
              resource: requests.memory
        - name: MERIDIAN_CPU_REQUEST
          value: "2000"
        - name: MERIDIAN_STORAGE_CLASS
          value: fast
        image: registry.example/meridian:2
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /healthz
            port: http
          periodSeconds: 10
          timeoutSeconds: 5
        name: cell
        ports:
        - containerPort: 26300
          name: cell
        - containerPort: 8080
          name: http
        readinessProbe:
          failureThreshold: 3
          httpGet:
            path: /readyz
            port: http
          periodSeconds: 2
          timeoutSeconds: 5
        resources:
          limits:
            memory: 8Gi
          requests:
            cpu: "2"
            memory: 8Gi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 300
          httpGet:
            path: /healthz
            port: http
          periodSeconds: 2
          timeoutSeconds: 5
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /data
          name: data
        - mountPath: /certs
          name: certs
          readOnly: true
      enableServiceLinks: false
      imagePullSecrets:
      - name: pull
      nodeSelector:
        topology.kubernetes.io/region: eu-west
        topology.kubernetes.io/zone: eu-west-a
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: shop
      terminationGracePeriodSeconds: 60
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: cell
            meridiandb.dev/database: shop
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - name: certs
        secret:
          secretName: shop-cell-tls.eu-west
  updateStrategy:
    type: OnDelete
  volumeClaimTemplates:
  - metadata:
      labels:
        app.kubernetes.io/component: cell
        meridiandb.dev/database: shop
      name: data
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 100Gi
      storageClassName: fast
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  labels:
    app.kubernetes.io/component: cell
    app.kubernetes.io/instance: shop
    app.kubernetes.io/managed-by: meridian-operator
    app.kubernetes.io/name: meridian
    meridiandb.dev/database: shop
  name: shop-eu-west-b
  namespace: default
  ownerReferences:
  - apiVersion: meridiandb.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: Database
    name: shop
    uid: 1-2-3
spec:
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  podManagementPolicy: Parallel
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/component: cell
      meridiandb.dev/database: shop
      meridiandb.dev/zone: eu-west-b
  serviceName: shop-cells
  template:
    metadata:
      labels:
        app.kubernetes.io/component: cell
        app.kubernetes.io/instance: shop
        app.kubernetes.io/managed-by: meridian-operator
        app.kubernetes.io/name: meridian
        meridiandb.dev/database: shop
        meridiandb.dev/region: eu-west
        meridiandb.dev/zone: eu-west-b
    spec:
      automountServiceAccountToken: false
      containers:
      - args:
        - cell
        - --store=/data/store
        - --listen=0.0.0.0:26300
        - --advertise=$(POD_NAME).shop-cells.default.svc:26300
        - --region=eu-west
        - --zone=eu-west-b
        - --join=shop-cells.default.svc:26300
        - --certs=/certs
        - --listen-http=0.0.0.0:8080
        - --memory=$(MEMORY_BYTES)
        env:
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: MEMORY_BYTES
          valueFrom:
            resourceFieldRef:
              resource: requests.memory
        - name: MERIDIAN_CPU_REQUEST
          value: "2000"
        - name: MERIDIAN_STORAGE_CLASS
          value: fast
        image: registry.example/meridian:2
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /healthz
            port: http
          periodSeconds: 10
          timeoutSeconds: 5
        name: cell
        ports:
        - containerPort: 26300
          name: cell
        - containerPort: 8080
          name: http
        readinessProbe:
          failureThreshold: 3
          httpGet:
            path: /readyz
            port: http
          periodSeconds: 2
          timeoutSeconds: 5
        resources:
          limits:
            memory: 8Gi
          requests:
            cpu: "2"
            memory: 8Gi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 300
          httpGet:
            path: /healthz
            port: http
          periodSeconds: 2
          timeoutSeconds: 5
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /data
          name: data
        - mountPath: /certs
          name: certs
          readOnly: true
      enableServiceLinks: false
      imagePullSecrets:
      - name: pull
      nodeSelector:
        topology.kubernetes.io/region: eu-west
        topology.kubernetes.io/zone: eu-west-b
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: shop
      terminationGracePeriodSeconds: 60
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: cell
            meridiandb.dev/database: shop
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - name: certs
        secret:
          secretName: shop-cell-tls.eu-west
  updateStrategy:
    type: OnDelete
  volumeClaimTemplates:
  - metadata:
      labels:
        app.kubernetes.io/component: cell
        meridiandb.dev/database: shop
      name: data
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 100Gi
      storageClassName: fast
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  labels:
    app.kubernetes.io/component: cell
    app.kubernetes.io/instance: shop
    app.kubernetes.io/managed-by: meridian-operator
    app.kubernetes.io/name: meridian
    meridiandb.dev/database: shop
  name: shop-us-east
  namespace: default
  ownerReferences:
  - apiVersion: meridiandb.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: Database
    name: shop
    uid: 1-2-3
spec:
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  podManagementPolicy: Parallel
  replicas: 4
  selector:
    matchLabels:
      app.kubernetes.io/component: cell
      meridiandb.dev/database: shop
      meridiandb.dev/zone: us-east
  serviceName: shop-cells
  template:
    metadata:
      labels:
        app.kubernetes.io/component: cell
        app.kubernetes.io/instance: shop
        app.kubernetes.io/managed-by: meridian-operator
        app.kubernetes.io/name: meridian
        meridiandb.dev/database: shop
        meridiandb.dev/region: us-east
        meridiandb.dev/zone: us-east
    spec:
      automountServiceAccountToken: false
      containers:
      - args:
        - cell
        - --store=/data/store
        - --listen=0.0.0.0:26300
        - --advertise=$(POD_NAME).shop-cells.default.svc:26300
        - --region=us-east
        - --zone=us-east
        - --join=shop-cells.default.svc:26300
        - --certs=/certs
        - --listen-http=0.0.0.0:8080
        - --memory=$(MEMORY_BYTES)
        - --witness
        env:
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: MEMORY_BYTES
          valueFrom:
            resourceFieldRef:
              resource: requests.memory
        image: registry.example/meridian:2
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /healthz
            port: http
          periodSeconds: 10
          timeoutSeconds: 5
        name: cell
        ports:
        - containerPort: 26300
          name: cell
        - containerPort: 8080
          name: http
        readinessProbe:
          failureThreshold: 3
          httpGet:
            path: /readyz
            port: http
          periodSeconds: 2
          timeoutSeconds: 5
        resources:
          requests:
            cpu: 100m
            memory: 256Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 300
          httpGet:
            path: /healthz
            port: http
          periodSeconds: 2
          timeoutSeconds: 5
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /data
          name: data
        - mountPath: /certs
          name: certs
          readOnly: true
      enableServiceLinks: false
      imagePullSecrets:
      - name: pull
      nodeSelector:
        topology.kubernetes.io/region: us-east
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: shop
      terminationGracePeriodSeconds: 60
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: cell
            meridiandb.dev/database: shop
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - name: certs
        secret:
          secretName: shop-cell-tls.us-east
  updateStrategy:
    type: OnDelete
  volumeClaimTemplates:
  - metadata:
      labels:
        app.kubernetes.io/component: cell
        meridiandb.dev/database: shop
      name: data
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 10Gi
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/component: router
    app.kubernetes.io/instance: shop
    app.kubernetes.io/managed-by: meridian-operator
    app.kubernetes.io/name: meridian
    meridiandb.dev/database: shop
  name: shop-router-eu-west
  namespace: default
  ownerReferences:
  - apiVersion: meridiandb.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: Database
    name: shop
    uid: 1-2-3
spec:
  ports:
  - name: postgresql
    port: 5432
    targetPort: postgresql
  selector:
    app.kubernetes.io/component: router
    meridiandb.dev/database: shop
    meridiandb.dev/region: eu-west
  type: ClusterIP
---
apiVersion: apps/v1
kind: Deployment
metadata:
  labels:
    app.kubernetes.io/component: router
    app.kubernetes.io/instance: shop
    app.kubernetes.io/managed-by: meridian-operator
    app.kubernetes.io/name: meridian
    meridiandb.dev/database: shop
  name: shop-router-eu-west
  namespace: default
  ownerReferences:
  - apiVersion: meridiandb.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: Database
    name: shop
    uid: 1-2-3
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/component: router
      meridiandb.dev/database: shop
      meridiandb.dev/region: eu-west
  strategy:
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
    type: RollingUpdate
  template:
    metadata:
      labels:
        app.kubernetes.io/component: router
        app.kubernetes.io/instance: shop
        app.kubernetes.io/managed-by: meridian-operator
        app.kubernetes.io/name: meridian
        meridiandb.dev/database: shop
        meridiandb.dev/region: eu-west
    spec:
      automountServiceAccountToken: false
      containers:
      - args:
        - router
        - --region=eu-west
        - --join=shop-cells.default.svc:26300
        - --certs=/certs
        - --listen-sql=0.0.0.0:26257
        - --listen-http=0.0.0.0:8080
        - --spill-dir=/tmp/spill
        - --drain-timeout=20
        env:
        - name: MERIDIAN_SHARED_ADDRESS
          value: "true"
        - name: MERIDIAN_POLICY_CACHE
          value: /tmp/policy-cache
        - name: MERIDIAN_ROUTER_MEMORY
          valueFrom:
            resourceFieldRef:
              resource: limits.memory
        image: meridian:1
        lifecycle:
          preStop:
            sleep:
              seconds: 4
        livenessProbe:
          failureThreshold: 3
          httpGet:
            path: /healthz
            port: http
          periodSeconds: 10
          timeoutSeconds: 5
        name: router
        ports:
        - containerPort: 26257
          name: postgresql
        - containerPort: 8080
          name: http
        readinessProbe:
          failureThreshold: 2
          httpGet:
            path: /readyz
            port: http
          periodSeconds: 2
          timeoutSeconds: 5
        resources:
          limits:
            memory: 1Gi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /tmp
          name: tmp
        - mountPath: /certs
          name: certs
          readOnly: true
      enableServiceLinks: false
      imagePullSecrets:
      - name: pull
      nodeSelector:
        topology.kubernetes.io/region: eu-west
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: shop
      terminationGracePeriodSeconds: 29
      tolerations:
      - effect: NoExecute
        key: node.kubernetes.io/unreachable
        operator: Exists
        tolerationSeconds: 20
      - effect: NoExecute
        key: node.kubernetes.io/not-ready
        operator: Exists
        tolerationSeconds: 20
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: router
            meridiandb.dev/database: shop
            meridiandb.dev/region: eu-west
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: router
            meridiandb.dev/database: shop
            meridiandb.dev/region: eu-west
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - emptyDir: {}
        name: tmp
      - name: certs
        secret:
          secretName: shop-router-tls.eu-west
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/component: router
    app.kubernetes.io/instance: shop
    app.kubernetes.io/managed-by: meridian-operator
    app.kubernetes.io/name: meridian
    meridiandb.dev/database: shop
  name: shop-router-us-east
  namespace: default
  ownerReferences:
  - apiVersion: meridiandb.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: Database
    name: shop
    uid: 1-2-3
spec:
  ports:
  - name: postgresql
    port: 5432
    targetPort: postgresql
  selector:
    app.kubernetes.io/component: router
    meridiandb.dev/database: shop
    meridiandb.dev/region: us-east
  type: ClusterIP
---
apiVersion: apps/v1
kind: Deployment
metadata:
  labels:
    app.kubernetes.io/component: router
    app.kubernetes.io/instance: shop
    app.kubernetes.io/managed-by: meridian-operator
    app.kubernetes.io/name: meridian
    meridiandb.dev/database: shop
  name: shop-router-us-east
  namespace: default
  ownerReferences:
  - apiVersion: meridiandb.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: Database
    name: shop
    uid: 1-2-3
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/component: router
      meridiandb.dev/database: shop
      meridiandb.dev/region: us-east
  strategy:
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
    type: RollingUpdate
  template:
    metadata:
      labels:
        app.kubernetes.io/component: router
        app.kubernetes.io/instance: shop
        app.kubernetes.io/managed-by: meridian-operator
        app.kubernetes.io/name: meridian
        meridiandb.dev/database: shop
        meridiandb.dev/region: us-east
    spec:
      automountServiceAccountToken: false
      containers:
      - args:
        - router
        - --region=us-east
        - --join=shop-cells.default.svc:26300
        - --certs=/certs
        - --listen-sql=0.0.0.0:26257
        - --listen-http=0.0.0.0:8080
        - --spill-dir=/tmp/spill
        - --drain-timeout=20
        env:
        - name: MERIDIAN_SHARED_ADDRESS
          value: "true"
        - name: MERIDIAN_POLICY_CACHE
          value: /tmp/policy-cache
        - name: MERIDIAN_ROUTER_MEMORY
          valueFrom:
            resourceFieldRef:
              resource: limits.memory
        image: meridian:1
        lifecycle:
          preStop:
            sleep:
              seconds: 4
        livenessProbe:
          failureThreshold: 3
          httpGet:
            path: /healthz
            port: http
          periodSeconds: 10
          timeoutSeconds: 5
        name: router
        ports:
        - containerPort: 26257
          name: postgresql
        - containerPort: 8080
          name: http
        readinessProbe:
          failureThreshold: 2
          httpGet:
            path: /readyz
            port: http
          periodSeconds: 2
          timeoutSeconds: 5
        resources:
          limits:
            memory: 1Gi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /tmp
          name: tmp
        - mountPath: /certs
          name: certs
          readOnly: true
      enableServiceLinks: false
      imagePullSecrets:
      - name: pull
      nodeSelector:
        topology.kubernetes.io/region: us-east
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: shop
      terminationGracePeriodSeconds: 29
      tolerations:
      - effect: NoExecute
        key: node.kubernetes.io/unreachable
        operator: Exists
        tolerationSeconds: 20
      - effect: NoExecute
        key: node.kubernetes.io/not-ready
        operator: Exists
        tolerationSeconds: 20
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: router
            meridiandb.dev/database: shop
            meridiandb.dev/region: us-east
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: router
            meridiandb.dev/database: shop
            meridiandb.dev/region: us-east
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - emptyDir: {}
        name: tmp
      - name: certs
        secret:
          secretName: shop-router-tls.us-east
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  labels:
    app.kubernetes.io/component: monitoring
    app.kubernetes.io/instance: shop
    app.kubernetes.io/managed-by: meridian-operator
    app.kubernetes.io/name: meridian
    meridiandb.dev/database: shop
  name: shop
  namespace: default
  ownerReferences:
  - apiVersion: meridiandb.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: Database
    name: shop
    uid: 1-2-3
spec:
  podMetricsEndpoints:
  - path: /metrics
    port: http
  selector:
    matchLabels:
      meridiandb.dev/database: shop
