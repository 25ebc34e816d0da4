# Lets only the API server, the kubelet and other replicas reach the webhook, and no Pod of a user.
#
# Replace 10.244.0.0/16 by the addresses of Pods in your cluster; with IPv6, also 0.0.0.0/0 by ::/0. Apply it while the
# webhook only warns, and create a Pod that gets a warning. Without the warning, the API server cannot reach the webhook.
# Replace `monitoring` by the namespace of Prometheus.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: quorate
  namespace: quorate
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: quorate
  policyTypes: [Ingress]
  ingress:
    - from:
        - ipBlock:
            cidr: 0.0.0.0/0
            except: [10.244.0.0/16]
        # Managed clusters often connect the API server through Pods in `kube-system`. Gatekeeper asks the webhook, too.
        - namespaceSelector:
            matchExpressions:
              - key: kubernetes.io/metadata.name
                operator: In
                values: [kube-system, gatekeeper-system]
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: quorate
      ports:
        - port: 8443 # or that of `quorate webhook manifests --port`
        - port: 8080
    - from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
      ports:
        - port: 8080
