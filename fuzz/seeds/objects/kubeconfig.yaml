kind: Config
current-context: a
contexts: [{ name: a, context: { cluster: b, user: c } }]
clusters: [{ name: b, cluster: { server: "https://one.test", certificate-authority-data: YQ== } }]
users:
- name: c
  user:
    exec: { apiVersion: client.authentication.k8s.io/v1, command: bin/login, args: [a], env: [{ name: A, value: b }] }
