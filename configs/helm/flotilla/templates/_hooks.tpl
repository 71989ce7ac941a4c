{{/*
The start of a hook's Job, up to its pod's annotations. Takes (list $ NAME EVENTS WEIGHT).
A failed Job stays for its log. An evicted pod is replaced, because every hook can run twice.
The log of provisioning is always printed, because it lists the dropped access that stays.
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
    helm.sh/hook-output-log-policy: hook-failed{{ if hasPrefix "post-" (index . 2) }},hook-succeeded{{ end }}
{{ include "flotilla.jobSpec" . }}
{{- end }}

{{/* The spec of a Job, up to its pod's annotations. Takes (list $ NAME). */}}
{{- define "flotilla.jobSpec" -}}
{{- $ := first . -}}
spec:
  backoffLimit: 0
  podFailurePolicy:
    rules:
      - {action: Ignore, onPodConditions: [{type: DisruptionTarget, status: "True"}]}
  template:
    metadata:
      labels:
        {{- include "flotilla.labels" (slice . 0 2) | nindent 8 }}
        {{- with $.Values.hooks.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations:
        flotilla/hook: {{ index . 1 }}
        {{- with $.Values.hooks.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
{{- end }}

{{/* The values that an installed release cannot change, as words of the form NAME=VALUE. */}}
{{- define "flotilla.fixedValues" -}}
{{- $f := include "flotilla.facts" . | fromYaml -}}
fullnameOverride={{ $f.name }} dev={{ not (empty .Values.dev) }} insecure={{ not $f.secure }} labelClaims={{ not (empty .Values.labelClaims) }}
{{- with .Values.tls.certManager }} tls.certManager.enabled={{ .enabled }}
{{- if .enabled }} tls.certManager.issuerRef={{ with .issuerRef }}{{ .kind | default "Issuer" }}/{{ .name }}{{ end }}{{ end }}
{{- end }}
{{- range $role := list "broker" "controller" }}
{{- $storage := (get $.Values $role).storage }} {{ $role }}.storage.className={{ $storage.className }}
{{- if not $.Values.dev }} {{ $role }}.storage.size={{ $storage.size }}{{ end }}
{{- end }}
{{- end }}

{{/* Changes whenever an upgrade restarts a node. */}}
{{- define "flotilla.podsChecksum" -}}
{{ regexReplaceAll "\n  replicas: [0-9]+" (include (print .Template.BasePath "/nodes.yaml") .) "" | sha256sum }}
{{- end }}

{{- define "flotilla.failFunction" -}}
fail() {
    echo "$*" >&2
    echo "${next_step-Correct that, and run helm upgrade --install again.}" >&2
    exit 1
}
{{- end }}

{{/*
Takes (list $ ROLE). --check-config also reads the files that the options name. Those of cert-manager,
of a cloud identity and of a parent chart do not exist before the release does.
*/}}
{{- define "flotilla.configScript" -}}
{{- $ := first . }}{{ $role := last . }}{{ $f := include "flotilla.facts" $ | fromYaml }}
{{- $hasIdentity := contains ".identity.source:" (include "flotilla.config" .) }}
{{- $filesComeLater := or $.Values.tls.certManager.enabled $hasIdentity (and (or $.Values.secretMounts $.Values.notifySecret) (not $.Chart.IsRoot)) -}}
{{ include "flotilla.failFunction" . }}
{{- range ternary $.Values.secretMounts list $.Chart.IsRoot }}
[ -n "$(ls /etc/flotilla/secrets/{{ . }})" ] || fail "secretMounts: the Secret {{ . }} is missing or empty."
{{- end }}
# The node is not known yet, so the certificates need not name this one.
export NODE_ZONE=zone NODE_NAME=unknown-node NODE_IP=unknown-node
for id in {{ join " " (get $f $role).ids }}; do
    option=--{{ if $filesComeLater }}print{{ else }}check{{ end }}-config
    {{- if and $f.secure (not $.Chart.IsRoot) }}
    [ -e /etc/flotilla/tls/$id/cert.pem ] || option=--print-config
    {{- end }}
    output=$(FLOTILLA_NODE_ID=$id sh /etc/flotilla/config/start-{{ $role }} $option 2>&1 > /dev/null) || fail "$output"
    if echo "$output" | grep 'does not name the advertised host' | grep -v unknown-node >&2; then
        fail "Clients would reject the Secret {{ $f.name }}-{{ $role }}-$id. Run flotilla cert issue DIR" \
            "--kubernetes {{ $f.name }} --namespace {{ $.Release.Namespace }}, with --broker-host for external.host."
    fi
done
{{- end }}

{{/*
Ends the script if the cluster is new, and otherwise sets $controllers to their number. The kubelet
sets a variable for each existing Service. That tells a hook what is installed, without the Kubernetes
API, and without taking a failed DNS lookup for an absent cluster.
*/}}
{{- define "flotilla.findCluster" -}}
{{- $f := include "flotilla.facts" . | fromYaml -}}
services() {
    env | grep -c "^{{ $f.name | upper | replace "-" "_" }}_$1_[0-9]*_SERVICE_HOST=" || true
}
controllers=$(services CONTROLLER)
if [ "$controllers" = 0 ]; then
    # The manifests of 0.3.0 have only headless Services, which get no variable.
    FLOTILLA_CONTROLLERS={{ $f.name }}-controller.{{ $f.domain }}:9190
    if [ -n "${INSTALLED_MANIFESTS-}" ]; then
        members=$(flotilla controller list --output json) ||
            fail "The ConfigMap {{ $f.name }}-controller belongs to a cluster that could not be examined." \
                "Check its pods and the Secret {{ $f.name }}-admin. If that cluster is gone, delete the ConfigMap."
    else
        members=$(flotilla controller list --output json --timeout 3s 2> /dev/null) || exit 0
    fi
    controllers=$(echo "$members" | grep -o '"node_id": *[0-9]*' | sort -u | wc -l)
fi
{{- end }}

{{- define "flotilla.fixedValuesScript" -}}
{{- $f := include "flotilla.facts" . | fromYaml -}}
{{ include "flotilla.failFunction" . }}
case ${INSTALLED_VALUES-labelClaims} in *labelClaims*) ;; *) INSTALLED_VALUES="$INSTALLED_VALUES labelClaims=false" ;; esac
for new in {{ include "flotilla.fixedValues" . }}; do
    for old in ${INSTALLED_VALUES-}; do
        if [ "${old%=*}" = "${new%=*}" ] && [ "$old" != "$new" ]; then
            fail "${new%=*} cannot change from '${old#*=}' to '${new#*=}'. Nothing was changed." \
                "See \"Fixed values\" in docs/reference/helm-chart.md."
        fi
    done
done
{{- if .Values.tls.certManager.enabled }}
[ -z "${INSTALLED_MANIFESTS-}" ] || [ -n "${INSTALLED_VALUES-}" ] ||
    fail "tls.certManager.enabled would replace the CA of the running cluster. Nothing was changed."
{{- end }}
{{ include "flotilla.findCluster" . }}
[ "$controllers" = {{ len $f.controller.ids }} ] || fail "controller.replicas cannot change from $controllers to {{ len $f.controller.ids }}."
{{- end }}

{{/* Only a lower number than that of an installed release asks for a decommission. */}}
{{- define "flotilla.keepBrokers" -}}
{{- $count := len (include "flotilla.facts" . | fromYaml).broker.ids -}}
plan=$(flotilla cluster scale --brokers {{ $count }} --shrink-only --dry-run --output json --timeout 5m) &&
    ! echo "$plan" | grep -q '"decommission"' ||
    fail "The cluster has brokers above broker.replicas={{ $count }}, or did not respond. No broker was removed." \
        "Set broker.replicas to the highest id in flotilla broker list. A later upgrade can lower it."
{{- end }}

{{/* Takes (list $ GUARD). A decommission cannot be undone, so the script GUARD must pass first. */}}
{{- define "flotilla.shrinkScript" -}}
{{- $ := first . }}{{ $count := len (include "flotilla.facts" $ | fromYaml).broker.ids -}}
brokers=$(services BROKER)
[ "$brokers" = 0 ] || [ "$brokers" -gt {{ $count }} ] || exit 0
if [ -z "${INSTALLED_VALUES-}" ]; then
    {{- include "flotilla.keepBrokers" $ | nindent 4 }}
    exit 0
fi
{{ last . }}
flotilla cluster scale --brokers {{ $count }} --shrink-only --timeout {{ $.Values.hooks.timeout }} ||
    fail "broker.replicas was not lowered to {{ $count }}, and no pod was removed."
{{- end }}

{{/* A StatefulSet starts a rolling update even while another of its pods is not ready. */}}
{{- define "flotilla.requireSpare" -}}
{{- if and .Values.hooks.requireHealthy (not .Values.dev) -}}
[ "${INSTALLED_PODS-}" = {{ include "flotilla.podsChecksum" . }} ] ||
    flotilla cluster status --output json | grep -q '^  "may_stop_node": true' ||
    flotilla cluster status --wait --check --timeout 90s ||
    fail "The cluster is not healthy, so a restart could take a quorum away. No pod was changed." \
        "To upgrade anyway, set hooks.requireHealthy=false."
{{- end }}
{{- end }}

{{/* A stopped cluster passes at any level. The number is FEATURE_LEVEL_PREVIOUS. */}}
{{- define "flotilla.requireLevel" -}}
if [ "${INSTALLED_PODS-}" != {{ include "flotilla.podsChecksum" . }} ]; then
    level=$(flotilla cluster upgrade --output json 2> /dev/null | grep '^  "feature_level":' | tr -dc 0-9)
    [ "${level:-7}" -ge 7 ] ||
        fail "The cluster is at feature level $level, but a rolling upgrade needs level 7. No pod was changed." \
            "First upgrade to 0.7.0, and run flotilla cluster upgrade --finalize."
fi
{{- end }}

{{- define "flotilla.changesScript" -}}
{{ include "flotilla.fixedValuesScript" . }}
{{ include "flotilla.requireLevel" . }}
{{ include "flotilla.shrinkScript" (list . (include "flotilla.requireSpare" .)) }}
{{- end }}

{{- define "flotilla.healthScript" -}}
{{ include "flotilla.failFunction" . }}
{{ include "flotilla.findCluster" . }}
{{ include "flotilla.requireSpare" . }}
{{- end }}

{{/* It is printed at once, because Helm's own timeout leaves the same state as a refusal. */}}
{{- define "flotilla.rollbackAdvice" -}}
next_step=
echo "If this hook fails, Helm may leave the release in the state pending-rollback. To unlock it, run:"
echo "  kubectl --namespace {{ .Release.Namespace }} delete secret --selector owner=helm,name={{ .Release.Name }},status=pending-rollback"
{{- end }}

{{/*
A rollback must be able to undo an upgrade that broke the first pod that it replaced. That pod has the
highest id, and the rollback replaces it first too. It is the only node of its role that may be impaired.
*/}}
{{- define "flotilla.rollbackScript" -}}
{{- $f := include "flotilla.facts" . | fromYaml -}}
{{ include "flotilla.rollbackAdvice" . }}
{{ include "flotilla.fixedValuesScript" . }}
{{- if not .Values.dev }}
if [ "${INSTALLED_PODS-}" != {{ include "flotilla.podsChecksum" . }} ]; then
    advice='No pod was changed. See "Replacing a broken pod first" in docs/reference/helm-chart.md.'
    status=$(flotilla cluster status --output json) || fail "The cluster's health is not known. $advice"
    nodes=$(echo "$status" | tr -d ' \n' | grep -o '"impaired_nodes":[^]]*') ||
        flotilla cluster status --check || fail "The cluster is not healthy. $advice"
    for node in $(echo "$nodes" | grep -o '[a-z]*-[0-9]*'); do
        case $node in broker-*) last={{ len $f.broker.ids }} ;; *) last={{ len $f.controller.ids }} ;; esac
        [ "${node#*-}" -ge $last ] ||
            fail "{{ $f.name }}-$node is impaired, and the rollback would stop another pod before it. $advice"
    done
fi
{{- end }}
{{ include "flotilla.shrinkScript" (list . "") }}
{{- end }}

{{- define "flotilla.growScript" -}}
{{- $f := include "flotilla.facts" . | fromYaml -}}
{{ include "flotilla.failFunction" . }}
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
{{ include "flotilla.keepBrokers" . }}
flotilla cluster scale --brokers {{ len $f.broker.ids }} --background --timeout {{ .Values.hooks.timeout }} ||
    fail "broker.replicas could not be applied."
{{- end }}
