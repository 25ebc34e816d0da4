{{- $statusPort := include "quorate.statusPort" . -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "quorate.metadata" (list $ "quorate") | nindent 2 }}
spec:
  replicas: {{ .Values.replicas }}
  {{- if .Values.hostNetwork }}
  # A new Pod cannot get the ports of a node while the old Pod has them.
  strategy:
    rollingUpdate: { maxSurge: 0, maxUnavailable: 1 }
  {{- end }}
  selector:
    matchLabels:
      app.kubernetes.io/name: quorate
  template:
    metadata:
      {{- /* Changed files replace the Pods, so they apply when `helm upgrade --wait` returns. */}}
      {{- $annotations := dict "quorate.dev/files" (include "quorate.files" . | sha256sum | print "sha256:") }}
      {{- include "quorate.podMetadata" (list $ "quorate" $annotations) | nindent 6 }}
    spec:
      serviceAccountName: quorate
      automountServiceAccountToken: true
      {{- if .Values.hostNetwork }}
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      {{- end }}
      priorityClassName: system-cluster-critical
      terminationGracePeriodSeconds: 40
      securityContext:
        {{- include "quorate.securityContext" . | nindent 8 }}
      # By default, Kubernetes replaces the Pods of a failed node only after five minutes.
      tolerations:
        - key: node.kubernetes.io/unreachable
          operator: Exists
          effect: NoExecute
          tolerationSeconds: 0
        - key: node.kubernetes.io/not-ready
          operator: Exists
          effect: NoExecute
          tolerationSeconds: 15
        {{- with .Values.tolerations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      # Replicas of one version share a node only if no other node accepts them.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: quorate
          matchLabelKeys: [pod-template-hash]
      containers:
        - name: quorate
          args:
            - webhook
            - serve
            {{- include "quorate.commonArguments" . | nindent 12 }}
            {{- if .Values.cluster }}
            - --cluster
            - /etc/quorate/cluster.toml
            {{- end }}
            - --certificate
            - /etc/quorate-certificate/tls.crt
            - --certificate-key
            - /etc/quorate-certificate/tls.key
            - --keep
            - /var/lib/quorate
            - --vote-store
            - {{ quote .Release.Namespace }}
            {{- if .Values.twins }}
            - --twins
            - quorate-twins.{{ .Release.Namespace }}.svc:{{ .Values.port }}
            {{- end }}
            {{- if ne $statusPort "8080" }}
            - --status
            - "[::]:{{ $statusPort }}"
            {{- end }}
            {{- if ne (int .Values.port) 8443 }}
            - --listen
            - "[::]:{{ .Values.port }}"
            {{- end }}
            {{- if .Values.refuseOnlyPods }}
            - --refuse-only-pods
            {{- end }}
          ports:
            - name: webhook
              containerPort: {{ .Values.port }}
            - name: status
              containerPort: {{ $statusPort }}
          startupProbe:
            httpGet: { path: /healthz, port: status }
            periodSeconds: 1
            failureThreshold: 300
          livenessProbe:
            httpGet: { path: /healthz, port: status }
          readinessProbe:
            httpGet: { path: /readyz, port: status }
          {{- include "quorate.container" (list $ (dict "QUORATE_NAMESPACE_SELECTOR" (include "quorate.namespaceSelectorText" .))) | nindent 10 }}
            - name: certificate
              mountPath: /etc/quorate-certificate
              readOnly: true
            - name: heard
              mountPath: /var/lib/quorate
      {{- include "quorate.pod" (list $ "quorate" true) | nindent 6 }}
        - name: certificate
          secret:
            secretName: quorate-webhook
        - name: heard
          emptyDir:
            sizeLimit: 512Mi
{{- if gt (int .Values.replicas) 1 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "quorate.metadata" (list $ "quorate") | nindent 2 }}
spec:
  minAvailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: quorate
{{- end }}
{{- if ne .Release.Namespace "kube-system" }}
---
# GKE refuses Pods of this priority class without a quota.
apiVersion: v1
kind: ResourceQuota
metadata:
  {{- include "quorate.metadata" (list $ "quorate") | nindent 2 }}
spec:
  hard:
    pods: "100"
  scopeSelector:
    matchExpressions:
      - scopeName: PriorityClass
        operator: In
        values: [system-cluster-critical]
{{- end }}
