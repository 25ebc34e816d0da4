{{- include "quorate.validate" . -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "quorate.metadata" (list $ "quorate") | nindent 2 }}
data:
  {{- range $path, $content := include "quorate.files" . | fromJson }}
  {{ include "quorate.key" $path | quote }}: {{ toJson $content }}
  {{- end }}
