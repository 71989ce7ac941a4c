apiVersion: v1
kind: Pod
metadata: {name: client}
spec:
  enableServiceLinks: false
  terminationGracePeriodSeconds: 1
  securityContext: {runAsNonRoot: true, runAsUser: 10001, fsGroup: 10001, seccompProfile: {type: RuntimeDefault}}
  containers:
    - name: client
      image: IMAGE
      command: [sleep, inf]
      env:
        - {name: FLOTILLA_BOOTSTRAP, value: "flotilla-broker.NAMESPACE.svc:9092"}
        - {name: FLOTILLA_CERTS, value: /certs}
      resources: {requests: {cpu: 200m}}
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      volumeMounts: [{name: certs, mountPath: /certs}]
  volumes:
    - {name: certs, secret: {secretName: client, defaultMode: 288}}
