{{/* Takes (list OUT PREFIX MAP), and copies MAP to OUT with dotted keys. Options may be written either way. */}}
{{- define "flotilla.flatten" -}}
{{- $out := index . 0 }}{{ $prefix := index . 1 }}
{{- range $key, $value := index . 2 }}
{{- if kindIs "map" $value }}
{{- include "flotilla.flatten" (list $out (print $prefix $key ".") $value) }}
{{- else if not (kindIs "invalid" $value) }}
{{- if and (hasKey $out (print $prefix $key)) (ne (toJson (get $out (print $prefix $key))) (toJson $value)) }}
{{- fail (printf "the option %s%s is set twice, with dots and with nested keys; use one spelling (--set needs \\. for a dot in a key)" $prefix $key) }}
{{- end }}
{{- $_ := set $out (print $prefix $key) $value }}
{{- end }}
{{- end }}
{{- end }}

{{/* Takes (list $ ROLE). Nothing here may depend on the number of brokers. */}}
{{- define "flotilla.defaultConfig" -}}
{{- $ := first . }}{{ $role := last . }}{{ $f := include "flotilla.facts" $ | fromYaml }}
{{- $any := ternary "[::]" "0.0.0.0" (not (empty $.Values.ipv6)) -}}
data: /var/lib/flotilla/data
controllers:
  {{- range $f.controller.ids }}
  - {{ . }}@{{ $f.name }}-controller-{{ . }}.{{ $f.domain }}:9190
  {{- end }}
allow: [10.0.0.0/8, 100.64.0.0/10, 172.16.0.0/12, 192.168.0.0/16{{ if $.Values.ipv6 }}, "fc00::/7"{{ end }}]
http: "{{ $any }}:{{ (get $f $role).ports.http }}"
{{ ternary "http_tls" "insecure" $f.secure }}: true
{{- if ($.Values.oauth).jwks }}
{{- with $.Values.oauth }}
{{- range $key, $value := dict "jwks" .jwks "issuer" .issuer "audience" (join "," .audience) "console_audience" .consoleAudience "principal_claim" .principalClaim "groups_claim" .groupsClaim }}
{{- if $value }}
oauth.{{ $key }}: {{ quote $value }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- if eq $role "controller" }}
{{- with $.Values.console.tokenHeader }}
console_token_header: {{ quote . }}
{{- end }}
{{- if $.Values.notifySecret }}
notify.file: /etc/flotilla/notify/notify.yaml
{{- end }}
listen: "{{ $any }}:9190"
console_hosts: {{ concat (list "localhost" (include "flotilla.serviceNames" (list $ "console"))) $.Values.console.hosts | join "," }}
{{- if $.Values.schemaRegistry.enabled }}
schema_registry.listen: "{{ $any }}:8081"
{{- end }}
{{- else }}
{{- if not (or $.Values.dev (regexMatch "^([0-9]{1,4}M|1?[0-9](\\.[0-9]+)?G)" $.Values.broker.storage.size)) }}
low_disk: 2GiB # on volumes of 20 GB and more
{{- end }}
{{- if ($.Values.httpApi).enabled }}
http_api.listen: "{{ $any }}:8082"
{{- if not $f.secure }}
http_api.hosts: {{ include "flotilla.serviceNames" (list $ "http") }}
{{- end }}
{{- end }}
listeners.control.kind: control
listeners.control.bind: "{{ $any }}:9093"
{{- /* "outside" sorts after "kafka", and the flotilla command uses the first listener. */}}
{{- range $listener, $port := ternary (dict "kafka" 9092 "outside" 9094) (dict "kafka" 9092) $f.external }}
listeners.{{ $listener }}.kind: kafka
listeners.{{ $listener }}.bind: "{{ $any }}:{{ $port }}"
{{- if $f.secure }}
listeners.{{ $listener }}.tls.enabled: true
listeners.{{ $listener }}.authentication: [mtls, scram-sha-512{{ if ($.Values.oauth).jwks }}, oauthbearer{{ end }}]
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* Takes (list $ ROLE). The configuration file. */}}
{{- define "flotilla.config" -}}
{{- $ := first . }}
{{- $options := include "flotilla.defaultConfig" . | fromYaml }}
{{- range $config := list $.Values.config (get $.Values (last .)).config }}
{{- $layer := dict }}
{{- include "flotilla.flatten" (list $layer "" $config) }}
{{- range $key, $value := $layer }}{{ $_ := set $options $key $value }}{{ end }}
{{- end }}
{{- toYaml $options }}
{{- end }}

