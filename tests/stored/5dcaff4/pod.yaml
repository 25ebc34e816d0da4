apiVersion: v1
kind: Pod
metadata:
  name: web
spec:
  containers:
    - name: web
      image: registry.example/acme/web:1.5.0
    - name: shell
      image: busybox
