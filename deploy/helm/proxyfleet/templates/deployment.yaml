apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "proxyfleet.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  selector:
    matchLabels:
      {{- include "proxyfleet.labels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "proxyfleet.labels" . | nindent 8 }}
      annotations:
        checksum/fleet: {{ omit .Values.fleet "targets" | toYaml | sha256sum }} # all but the targets is read once, so a change needs new pods
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      serviceAccountName: {{ .Release.Name }}
      automountServiceAccountToken: true
      enableServiceLinks: false
      terminationGracePeriodSeconds: 45
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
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
            {{- include "proxyfleet.labels" . | nindent 12 }}
      containers:
      - name: proxyfleet
        image: {{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
        {{- with .Values.image.pullPolicy }}
        imagePullPolicy: {{ . }}
        {{- end }}
        args:
        - run
        - --kubernetes
        - -f=/etc/proxyfleet/config/fleet.yaml
        - --listen=:8090
        - --token-file=/etc/proxyfleet/token/token
        - --clients-file=/etc/proxyfleet/clients/clients
        {{- if (.Values.gateway).enabled }}
        - --lease-token-file=/etc/proxyfleet/gateway-token/token
        {{- end }}
        - --metrics-listen=:8091
        - --gateway-listen=:8888
        - --gateway-max-connections=2048
        - --advertise-address=$(POD_IP)
        - --leader-elect
        - --leader-election-id={{ .Release.Name }}
        - --leader-election-namespace=$(POD_NAMESPACE)
        - --shutdown-timeout=30s
        {{- if .Values.namespaced }}
        - --namespace=$(POD_NAMESPACE)
        {{- end }}
        {{- if .Values.tls.secretName }}
        - --tls-cert-file=/etc/proxyfleet/tls/tls.crt
        - --tls-key-file=/etc/proxyfleet/tls/tls.key
        {{- end }}
        {{- range (.Values.deny).hosts }}
        - {{ printf "--gateway-deny=%s" . | quote }}
        {{- end }}
        {{- if (.Values.deny).configMapName }}
        - --gateway-deny-file=/etc/proxyfleet/deny/hosts
        {{- end }}
        {{- with (.Values.inspect).hosts }}
        {{- range . }}
        - {{ printf "--gateway-inspect=%s" . | quote }}
        {{- end }}
        {{- range $.Values.inspect.exceptHosts }}
        - {{ printf "--gateway-no-inspect=%s" . | quote }}
        {{- end }}
        - --gateway-inspect-cert-file=/etc/proxyfleet/ca/tls.crt
        - --gateway-inspect-key-file=/etc/proxyfleet/ca/tls.key
        {{- end }}
        {{- with .Values.extraArgs }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        env:
        - name: POD_IP
          valueFrom:
            fieldRef:
              fieldPath: status.podIP
        - name: POD_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        {{- with .Values.env }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        ports:
        - name: api
          containerPort: 8090
        - name: metrics
          containerPort: 8091
        - name: gateway
          containerPort: 8888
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
        {{- with .Values.resources }}
        resources:
          {{- toYaml . | nindent 10 }}
        {{- end }}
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
        {{- if (.Values.gateway).enabled }}
        - name: gateway-token
          mountPath: /etc/proxyfleet/gateway-token
          readOnly: true
        {{- end }}
        - name: tmp
          mountPath: /tmp
        {{- if .Values.tls.secretName }}
        - name: tls
          mountPath: /etc/proxyfleet/tls
          readOnly: true
        {{- end }}
        {{- if (.Values.deny).configMapName }}
        - name: deny
          mountPath: /etc/proxyfleet/deny
          readOnly: true
        {{- end }}
        {{- if (.Values.inspect).hosts }}
        - name: inspect-ca
          mountPath: /etc/proxyfleet/ca
          readOnly: true
        {{- end }}
        {{- with .Values.volumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      volumes:
      - name: config
        configMap:
          name: {{ .Release.Name }}-config
      - name: clients # the tokens of crawlers, with their roles
        secret:
          secretName: {{ .Release.Name }}-clients
          optional: true
      - name: token
        secret:
          secretName: {{ .Values.token.secretName }}
      {{- if (.Values.gateway).enabled }}
      - name: gateway-token
        secret:
          secretName: {{ .Release.Name }}-gateway-token
      {{- end }}
      - name: tmp
        emptyDir:
          medium: Memory
          sizeLimit: 64Mi
      {{- with .Values.tls.secretName }}
      - name: tls
        secret:
          secretName: {{ . }}
      {{- end }}
      {{- with (.Values.deny).configMapName }}
      - name: deny
        configMap:
          name: {{ . }}
      {{- end }}
      {{- if (.Values.inspect).hosts }}
      - name: inspect-ca
        secret:
          secretName: {{ .Values.inspect.secretName | default "proxyfleet-ca" }}
      {{- end }}
      {{- with .Values.volumes }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
