{{/*
The hook provision makes the cluster match clusterFiles, topics, users and acls:

1. Check the files and passwords with a dry run, which lists the missing users and ACLs in `created`.
2. Add the list of the last record in the topic __flotilla_chart. Reading it second ensures that it
   has whatever a subchart's other Job has created before step 1.
3. Append a record with that list and the files.
4. Apply the files, with the passwords.
5. For each record, remove what it has and this release lacks. Of users and ACLs, only the listed ones leave.
6. Check that no difference is left. Only then replace the records with one whose list lacks what has left.

After a failure the records stay, so the next release also removes what a failed one has added. They
are in the cluster, because Argo CD and helm template tell a chart nothing about its earlier releases.
*/}}
{{- define "flotilla.provisionScript" -}}
{{- $f := include "flotilla.facts" . | fromYaml -}}
{{ include "flotilla.growScript" . }}
umask 077
work=$(mktemp -d -p /dev/shm)
trap 'rm -rf "$work"' EXIT
cd "$work"
cat > values.yaml << 'END'
{{ include "flotilla.valuesFile" . }}
END
set -- {{ include "flotilla.clusterFilePaths" . }}values.yaml
{{- range $i, $user := .Values.users }}
cat /etc/flotilla/admin/password-{{ $i }} > password-{{ $i }} ||
    fail "users[{{ $i }}].passwordSecret: there is no Secret {{ .passwordSecret.name }} with the key {{ .passwordSecret.key }}."
{{- end }}
{{ include "flotilla.provisionFunctions" . }}

history=__flotilla_chart
: > records
{{- if $f.secure }}
{{ include "flotilla.readScriptOfHelmRelease" . }}
{{- end }}
run "The list of topics" /dev/null topic list --output json > topics
{{- if not (include "flotilla.declaresObjects" .) }}
[ -s records ] || grep -q "\"$history\"" topics || exit 0
{{- end }}
{{- if include "flotilla.namesGroup" . }}
{{ include "flotilla.awaitGroups" . }}
{{- end }}
converge apply --dry-run --set-passwords ${old_release-} "$@" > /dev/null
{{- $authorization := get (include "flotilla.config" (list $ "controller") | fromYaml) "authorization" | toString }}
{{- if and $f.secure (not (has $authorization (list "off" "false"))) }}
# A client that may write to every topic could otherwise have a Deny removed.
run "The ACL of $history" /dev/null acl add '*' --deny --operation all --topic $history > /dev/null
{{- end }}
run "The topic $history" /dev/null topic create $history --if-not-exists --partitions 1 \
    --config cleanup.policy=delete --config retention.ms=-1 --config retention.bytes=-1 > /dev/null
run "The topic $history" /dev/null consume $history --from beginning > stored
[ ! -s stored ] || unpack "$(tail -n 1 stored | cut -d ' ' -f 1)" >> created
append_record "$@"
cut -d ' ' -f 2- stored record | sort -u >> records

converge apply --set-passwords "$@"
converge_records apply "$@"
# A Deny of one record stays until the Allows of the others have left.
[ "$(wc -l < records)" -le 2 ] || converge_records apply "$@"
converge_records diff --check "$@" > /dev/null
# Only apply reads the passwords, and so can tell whether a standby has copied them.
converge apply --dry-run --set-passwords --check "$@" > /dev/null
append_record "$@"
run "The topic $history" /dev/null topic trim $history --to -1 > /dev/null
{{- end }}

{{- define "flotilla.provisionFunctions" -}}
# A record is one line, with one word for each file.
pack() {
    for file; do
        printf '%s ' "$(gzip < "$file" | base64 | tr -d '\n')"
    done
    echo
}
unpack() {
    printf '%s\n' "$1" | base64 -d | gunzip || fail "The topic $history has a record that the chart did not write."
}
append_record() {
    pack created "$@" > record
    run "The topic $history" record produce $history > /dev/null
}
# Runs the command once for each record, with that record's files as --previous.
converge_records() {
    while read -r files; do
        previous= n=0
        for file in $files; do
            n=$((n + 1)) previous="$previous --previous previous-$n.yaml"
            unpack "$file" > previous-$n.yaml
        done
        converge "$@" --delete-users $previous
    done < records
}
# A step can fail while a pod restarts, or while a subchart's other Job runs the same step.
converge() {
    failures=0
    for _ in $(seq 100); do
        status=0
        flotilla "$@" --created created < /dev/null > log 2>&1 || status=$?
        [ "$status" = 0 ] || [ "$status" = 3 ] || failures=$((failures + 1))
        limit=3
        ! grep -q '^x .*left to mirror' log || limit=20 # it copies the primary's changes every 30 s
        [ "$status" != 0 ] && [ "$status" != 2 ] && [ "$failures" -lt "$limit" ] || break
        sleep 2
        [ "$status" = 3 ] || [ "$failures" -ge 3 ] || cat log
    done
    [ "$status" != 0 ] || { cat log; return; }
    cat log >&2
    for line in $(grep -o 'values\.yaml:[0-9]*' log | cut -d : -f 2 | sort -nu); do
        sed -n "${line}s/.* # /values.yaml:$line is the value /p" values.yaml >&2
    done
    fail "The cluster does not match the values topics, users, acls and clusterFiles."
}
{{- end }}

{{- define "flotilla.declaresObjects" -}}
{{ if or .Values.topics .Values.users .Values.acls .Values.clusterFiles }}true{{ end }}
{{- end }}

