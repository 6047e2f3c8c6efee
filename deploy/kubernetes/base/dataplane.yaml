apiVersion: v1
kind: ServiceAccount
metadata:
  name: sluice-dataplane
automountServiceAccountToken: false
---
apiVersion: v1
kind: Service
metadata:
  name: sluice-proxy
  labels:
    app.kubernetes.io/name: sluice-dataplane
spec:
  type: LoadBalancer
  # Clients keep their addresses, and nodes without a data plane are left out.
  externalTrafficPolicy: Local
  selector:
    app.kubernetes.io/name: sluice-dataplane
  ports:
    - name: http
      port: 80
      targetPort: proxy
    - name: https
      port: 443
      targetPort: proxy-tls
---
# The ready data planes. A new pod fetches its configuration from them while the control plane is down.
apiVersion: v1
kind: Service
metadata:
  name: sluice-peers
  labels:
    app.kubernetes.io/name: sluice-dataplane
spec:
  clusterIP: None
  selector:
    app.kubernetes.io/name: sluice-dataplane
  ports:
    - name: peer
      port: 8008
      targetPort: peer
---
# The number of pods is the autoscaler's.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: sluice-dataplane
  labels:
    app.kubernetes.io/name: sluice-dataplane
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: sluice-dataplane
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 0
      maxSurge: 1
  template:
    metadata:
      labels:
        app.kubernetes.io/name: sluice-dataplane
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "8007"
    spec:
      serviceAccountName: sluice-dataplane
      automountServiceAccountToken: false
      enableServiceLinks: false
      # 15 s of preStop, 20 s of SLUICE_NGINX_MAIN_WORKER_SHUTDOWN_TIMEOUT, and 10 s to flush logs.
      terminationGracePeriodSeconds: 45
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: sluice-dataplane
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: sluice-dataplane
      containers:
        - name: dataplane
          image: sluice/dataplane
          imagePullPolicy: IfNotPresent
          envFrom:
            - configMapRef:
                name: sluice-dataplane
          ports:
            - name: proxy
              containerPort: 8000
            - name: proxy-tls
              containerPort: 8443
            - name: status
              containerPort: 8007
            - name: peer
              containerPort: 8008
          # A node is ready once it has a configuration, from the control plane, its disk or a peer.
          startupProbe:
            httpGet:
              path: /status
              port: status
            periodSeconds: 1
            failureThreshold: 60
          readinessProbe:
            httpGet:
              path: /status/ready
              port: status
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          livenessProbe:
            httpGet:
              path: /status
              port: status
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          lifecycle:
            preStop:
              exec:
                command: [sluice, drain, "15"]
          resources:
            requests:
              cpu: 500m
              memory: 256Mi
            limits:
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: state
              mountPath: /var/lib/sluice
            - name: sluice-tmp
              mountPath: /tmp
            - name: cluster
              mountPath: /etc/sluice/cluster
              readOnly: true
      volumes:
        # The cached configuration: it outlives the container, not the pod.
        - name: state
          emptyDir:
            sizeLimit: 1Gi
        - name: sluice-tmp
          emptyDir:
            sizeLimit: 1Gi
        - name: cluster
          secret:
            secretName: sluice-cluster
            defaultMode: 288 # 0440
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: sluice-dataplane
spec:
  scaleTargetRef:
    apiVersion: apps/v1
    kind: Deployment
    name: sluice-dataplane
  minReplicas: 3
  maxReplicas: 12
  metrics:
    - type: Resource
      resource:
        name: cpu
        target:
          type: Utilization
          averageUtilization: 70
  behavior:
    scaleDown:
      stabilizationWindowSeconds: 300
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: sluice-dataplane
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: sluice-dataplane
