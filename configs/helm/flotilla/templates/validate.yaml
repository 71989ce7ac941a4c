{{- /* The rules that values.schema.json cannot express. This file renders nothing. */}}
{{- $f := include "flotilla.facts" . | fromYaml }}
{{- $v := .Values }}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$" $f.name) }}
{{- fail (printf "fullnameOverride: %q cannot start the name of a Service; set up to 40 lowercase letters, digits and hyphens, starting with a letter" $f.name) }}
{{- end }}
{{- if gt (len $f.broker.ids) (int $v.maxBrokers) }}
{{- fail "broker.replicas exceeds maxBrokers; raise that too, which restarts the brokers" }}
{{- end }}
{{- if regexMatch ":[^/]*$" $v.image.repository }}
{{- fail "image.repository contains a tag; put it into image.tag" }}
{{- end }}

{{- $reserved := "^(node[._]id|broker\\.id|data|machine|controllers|controller\\.quorum\\.voters|listen|advertised|insecure|http|http_api\\.listen|http_tls|http_token_file|console_hosts|schema_registry\\.listen|tls\\.(ca|cert|key)|listeners|listeners\\.(kafka|control|outside)\\.(kind|bind|advertised))$" }}
{{- range $value, $config := dict "config" $v.config "broker.config" $v.broker.config "controller.config" $v.controller.config }}
{{- $options := dict }}
{{- include "flotilla.flatten" (list $options "" $config) }}
{{- range $key, $_ := $options }}
{{- if regexMatch $reserved $key }}
{{- fail (printf "%s.%s cannot be set, because the chart derives it from its other values" $value $key) }}
{{- end }}
{{- end }}
{{- end }}

{{- /* A node prefers one name of an option, whichever of them was meant as the override. */}}
{{- range $role := list "broker" "controller" }}
{{- $options := include "flotilla.config" (list $ $role) | fromYaml }}
{{- range list "rack broker.rack" "election_timeout controller.quorum.election.timeout.ms" "log.retention.ms log.retention.minutes log.retention.hours" "log.roll.ms log.roll.hours" }}
{{- $names := list }}
{{- range splitList " " . }}{{ if hasKey $options . }}{{ $names = append $names . }}{{ end }}{{ end }}
{{- if gt (len $names) 1 }}
{{- fail (printf "an option is set twice, as %s; use one spelling in config and %s.config" (join " and " $names) $role) }}
{{- end }}
{{- end }}
{{- end }}

{{- range $role := list "broker" "controller" "hooks" }}
{{- if pick ((get $v $role).podLabels | default dict) "app.kubernetes.io/name" "app.kubernetes.io/instance" }}
{{- fail (printf "%s.podLabels cannot replace the chart's own labels" $role) }}
{{- end }}
{{- end }}

{{- if not $f.secure }}
{{- range $value, $isSet := dict "users" $v.users "acls" $v.acls "oauth.jwks" ($v.oauth).jwks "tls.certManager.enabled" $v.tls.certManager.enabled "external.type LoadBalancer" (eq $v.external.type "LoadBalancer") }}
{{- if $isSet }}
{{- fail (printf "%s needs a secure cluster, so insecure and dev must be false" $value) }}
{{- end }}
{{- end }}
{{- end }}

{{- $controller := include "flotilla.config" (list $ "controller") | fromYaml }}
{{- if or ($v.oauth).jwks ($v.oauth).groupsClaim $v.console.tokenHeader }}
{{- if not (and ($v.oauth).jwks (get $controller "oauth.issuer") (or (get $controller "oauth.audience") (get $controller "oauth.allow_missing_audience"))) }}
{{- fail "logins with tokens need oauth.jwks, oauth.issuer and oauth.audience" }}
{{- end }}
{{- end }}

{{- if and $f.external (not $v.external.host) }}
{{- fail "external.host is required: the address that a broker advertises, such as kafka-{id}.example.com or {nodeIP}" }}
{{- end }}
{{- if and (eq $v.external.type "LoadBalancer") (or (not (contains "{id}" $v.external.host)) (contains "{node" $v.external.host)) }}
{{- fail "external.host must contain {id} and no other placeholder, because each broker has its own load balancer" }}
{{- end }}
{{- if and $v.tls.certManager.issuerRef (not $v.tls.certManager.issuerRef.name) }}
{{- fail "tls.certManager.issuerRef needs a name" }}
{{- end }}
{{- if and $v.external.sourceRanges (ne $v.external.type "LoadBalancer") }}
{{- fail "external.sourceRanges restricts only load balancers, but external.type is not LoadBalancer" }}
{{- end }}
{{- if and $f.external $v.tls.certManager.enabled (contains "{node" $v.external.host) (not $v.tls.certManager.brokerHosts) }}
{{- fail "tls.certManager.brokerHosts must list the nodes that external.host can name" }}
{{- end }}

{{- range $value := list "topics" "users" "clusterFiles" }}
{{- $names := dict }}
{{- range $i, $item := get $v $value }}
{{- if hasKey $names $item.name }}
{{- fail (printf "%s[%d] repeats the name %s" $value $i $item.name) }}
{{- end }}
{{- $_ := set $names $item.name true }}
{{- end }}
{{- end }}
{{- if and $v.clusterFiles (not (include "flotilla.clusterFilePaths" .)) }}
{{- fail "clusterFiles has nothing to apply, because no name ends in .yaml or .yml" }}
{{- end }}
{{- range $i, $topic := $v.topics }}
{{- if gt (int $topic.replication) (len $f.broker.ids) }}
{{- fail (printf "topics[%d].replication exceeds the number of brokers" $i) }}
{{- end }}
{{- end }}
{{- range $i, $acl := $v.acls }}
{{- if not (and (or $acl.operations $acl.producer $acl.consumer) (or $acl.topics $acl.groups $acl.transactionalIds $acl.cluster)) }}
{{- fail (printf "acls[%d] needs one of operations, producer and consumer, and one of topics, groups, transactionalIds and cluster" $i) }}
{{- end }}
{{- if or (and $acl.producer (not $acl.topics)) (and $acl.consumer (not (and $acl.topics $acl.groups))) }}
{{- fail (printf "acls[%d]: producer needs topics, and consumer needs topics and groups" $i) }}
{{- end }}
{{- end }}
{{- if and $v.monitoring.rules (not (fromYaml $v.monitoring.rules).groups) }}
{{- fail "monitoring.rules must be the text of a Prometheus rule file; use --set-file" }}
{{- end }}
