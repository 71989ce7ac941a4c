# A template of a parent chart. Its pod is ready only when the subchart's first topic exists.
apiVersion: v1
kind: Pod
metadata: {name: application}
spec:
  terminationGracePeriodSeconds: 1
  securityContext: {runAsNonRoot: true, runAsUser: 10001, seccompProfile: {type: RuntimeDefault}}
  containers:
    - name: application
      image: "{{ .Values.log.image.repository }}:{{ .Values.log.image.tag }}"
      command: [sleep, inf]
      env:
        - {name: FLOTILLA_BOOTSTRAP, value: "{{ .Release.Name }}-log-broker:9092"}
      readinessProbe:
        exec: {command: [flotilla, topic, describe, "{{ (first .Values.log.topics).name }}", --timeout, 5s]}
        timeoutSeconds: 20
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
