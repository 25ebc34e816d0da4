{{- range $path, $kind := dict "mutate" "Mutating" "validate" "Validating" }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: {{ $kind }}WebhookConfiguration
metadata:
  name: quorate
  annotations:
    # Without this annotation, AKS edits the namespace selector.
    admissions.enforcer/disabled: "true"
    {{- if not $.Values.authority }}
    cert-manager.io/inject-ca-from: {{ $.Release.Namespace }}/quorate-webhook
    {{- end }}
webhooks:
  - name: {{ $path }}.quorate.dev
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: quorate
        namespace: {{ quote $.Release.Namespace }}
        path: /{{ $path }}
        port: 443
      {{- with $.Values.authority }}
      caBundle: {{ b64enc . }}
      {{- end }}
    failurePolicy: {{ include "quorate.failurePolicy" $ }}
    matchPolicy: Equivalent
    sideEffects: None
    timeoutSeconds: 10
    {{- if eq $path "mutate" }}
    reinvocationPolicy: IfNeeded
    {{- end }}
    # Other updates work while the webhook is down.
    matchConditions:
      - name: may-change-images
        expression: >-
          request.operation != 'UPDATE' ||
          (request.resource.resource == 'pods' ? object.spec != oldObject.spec :
          request.resource.resource == 'cronjobs' ? object.spec.jobTemplate != oldObject.spec.jobTemplate :
          object.spec.template != oldObject.spec.template)
    namespaceSelector:
      {{- with $.Values.namespaceSelector.matchLabels }}
      matchLabels:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      matchExpressions:
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values: {{ include "quorate.uncheckedNamespaces" $ }}
        {{- with $.Values.namespaceSelector.matchExpressions }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    rules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        resources: [pods, pods/dynamic, pods/ephemeralcontainers]
        scope: Namespaced
      {{- if eq $path "validate" }}
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        resources: [replicationcontrollers]
        scope: Namespaced
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        resources: [daemonsets, deployments, replicasets, statefulsets]
        scope: Namespaced
      - apiGroups: [batch]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        resources: [cronjobs, jobs]
        scope: Namespaced
      {{- end }}
{{- end }}
