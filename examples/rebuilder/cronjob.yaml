# The container `build` has no secret. The container `sign` starts after it has ended.
#
#   kubectl create configmap rebuild-signers --from-file=allowed_signers
#   kubectl create secret generic rebuild --from-file=basement.key --from-file=auth.json
apiVersion: batch/v1
kind: CronJob
metadata:
  name: quorate-rebuild
spec:
  schedule: "*/15 * * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 0
      template:
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          securityContext:
            runAsNonRoot: true
            fsGroup: 65532
            seccompProfile: { type: RuntimeDefault }
          initContainers:
            - name: build
              image: registry.example/rebuilder:1
              workingDir: /
              command: [sh, -c]
              # After a failed build (exit code 3) or a finding (1), the other builds still get their votes. The
              # container `sign` then fails the Job.
              args:
                - quorate rebuild ghcr.io/acme/app --source https://github.com/acme/app --builder basement --ref 'refs/tags/*' --signed-by signers/allowed_signers --build-only builds --build 'sh ./build' || { test $? != 2 && touch outcome/failed; }
              securityContext: &restricted
                allowPrivilegeEscalation: false
                capabilities: { drop: [ALL] }
              volumeMounts:
                - { name: signers, mountPath: /signers, readOnly: true }
                - { name: builds, mountPath: /builds }
                - { name: outcome, mountPath: /outcome }
          containers:
            - name: sign
              image: registry.example/rebuilder:1
              workingDir: /
              command: [sh, -c]
              args:
                - quorate rebuild ghcr.io/acme/app --source https://github.com/acme/app --builder basement --ref 'refs/tags/*' --signed-by signers/allowed_signers --sign-only builds --key secrets/basement.key && test ! -e outcome/failed
              env:
                - { name: REGISTRY_AUTH_FILE, value: /secrets/auth.json }
              securityContext: *restricted
              volumeMounts:
                - { name: signers, mountPath: /signers, readOnly: true }
                - { name: builds, mountPath: /builds, readOnly: true }
                - { name: outcome, mountPath: /outcome, readOnly: true }
                - { name: secrets, mountPath: /secrets, readOnly: true }
                - { name: state, mountPath: /state }
          volumes:
            - { name: signers, configMap: { name: rebuild-signers } }
            - { name: builds, emptyDir: {} }
            - { name: outcome, emptyDir: {} }
            - { name: secrets, secret: { secretName: rebuild } }
            - { name: state, persistentVolumeClaim: { claimName: quorate-rebuild } }
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: quorate-rebuild
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: { storage: 10Gi }