{{/* topics, users and acls as a cluster file. Each line ends with the name of its value, for errors. */}}
{{- define "flotilla.valuesFile" -}}
topics:
{{- range $i, $topic := .Values.topics }}
  {{ toJson .name }}: {{ omit . "name" | toJson }} # topics[{{ $i }}]
{{- end }}
users:
{{- range $i, $user := .Values.users }}
  {{ toJson .name }}: {password-file: password-{{ $i }}} # users[{{ $i }}]
{{- end }}
acls:
{{- $keys := dict "operations" "operation" "topics" "topic" "groups" "group" "transactionalIds" "transactional-id" }}
{{- range $i, $acl := .Values.acls }}
{{- $options := dict }}
{{- range $key, $value := $acl }}{{ $_ := set $options (get $keys $key | default $key) $value }}{{ end }}
  - {{ toJson $options }} # acls[{{ $i }}]
{{- end }}
{{- end }}

{{/* Not empty if an ACL names a group. */}}
{{- define "flotilla.namesGroup" -}}
{{- $acls := list .Values.acls }}
{{- range .Values.clusterFiles }}{{ $acls = append $acls (fromYaml .text).acls }}{{ end }}
{{- if contains "\"principal\":\"Group:" (toJson $acls) }}true{{ end }}
{{- end }}

{{- define "flotilla.awaitGroups" -}}
# An upgrade that sets oauth.groupsClaim may still be restarting the pods. Until then, acl explain warns.
for _ in $(seq 200); do
    warning=$(flotilla acl explain any Group:any --operation describe --cluster 2>&1 > /dev/null) || true
    [ -n "$warning" ] || break
    sleep 3
done
[ -z "$warning" ] || fail "An ACL names a group, which needs oauth.groupsClaim. $warning"
{{- end }}

{{/*
The charts up to 0.7.0 kept no record, but Helm has stored their hook's script. If such a release is
the deployed one, this turns the script's commands for users and ACLs into a record. All of
those count as created, because nothing tells which existed before.
*/}}
{{- define "flotilla.readScriptOfHelmRelease" -}}
describe_command() { # VALUE INPUT GROUP COMMAND OPTION... -- NAME
    group=$3 key=
    shift 4
    [ "$group" = user ] || echo -
    for word; do
        case $key:$word in
        --:*) key=principal ;;
        *:--) key=--; continue ;;
        *=*) [ "$key" = "${word%%=*}" ] || echo "  ${word%%=*}:" | sed s/--//; key=${word%%=*} word=${word#*=} ;;
        *) [ "$group" = user ] || echo "  ${word#--}: true"; continue ;;
        esac
        case $group:$key in
        user:*) printf '%s\n' "$word" | sed "s/'/''/g; s/.*/  '&': {password-env: UNUSED}/" >> old-users.yaml ;;
        *:principal) printf '%s\n' "$word" | sed "s/'/''/g; s/.*/  principal: '&'/" ;;
        *) printf '%s\n' "$word" | sed "s/'/''/g; s/.*/  - '&'/" ;;
        esac
    done
}
for release in /etc/flotilla/releases/v*; do
    [ -e "$release" ] || continue
    base64 -d < "$release" | gunzip > release.json
    grep -q '"status":"deployed"' release.json || continue
    sed 's/{"name":"/\n/g' release.json | grep '^{{ include "flotilla.name" . }}-provision","kind":"Job"' |
        sed 's/\\\\/\\u005c/g; s/\\n/\n/g; s/\\"/"/g; s/\\u003c/</g; s/\\u003e/>/g; s/\\u0026/\&/g; s/\\u005c/\\/g; s/[$][$]/$/g' |
        sed -nE "s/^ *run ('(acls|users)\[)/describe_command \1/p" > old-commands
    [ -s old-commands ] || continue
    echo users: > old-users.yaml
    (password=unused && echo acls: && . ./old-commands) > old.yaml
    pack old-users.yaml old.yaml >> records
    old_release="--previous old-users.yaml --previous old.yaml"
done
{{- end }}

{{/* The checksum keeps a new pod from mounting the kubelet's cached copy of older files. */}}
{{- define "flotilla.clusterFilesName" -}}
{{ include "flotilla.name" . }}-files-{{ toJson .Values.clusterFiles | sha256sum | trunc 8 }}
{{- end }}

{{/* Each path is followed by a space. The other files are schemas. */}}
{{- define "flotilla.clusterFilePaths" -}}
{{ range .Values.clusterFiles }}{{ if regexMatch "\\.ya?ml$" .name }}/etc/flotilla/files/{{ .name }} {{ end }}{{ end }}
{{- end }}

{{/* The volumes that only this hook mounts, by their paths. */}}
{{- define "flotilla.provisionVolumes" -}}
{{- if .Values.clusterFiles }}
/etc/flotilla/files: {name: files, configMap: {name: {{ include "flotilla.clusterFilesName" . }}}}
{{- range $i, $secret := .Values.secretMounts }}
/etc/flotilla/secrets/{{ $secret }}: {name: secret-{{ $i }}, secret: {secretName: {{ quote $secret }}, defaultMode: 288}}
{{- end }}
{{- end }}
{{- if and (include "flotilla.facts" . | fromYaml).secure (gt .Release.Revision 1) }}
/etc/flotilla/releases:
  name: releases
  projected:
    defaultMode: 288 # 0440
    sources:
      {{- range untilStep (max 1 (sub .Release.Revision 10) | int) .Release.Revision 1 }}
      - secret: {name: sh.helm.release.v1.{{ $.Release.Name }}.v{{ . }}, optional: true, items: [{key: release, path: v{{ . }}}]}
      {{- end }}
{{- end }}
{{- end }}
