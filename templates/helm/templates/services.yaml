apiVersion: v1
kind: Service
metadata:
  {{- include "quorate.metadata" (list $ "quorate") | nindent 2 }}
spec:
  selector:
    app.kubernetes.io/name: quorate
  ports:
    - name: webhook
      port: 443
      targetPort: webhook
    - name: metrics
      port: 8080
      targetPort: status
{{- if .Values.twins }}
---
# Replicas find each other through this Service.
apiVersion: v1
kind: Service
metadata:
  name: quorate-twins
  namespace: {{ quote .Release.Namespace }}
  labels:
    app.kubernetes.io/name: quorate
spec:
  clusterIP: None
  selector:
    app.kubernetes.io/name: quorate
  ports:
    - port: {{ .Values.port }}
{{- end }}
