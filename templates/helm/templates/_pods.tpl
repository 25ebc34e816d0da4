{{/* The name, namespace and labels of an object: include "quorate.metadata" (list $ NAME) */}}
{{- define "quorate.metadata" -}}
name: {{ last . }}
namespace: {{ quote (first .).Release.Namespace }}
labels:
  app.kubernetes.io/name: {{ last . }}
{{- end -}}

{{/* The metadata of a Pod: include "quorate.podMetadata" (list $ NAME ANNOTATIONS) */}}
{{- define "quorate.podMetadata" -}}
{{- $values := (first .).Values -}}
labels:
  {{- merge (dict "app.kubernetes.io/name" (index . 1)) $values.podLabels | toYaml | nindent 2 }}
{{- with merge (last .) $values.podAnnotations }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{/*
The fields that all Pods have: include "quorate.pod" (list $ CONFIG_MAP)
The last field is `volumes`, so that the caller can add items.
*/}}
{{- define "quorate.pod" -}}
{{- $root := first . -}}
imagePullSecrets:
  - name: quorate-registry
{{- with $root.Values.nodeSelector }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with $root.Values.affinity }}
affinity:
  {{- toYaml . | nindent 2 }}
{{- end }}
volumes:
  - name: files
    configMap:
      name: {{ last . }}
      items:
        {{- range $path, $_ := include "quorate.files" $root | fromJson }}
        - key: {{ include "quorate.key" $path | quote }}
          path: {{ quote $path }}
        {{- end }}
  - name: logins
    secret:
      secretName: quorate-registry
      optional: true
      items:
        - key: .dockerconfigjson
          path: config.json
  - name: cache
    emptyDir:
      sizeLimit: 16Mi
{{- end -}}

{{/* The fields that all containers have. The last field is `volumeMounts`, so that the caller can add items. */}}
{{- define "quorate.container" -}}
image: {{ quote .Values.image }}
env:
  - name: DOCKER_CONFIG
    value: /etc/quorate-registry
  - name: XDG_CACHE_HOME
    value: /var/cache/quorate
  {{- with .Values.proxy.url }}
  - name: HTTPS_PROXY
    value: {{ quote . }}
  - name: HTTP_PROXY
    value: {{ quote . }}
  - name: NO_PROXY
    value: {{ concat (list ".svc" ".cluster.local") $.Values.proxy.noProxy | join "," | quote }}
  {{- end }}
  {{- with .Values.env }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
resources:
  {{- toYaml .Values.resources | nindent 2 }}
securityContext:
  allowPrivilegeEscalation: false
  capabilities:
    drop: [ALL]
  readOnlyRootFilesystem: true
volumeMounts:
  - name: files
    mountPath: /etc/quorate
    readOnly: true
  - name: logins
    mountPath: /etc/quorate-registry
    readOnly: true
  - name: cache
    mountPath: /var/cache/quorate
{{- end -}}

{{/* The security context of all Pods. It names no user, because OpenShift chooses one. */}}
{{- define "quorate.securityContext" -}}
runAsNonRoot: true
seccompProfile:
  type: RuntimeDefault
{{- end -}}
