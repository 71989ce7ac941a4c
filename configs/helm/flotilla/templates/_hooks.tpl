{{/*
The start of a hook's Job, up to its pod's annotations. Takes (list $ NAME EVENTS WEIGHT).
A failed Job stays for its log. An evicted pod is replaced, because every hook can run twice.
*/}}
{{- define "flotilla.hook" -}}
{{- $ := first . -}}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "flotilla.metadata" (slice . 0 2) | nindent 2 }}
  annotations:
    helm.sh/hook: {{ index . 2 }}
    helm.sh/hook-weight: {{ index . 3 | quote }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  podFailurePolicy:
    rules:
      - {action: Ignore, onPodConditions: [{type: DisruptionTarget, status: "True"}]}
  template:
    metadata:
      labels:
        {{- include "flotilla.labels" (slice . 0 2) | nindent 8 }}
      annotations:
        flotilla/hook: {{ index . 1 }}
        {{- with $.Values.hooks.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
{{- end }}

{{/*
The kubelet sets a variable for each existing Service. That tells a hook what is installed, without
the Kubernetes API, and without taking a failed DNS lookup for an absent cluster.
*/}}
{{- define "flotilla.installedFunction" -}}
installed() {
    env | grep -c "^{{ .Values.fullnameOverride | default .Release.Name | upper | replace "-" "_" }}_$1_[0-9]*_SERVICE_HOST=" || true
}
{{- end }}

{{- define "flotilla.shrinkScript" -}}
{{- $f := include "flotilla.facts" . | fromYaml -}}
{{ include "flotilla.installedFunction" . }}
controllers=$(installed CONTROLLER)
if [ "$controllers" = 0 ]; then
    # This is a new cluster, unless the release takes over pods that have only a headless Service.
    FLOTILLA_CONTROLLERS={{ $f.name }}-controller.{{ $f.domain }}:9190
    members=$(flotilla controller list --output json --timeout 3s 2> /dev/null) || exit 0
    controllers=$(echo "$members" | grep -o '"node_id": *[0-9]*' | sort -u | wc -l)
elif [ "$controllers" = {{ len $f.controller.ids }} ] && [ "$(installed BROKER)" -le {{ len $f.broker.ids }} ]; then
    exit 0
fi
if [ "$controllers" != {{ len $f.controller.ids }} ]; then
    echo "controller.replicas cannot change from $controllers to {{ len $f.controller.ids }}." >&2
    exit 1
fi
flotilla cluster scale --brokers {{ len $f.broker.ids }} --shrink-only --timeout {{ .Values.hooks.timeout }} || {
    echo "broker.replicas was not lowered to {{ len $f.broker.ids }}, and no pod was removed." >&2
    exit 1
}
{{- end }}

{{/* A StatefulSet starts a rolling update even while another of its pods is not ready. */}}
{{- define "flotilla.healthScript" -}}
{{ include "flotilla.installedFunction" . }}
[ "$(installed CONTROLLER)" != 0 ] || exit 0
flotilla cluster status --wait --check --timeout 90s || {
    echo "The cluster is not healthy, so a restart could take a quorum away. No pod was changed." \
        "To upgrade anyway, set hooks.requireHealthy=false." >&2
    exit 1
}
{{- end }}

{{- define "flotilla.provisionScript" -}}
{{- $f := include "flotilla.facts" . | fromYaml -}}
fail() {
    echo "$1" >&2
    exit 1
}
# The pods may be starting or restarting. Exit status 3 means that the cluster did not respond.
run() {
    value=$1 input=$2
    shift 2
    for _ in $(seq 100); do
        status=0
        flotilla "$@" < "$input" || status=$?
        [ "$status" = 3 ] || break
        sleep 3
    done
    [ "$status" = 0 ] || fail "$value could not be applied."
}
run controller.replicas /dev/null controller list
flotilla cluster scale --brokers {{ len $f.broker.ids }} --background --timeout {{ .Values.hooks.timeout }} ||
    fail "broker.replicas could not be applied."
{{- range $i, $topic := .Values.topics }}
run 'topics[{{ $i }}]' /dev/null topic create --if-not-exists
{{- with .partitions }} --partitions {{ . }}{{ end }}
{{- with .replication }} --replication {{ . }}{{ end }}
{{- range $key, $value := .config }} --config {{ include "flotilla.word" $key }}={{ include "flotilla.word" $value }}{{ end }} -- {{ .name }}
{{- end }}
{{- range $i, $user := .Values.users }}
password=/etc/flotilla/admin/password-{{ $i }}
[ -e $password ] || fail "users[{{ $i }}].passwordSecret: there is no Secret {{ .passwordSecret.name }} with the key {{ .passwordSecret.key }}."
run 'users[{{ $i }}]' $password user create --if-not-exists -- {{ include "flotilla.word" .name }}
{{- end }}
{{- range $i, $acl := .Values.acls }}
run 'acls[{{ $i }}]' /dev/null acl add
{{- range $flag := list "producer" "consumer" "cluster" "prefixed" "deny" }}{{ if get $acl $flag }} --{{ $flag }}{{ end }}{{ end }}
{{- range $option, $words := dict "operation" .operations "topic" .topics "group" .groups "transactional-id" .transactionalIds }}
{{- range $words }} --{{ $option }}={{ include "flotilla.word" . }}{{ end }}
{{- end }} -- {{ include "flotilla.word" .principal }}
{{- end }}
{{- end }}
