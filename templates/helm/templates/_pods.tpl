{{/* The name, namespace and labels of an object: include "quorate.metadata" (list $ NAME) */}}
{{- define "quorate.metadata" -}}
name: {{ last . }}
namespace: {{ quote (first .).Release.Namespace }}
labels:
  app.kubernetes.io/name: {{ last . }}
{{- end -}}

{{/* A ServiceAccount with the annotations for a cloud: include "quorate.serviceAccount" (list $ NAME) */}}
{{- define "quorate.serviceAccount" -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "quorate.metadata" . | nindent 2 }}
  {{- with ((first .).Values.serviceAccount).annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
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
The fields that all Pods have: include "quorate.pod" (list $ CONFIG_MAP PREFERS_NODE_WITH_REPLICA)
The last field is `volumes`, so that the caller can add items.
*/}}
{{- define "quorate.pod" -}}
{{- $root := first . -}}
{{- $helper := include "quorate.credentialHelper" $root | fromJson -}}
{{- $affinity := deepCopy ($root.Values.affinity | default dict) -}}
{{- if last . -}}
  {{- /* A node with a replica has the image, so an upgrade works there while the registry is down. */ -}}
  {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (dict "app.kubernetes.io/name" "quorate")) -}}
  {{- $rules := $affinity.podAffinity | default dict -}}
  {{- $preferred := $rules.preferredDuringSchedulingIgnoredDuringExecution | default list -}}
  {{- $_ := set $rules "preferredDuringSchedulingIgnoredDuringExecution" (append $preferred (dict "weight" 100 "podAffinityTerm" $term)) -}}
  {{- $_ := set $affinity "podAffinity" $rules -}}
{{- end -}}
imagePullSecrets:
  - name: quorate-registry
{{- with $root.Values.nodeSelector }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with $affinity }}
affinity:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- if $helper.image }}
# The image of quorate has neither the helper nor certificate authorities for it.
initContainers:
  - name: copy-helper
    image: {{ quote $helper.image }}
    command:
      - cp
      - -f
      - {{ printf "%s/docker-credential-%s" $helper.folder $helper.name | quote }}
      - {{ quote $helper.certificates }}
      - /opt/quorate-helper
    {{- include "quorate.containerLimits" $root | nindent 4 }}
    volumeMounts:
      - name: helper
        mountPath: /opt/quorate-helper
{{- end }}
volumes:
  # A running Pod keeps its list of paths. So it also gets each file under its key, and a deleted file stops no update.
  - name: settings
    projected:
      sources:
        - configMap:
            name: {{ index . 1 }}
        - configMap:
            name: {{ index . 1 }}
            optional: true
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
      sizeLimit: 512Mi
  {{- if $helper.image }}
  - name: helper
    emptyDir:
      sizeLimit: 256Mi
  {{- end }}
{{- end -}}

{{/* The resources and rights of all containers. */}}
{{- define "quorate.containerLimits" -}}
# With the tag `latest` before the digest, the default would need the registry for each start.
imagePullPolicy: IfNotPresent
resources:
  {{- toYaml .Values.resources | nindent 2 }}
securityContext:
  allowPrivilegeEscalation: false
  capabilities:
    drop: [ALL]
  readOnlyRootFilesystem: true
{{- end -}}

{{/*
The fields of each container that runs quorate: include "quorate.container" (list $ VARIABLES)
An option that an older program lacks belongs into VARIABLES, because that program would refuse the argument.
The last field is `volumeMounts`, so that the caller can add items.
*/}}
{{- define "quorate.container" -}}
{{- $values := (first .).Values -}}
{{- $helper := include "quorate.credentialHelper" (first .) | fromJson -}}
image: {{ quote $values.image }}
env:
  - name: DOCKER_CONFIG
    value: /etc/quorate-registry
  - name: XDG_CACHE_HOME
    value: /var/cache/quorate
  {{- range $name, $value := last . }}
  - name: {{ $name }}
    value: {{ quote $value }}
  {{- end }}
  {{- with $values.proxy.url }}
  - name: HTTPS_PROXY
    value: {{ quote . }}
  - name: HTTP_PROXY
    value: {{ quote . }}
  - name: NO_PROXY
    value: {{ concat (list ".svc" ".cluster.local") $values.proxy.noProxy | join "," | quote }}
  {{- end }}
  {{- if $helper.name }}
  {{- $helpers := dict }}
  {{- range $helper.registries }}{{ $_ := set $helpers . $helper.name }}{{ end }}
  - name: DOCKER_AUTH_CONFIG
    value: {{ dict "credHelpers" $helpers | toJson | quote }}
  {{- end }}
  {{- if $helper.image }}
  - name: PATH
    value: /opt/quorate-helper:/usr/local/bin:/usr/bin:/bin
  - name: SSL_CERT_FILE
    value: {{ print "/opt/quorate-helper/" (base $helper.certificates) | quote }}
  {{- end }}
  {{- with $values.env }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{ include "quorate.containerLimits" (first .) }}
volumeMounts:
  - name: settings
    mountPath: /etc/quorate
    readOnly: true
  - name: logins
    mountPath: /etc/quorate-registry
    readOnly: true
  - name: cache
    mountPath: /var/cache/quorate
  {{- if $helper.image }}
  - name: helper
    mountPath: /opt/quorate-helper
    readOnly: true
  {{- end }}
{{- end -}}

{{/* The security context of all Pods. It names no user, because OpenShift chooses one. */}}
{{- define "quorate.securityContext" -}}
runAsNonRoot: true
seccompProfile:
  type: RuntimeDefault
{{- end -}}
