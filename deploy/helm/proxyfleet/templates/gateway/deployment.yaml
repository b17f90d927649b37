{{- if (.Values.gateway).enabled }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "proxyfleet.gatewayMetadata" . | nindent 2 }}
spec:
  {{- if not (.Values.gateway.autoscaling).enabled }}
  replicas: {{ .Values.gateway.replicas | required "gateway.replicas is missing: upgrade with --reset-then-reuse-values, not --reuse-values" }}
  {{- end }}
  selector:
    matchLabels:
      {{- include "proxyfleet.gatewayLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "proxyfleet.gatewayLabels" . | nindent 8 }}
      {{- with .Values.gateway.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ .Release.Name }}-gateway
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 45
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      {{- with .Values.gateway.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.gateway.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.gateway.affinity }}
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
            {{- include "proxyfleet.gatewayLabels" . | nindent 12 }}
      containers:
      - name: gateway
        image: {{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
        {{- with .Values.image.pullPolicy }}
        imagePullPolicy: {{ . }}
        {{- end }}
        args:
        - gateway
        - --server=http{{ if .Values.tls.secretName }}s{{ end }}://{{ .Release.Name }}.{{ .Release.Namespace }}.svc:8090
        - --token-file=/etc/proxyfleet/token/token
        - --clients-file=/etc/proxyfleet/clients/clients
        - --metrics-listen=:8091
        - --listen=:8888
        - --max-connections=2048
        - --shutdown-timeout=30s
        {{- if .Values.tls.secretName }}
        - --ca-file=/etc/proxyfleet/tls/tls.crt
        - --tls-cert-file=/etc/proxyfleet/tls/tls.crt
        - --tls-key-file=/etc/proxyfleet/tls/tls.key
        {{- end }}
        {{- range (.Values.deny).hosts }}
        - {{ printf "--deny=%s" . | quote }}
        {{- end }}
        {{- if (.Values.deny).configMapName }}
        - --deny-file=/etc/proxyfleet/deny/hosts
        {{- end }}
        {{- with (.Values.inspect).hosts }}
        {{- range . }}
        - {{ printf "--inspect=%s" . | quote }}
        {{- end }}
        {{- range $.Values.inspect.exceptHosts }}
        - {{ printf "--no-inspect=%s" . | quote }}
        {{- end }}
        - --inspect-cert-file=/etc/proxyfleet/ca/tls.crt
        - --inspect-key-file=/etc/proxyfleet/ca/tls.key
        {{- end }}
        {{- with .Values.gateway.extraArgs }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        {{- with .Values.gateway.env }}
        env:
        {{- toYaml . | nindent 8 }}
        {{- end }}
        ports:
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
        {{- with .Values.gateway.resources }}
        resources:
          {{- toYaml . | nindent 10 }}
        {{- end }}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
        volumeMounts:
        - name: clients
          mountPath: /etc/proxyfleet/clients
          readOnly: true
        - name: token
          mountPath: /etc/proxyfleet/token
          readOnly: true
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
        {{- with .Values.gateway.volumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      volumes:
      - name: clients # the tokens of crawlers, with their roles
        secret:
          secretName: {{ .Release.Name }}-clients
          optional: true
      - name: token
        secret:
          secretName: {{ include "proxyfleet.gatewayTokenSecret" . }}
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
      {{- with .Values.gateway.volumes }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
{{- end }}
