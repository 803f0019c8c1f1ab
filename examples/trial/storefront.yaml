# A Deployment for `cargo xtask trial`. Its image is never pulled there.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: storefront
spec:
  replicas: 12
  selector:
    matchLabels: {app: storefront}
  template:
    metadata:
      labels: {app: storefront}
    spec:
      containers:
        - name: web
          image: nginx:1.29
          resources:
            requests: {cpu: 750m, memory: 2Gi}
