{{- if .Values.alerts.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: quorate
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- merge dict .Values.alerts.labels (dict "app.kubernetes.io/name" "quorate") | toYaml | nindent 4 }}
spec:
  groups:
    - name: quorate
      rules:
        - alert: QuorateCertificateExpires
          expr: min(quorate_certificate_expiry_timestamp_seconds) - time() < 14 * 86400
          for: 15m
          labels: { severity: critical }
          annotations:
            summary: The certificate of the webhook expires within 14 days.
            description: Renew the Secret quorate-webhook. With an expired certificate, the webhook is down.
        - alert: QuorateUsesOldRules
          expr: min(quorate_rules_current) == 0
          for: 5m
          labels: { severity: warning }
          annotations:
            summary: The webhook cannot load its changed policy or cluster file, or a current trusted root.
            description: The previous rules still apply, and a new replica cannot start. The log of the webhook has the error.
        - alert: QuorateUsesKeptVotes
          expr: sum(increase(quorate_kept_votes_used_total[15m])) > 0
          labels: { severity: warning }
          annotations:
            summary: A registry is down or refuses the login, and the webhook decides by kept votes.
            description: The webhook sees no new dissent, and cannot approve new images of this registry. Check the Secret quorate-registry.
        - alert: QuorateRefreshIsLate
          expr: max(quorate_oldest_refresh_age_seconds) > 2 * 3600
          for: 15m
          labels: { severity: warning }
          annotations:
            summary: The webhook has not read the votes on a used image for two hours.
            description: After `stale`, it refuses the image. The log of the webhook has the error, such as an expired login.
        - alert: QuorateCannotListCluster
          # The webhook lists the cluster every ten minutes.
          expr: min(quorate_cluster_list_current) == 0
          for: 30m
          labels: { severity: warning }
          annotations:
            summary: The webhook cannot list the namespaces, Pods or workloads of the cluster.
            description: It can miss a dissent about a running image, and kept votes can expire. The log of the webhook has the error.
        - alert: QuorateRefusesRunningImage
          expr: max(quorate_refused_running_images{mode="enforce"}) > 0
          for: 5m
          labels: { severity: warning }
          annotations:
            summary: The webhook would refuse the next Pod of a running or idle workload.
            description: Its Pods cannot be replaced. `kubectl events -A --types Warning` shows the object and the reason.
        - alert: QuorateCannotShareVotes
          expr: min(quorate_vote_store_current) == 0
          for: 15m
          labels: { severity: warning }
          annotations:
            summary: The webhook cannot keep votes in the Kubernetes API.
            description: New votes are lost if all replicas are deleted. The log of the webhook has the error.
        - alert: QuorateIsDown
          expr: absent(quorate_rules_current)
          for: 5m
          labels: { severity: critical }
          annotations:
            summary: Prometheus reaches no replica of the webhook.
            description: With `enforce`, no Pod can start. Otherwise, Pods start without a check.
        # The metrics are from kube-state-metrics.
        {{- $jobs := printf "{namespace=%q, cronjob=~\"quorate-(audit|monitor)\"}" .Release.Namespace }}
        - alert: QuorateJobFails
          expr: >-
            kube_cronjob_status_last_schedule_time{{ $jobs }} unless
            kube_cronjob_status_last_successful_time >= kube_cronjob_status_last_schedule_time
          for: 15m
          labels: { severity: warning }
          annotations:
            summary: The last run of `audit` or `monitor` has not succeeded.
            description: A running image is refused, the monitor has a finding, or a service is down. Read the log of the Job.
{{- end }}