{{/* Takes (list $ ROLE). The script that adds the options that differ from pod to pod. */}}
{{- define "flotilla.startScript" -}}
{{- $ := first . }}{{ $role := last . }}{{ $f := include "flotilla.facts" $ | fromYaml }}
{{- $options := include "flotilla.config" . | fromYaml -}}
set -eua
id=$FLOTILLA_NODE_ID
{{- if eq $role "broker" }}
{{- if not (or (hasKey $options "rack") (hasKey $options "broker.rack")) }}
[ -z "$NODE_ZONE" ] || FLOTILLA_RACK=$NODE_ZONE
{{- end }}
FLOTILLA_MACHINE=$NODE_NAME
FLOTILLA_LISTENERS__CONTROL__ADVERTISED={{ $f.name }}-broker-$id.{{ $f.domain }}:9093
FLOTILLA_LISTENERS__KAFKA__ADVERTISED={{ $f.name }}-broker-$id.{{ $f.domain }}:9092
{{- if $f.external }}
case $NODE_IP in *:*) NODE_IP="[$NODE_IP]" ;; esac
FLOTILLA_LISTENERS__OUTSIDE__ADVERTISED=
{{- $.Values.external.host | replace "{id}" "${id}" | replace "{nodeIP}" "${NODE_IP}" | replace "{nodeName}" "${NODE_NAME}" }}:
{{- if eq $.Values.external.type "NodePort" }}$(({{ $.Values.external.nodePort }} + id)){{ else }}{{ $.Values.external.port }}{{ end }}
{{- end }}
{{- end }}
{{- if $f.secure }}
tls=/etc/flotilla/tls # only the hook that checks the configuration mounts it
[ -d $tls ] || tls=/dev/shm/keys
FLOTILLA_TLS__CA=$tls/$id/ca.pem
FLOTILLA_TLS__CERT=$tls/$id/cert.pem
FLOTILLA_TLS__KEY=$tls/$id/key.pem
FLOTILLA_HTTP_TOKEN_FILE=$tls/token
{{- if not $.Values.tls.certManager.enabled }}
if [ ! -e "$FLOTILLA_TLS__CERT" ]{{ if not $.Chart.IsRoot }} && [ "${1-}" != --print-config ]{{ end }}; then
    echo "The Secret {{ $f.name }}-{{ $role }}-$id is missing. Create it with: flotilla cert init DIR" \
        "--kubernetes {{ $f.name }} --namespace {{ $.Release.Namespace }} | kubectl create -f -" \
        "(with cert issue instead if the cluster already has a CA)" >&2
    exit 1
fi
{{- end }}
if [ ! -e "$FLOTILLA_HTTP_TOKEN_FILE" ]; then
    # Without the Secret {{ $f.name }}-metrics, a random token keeps /metrics closed.
    FLOTILLA_HTTP_TOKEN_FILE=$(mktemp -p /dev/shm)
    head -c 24 /dev/urandom | base64 > "$FLOTILLA_HTTP_TOKEN_FILE"
fi
{{- end }}
{{- if or (eq $role "controller") $.Values.dev }}
exec flotilla-{{ $role }} --config /etc/flotilla/config/{{ $role }}.yaml "$@"
{{- else }}
# Clients reconnect just after a broker stops. If the pod's address is gone by then, but still behind
# its Service, they wait for their connect timeout. The pod therefore stays to refuse them.
set +e
linger_seconds=0
flotilla-broker --config /etc/flotilla/config/broker.yaml "$@" &
trap 'linger_seconds=5; kill -TERM $!' TERM
trap 'kill -HUP $!' HUP
while true; do
    wait $!
    status=$?
    kill -0 $! 2> /dev/null || break # a signal also ends the wait
done
sleep $linger_seconds
exit $status
{{- end }}
{{- end }}
