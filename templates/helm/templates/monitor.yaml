{{- if .Values.monitor.enabled -}}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  {{- include "quorate.metadata" (list $ "quorate-monitor") | nindent 2 }}
spec:
  accessModes: [ReadWriteOnce]
  {{- with .Values.monitor.storageClassName }}
  storageClassName: {{ quote . }}
  {{- end }}
  resources:
    requests:
      storage: 64Mi
---
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- include "quorate.metadata" (list $ "quorate-monitor") | nindent 2 }}
spec:
  schedule: {{ quote .Values.monitor.schedule }}
  concurrencyPolicy: Forbid
  successfulJobsHistoryLimit: 1
  jobTemplate:
    spec:
      backoffLimit: 0
      template:
        metadata:
          {{- include "quorate.podMetadata" (list $ "quorate-monitor" dict) | nindent 10 }}
        spec:
          automountServiceAccountToken: false
          restartPolicy: Never
          securityContext:
            {{- include "quorate.securityContext" . | nindent 12 }}
            # A new disk belongs to root.
            fsGroup: 65532
          {{- with .Values.tolerations }}
          tolerations:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          containers:
            - name: quorate
              args:
                - monitor
                {{- include "quorate.commonArguments" . | nindent 16 }}
                - --state
                - /var/lib/quorate-monitor/state.json
              {{- include "quorate.container" . | nindent 14 }}
                - name: state
                  mountPath: /var/lib/quorate-monitor
          {{- include "quorate.pod" . | nindent 10 }}
            - name: state
              persistentVolumeClaim:
                claimName: quorate-monitor
{{- end }}
