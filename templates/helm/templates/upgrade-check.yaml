{{/* The metadata of an object that only exists during the check: include "quorate.checkMetadata" NAMESPACE
The last field is `annotations`, so that the caller can add items. */}}
{{- define "quorate.checkMetadata" -}}
name: quorate-upgrade-check
{{- with . }}
namespace: {{ quote . }}
{{- end }}
labels:
  app.kubernetes.io/name: quorate-upgrade-check
annotations:
  helm.sh/hook: pre-upgrade,pre-rollback
  helm.sh/hook-weight: "-1"
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
{{- end -}}

{{/* The spec of the Job that runs `webhook check`. */}}
{{- define "quorate.checkJob" -}}
{{- $usesCertManager := or .Values.certManager.enabled (include "quorate.usesOwnCertificate" .) -}}
{{- $onlyWarns := eq (toString .Values.upgradeCheck) "warn" -}}
backoffLimit: 0
activeDeadlineSeconds: 240
ttlSecondsAfterFinished: 86400
template:
  metadata:
    {{- /* The sidecar of a service mesh would keep the Job from finishing. */}}
    {{- $annotations := dict "sidecar.istio.io/inject" "false" "linkerd.io/inject" "disabled" }}
    {{- $_ := set $annotations "quorate.dev/files" (print (include "quorate.files" .) .Values.authority | sha256sum | print "sha256:") }}
    {{- include "quorate.podMetadata" (list $ "quorate-upgrade-check" $annotations) | nindent 4 }}
  spec:
    serviceAccountName: quorate-upgrade-check
    automountServiceAccountToken: true
    restartPolicy: Never
    securityContext:
      {{- include "quorate.securityContext" . | nindent 6 }}
    {{- with .Values.tolerations }}
    tolerations:
      {{- toYaml . | nindent 6 }}
    {{- end }}
    containers:
      - name: quorate
        args:
          - webhook
          - check
          {{- include "quorate.commonArguments" . | nindent 10 }}
          {{- if .Values.cluster }}
          - --cluster
          - /etc/quorate/cluster.toml
          {{- end }}
          {{- if or .Values.authority (not $usesCertManager) }}
          - --certificate
          - /etc/quorate-certificate/tls.crt
          - --certificate-key
          - /etc/quorate-certificate/tls.key
          {{- end }}
          {{- if .Values.authority }}
          - --authority
          - /etc/quorate-authority/ca.crt
          {{- end }}
          - --namespace
          - {{ quote .Release.Namespace }}
          - --namespace-selector
          - {{ include "quorate.namespaceSelectorText" . | quote }}
          {{- /* After a return to an earlier image, only this option makes the check fail. */}}
          {{- if not $onlyWarns }}
          - --refuse-loss
          {{- end }}
        terminationMessagePolicy: FallbackToLogsOnError
        {{- include "quorate.container" (list $ ($onlyWarns | ternary (dict "QUORATE_REFUSE_LOSS" "false") dict)) | nindent 8 }}
          - name: certificate
            mountPath: /etc/quorate-certificate
            readOnly: true
          - name: authority
            mountPath: /etc/quorate-authority
            readOnly: true
    {{- include "quorate.pod" (list $ "quorate-upgrade-check" true) | nindent 4 }}
      - name: certificate
        secret:
          secretName: quorate-webhook
          optional: true
      - name: authority
        configMap:
          name: quorate-upgrade-check
          items:
            - key: _authority
              path: ca.crt
{{- end -}}

{{- if include "quorate.checksUpgrades" . -}}
{{- $namespace := .Release.Namespace -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "quorate.checkMetadata" $namespace | nindent 2 }}
data:
  _authority: {{ toJson .Values.authority }}
  {{- include "quorate.configMapData" . | trim | nindent 2 }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "quorate.checkMetadata" $namespace | nindent 2 }}
    {{- with (.Values.serviceAccount).annotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
---
# The check reads the installed settings, and during an outage the kept votes.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "quorate.checkMetadata" $namespace | nindent 2 }}
rules:
  - apiGroups: ["", apps]
    resources: [configmaps, deployments]
    resourceNames: [quorate]
    verbs: [get]
  - apiGroups: [quorate.dev]
    resources: [cacheentries]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  {{- include "quorate.checkMetadata" "" | nindent 2 }}
rules:
  - apiGroups: [""]
    resources: [namespaces, pods, replicationcontrollers]
    verbs: [list]
  - apiGroups: [apps]
    resources: [controllerrevisions, daemonsets, deployments, replicasets, statefulsets]
    verbs: [list]
  - apiGroups: [batch]
    resources: [cronjobs, jobs]
    verbs: [list]
{{- range $kind, $place := dict "Role" $namespace "ClusterRole" "" }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata:
  {{- include "quorate.checkMetadata" $place | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ $kind }}
  name: quorate-upgrade-check
subjects:
  - kind: ServiceAccount
    name: quorate-upgrade-check
    namespace: {{ quote $namespace }}
{{- end }}
{{- $job := include "quorate.checkJob" . }}
---
# The Job stays for a day, with its log. It also checks a rollback: Helm's previous revision may be one that it has refused.
apiVersion: batch/v1
kind: Job
metadata:
  {{- /* `kubectl apply` ignores hooks and cannot change a Job. So in the output of `helm template`, the name follows the spec. */}}
  {{- /* Otherwise, it has the revision, so that an automatic rollback does not replace the log of a refusal. */}}
  name: quorate-upgrade-check-{{ if .Release.IsUpgrade }}{{ .Release.Revision }}{{ else }}{{ sha256sum $job | trunc 8 }}{{ end }}
  namespace: {{ quote $namespace }}
  labels:
    app.kubernetes.io/name: quorate-upgrade-check
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation
    helm.sh/hook-output-log-policy: hook-succeeded,hook-failed
spec:
  {{- $job | nindent 2 }}
{{- end }}
