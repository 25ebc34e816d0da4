{{- include "quorate.validate" . -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "quorate.metadata" (list $ "quorate") | nindent 2 }}
data:
  {{- include "quorate.configMapData" . | trim | nindent 2 }}
