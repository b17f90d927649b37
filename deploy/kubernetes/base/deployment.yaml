apiVersion: apps/v1
kind: Deployment
metadata:
  name: proxyfleet
  labels:
    app.kubernetes.io/name: proxyfleet
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: proxyfleet
  template:
    metadata:
      labels:
        app.kubernetes.io/name: proxyfleet
    spec:
      serviceAccountName: proxyfleet
      automountServiceAccountToken: true
      enableServiceLinks: false
      # Longer than the sleep before the end and --shutdown-timeout, so that a leader gives up its Lease before it is killed.
      terminationGracePeriodSeconds: 45
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
        labelSelector:
          matchLabels:
            app.kubernetes.io/name: proxyfleet
      containers:
      - name: proxyfleet
        image: proxyfleet:dev
        args:
        - run
        - --kubernetes
        - -f=/etc/proxyfleet/config/fleet.yaml
        - --listen=:8090
        - --token-file=/etc/proxyfleet/token/token
        - --clients-file=/etc/proxyfleet/clients/clients
        - --metrics-listen=:8091
        - --gateway-listen=:8888
        - --gateway-max-connections=2048
        - --advertise-address=$(POD_IP)
        - --leader-elect
        - --leader-election-id=proxyfleet
        - --leader-election-namespace=$(POD_NAMESPACE)
        - --shutdown-timeout=30s
        env:
        - name: POD_IP
          valueFrom:
            fieldRef:
              fieldPath: status.podIP
        - name: POD_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        ports:
        - name: api
          containerPort: 8090
        - name: metrics
          containerPort: 8091
        - name: gateway
          containerPort: 8888
        # Waits until the Service has dropped the pod: the process accepts no request after SIGTERM.
        lifecycle:
          preStop:
            sleep:
              seconds: 5
        livenessProbe:
          httpGet:
            path: /healthz
            port: metrics
          periodSeconds: 10
          timeoutSeconds: 5
          failureThreshold: 6
        readinessProbe:
          httpGet:
            path: /readyz
            port: metrics
          periodSeconds: 5
          timeoutSeconds: 5
        resources:
          requests:
            cpu: 100m
            memory: 128Mi
          limits:
            memory: 512Mi
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
        volumeMounts:
        - name: config
          mountPath: /etc/proxyfleet/config
          readOnly: true
        - name: clients
          mountPath: /etc/proxyfleet/clients
          readOnly: true
        - name: token
          mountPath: /etc/proxyfleet/token
          readOnly: true
        - name: tmp
          mountPath: /tmp
      volumes:
      - name: config
        configMap:
          name: proxyfleet-config
      - name: clients # the tokens of crawlers, with their roles
        secret:
          secretName: proxyfleet-clients
          optional: true
      - name: token
        secret:
          secretName: proxyfleet-token # made by hand: a default would be public
      # Images with cloud-init's documents are made there, for kvm and kvm2. They hold secrets, which no disk shall see.
      - name: tmp
        emptyDir:
          medium: Memory
          sizeLimit: 64Mi
