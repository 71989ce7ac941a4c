#!/bin/sh
# Installs the configuration and the certificates of this directory into /etc/flotilla, and starts or
# restarts the services. Run it as root, on a machine that has the Debian package. A configuration
# file that it replaces is kept with a numbered suffix.
set -eu
CDPATH='' cd "$(dirname "$0")"
etc=/etc/flotilla

fail()
{
    echo "install.sh: $*" >&2
    exit 1
}

option() # NAME FILE
{
    sed -n "s/^$1: *//p" "$2" | sed "s/ *#.*//; s/[\"']//g"
}

# A node is named controller, broker, or broker-ID if it is a further broker of this machine.
unit_of() # NODE
{
    echo "flotilla-$1" | sed 's/-\([0-9]\)/@\1/'
}

# A data directory belongs to one node id, and a node that starts in another directory has lost its data.
check_data() # NODE
{
    [ -f "$etc/$1.yaml" ] || return 0
    id=$(option node_id "$etc/$1.yaml")
    data=$(option data "$etc/$1.yaml")
    [ -d "$data" ] && [ -n "$(ls -A "$data")" ] || return 0
    [ "$data" = "$(option data "$1.yaml")" ] ||
        fail "this machine's $1 keeps its data in $data. Set data to that in $PWD/$1.yaml."
    [ "${id:-1}" = "$(option node_id "$1.yaml")" ] ||
        fail "$data holds the data of ${1%-*} ${id:-1}, but this directory is for ${1%-*} $(option node_id "$1.yaml")." \
            "If that data is not needed, stop $(unit_of "$1") and remove $data."
}

# A line was edited on this machine if the last installed file lacks it. Without a copy of that file,
# only an option that this directory lacks altogether is known to be an edit.
check_edits() # NODE
{
    [ -f "$etc/$1.yaml" ] || return 0
    lost=$(sed 's/[[:space:]]*$//; s/ \+#.*//; /^#/d; /^$/d' "$etc/$1.yaml" | while IFS= read -r line; do
        if [ -f "$etc/.$1.installed" ]; then
            sed 's/[[:space:]]*$//; s/ \+#.*//' "$etc/.$1.installed" "$1.yaml" | grep -qxF -e "$line"
        else
            cut -d: -f1 "$1.yaml" | grep -qxF -e "${line%%:*}"
        fi || echo "${line%%:*}"
    done | tr -s ' \n' ' ')
    [ -z "$lost" ] ||
        fail "this would drop edits of $etc/$1.yaml: ${lost% }. Copy them to common.yaml or to this machine's $1.yaml" \
            "where you ran flotilla cluster init, and run it again with --update. Or undo them here."
}

install_files() # NODE
{
    install -d -m 0755 "$etc/tls" "$etc/tls/$1"
    install -m 0644 "tls/$1/ca.pem" "tls/$1/cert.pem" "$etc/tls/$1"
    install -m 0640 -g flotilla "tls/$1/key.pem" "$etc/tls/$1"
    # A disk that is mounted there belongs to root at first.
    [ ! -d "/var/lib/flotilla/$1" ] || chown flotilla:flotilla "/var/lib/flotilla/$1"
    install -m 0644 "$1.yaml" "$etc/$1.yaml.new"
    setpriv --reuid flotilla --regid flotilla --init-groups \
        "flotilla-${1%-*}" --config "$etc/$1.yaml.new" --check-config > /dev/null ||
        fail "$1.yaml is not valid on this machine. No configuration was replaced."
}

nodes=
for file in controller.yaml broker.yaml broker-[0-9]*.yaml; do
    [ ! -f "$file" ] || nodes="$nodes ${file%.yaml}"
done

[ -f broker.yaml ] || fail "$PWD has no broker.yaml. Copy the machine's whole directory."
[ "$(id -u)" = 0 ] || fail "run this script as root."
id flotilla > /dev/null 2>&1 || fail "there is no user flotilla. Install the Debian package first."
for node in $nodes; do
    check_data "$node"
    check_edits "$node"
done

install -d -m 0755 "$etc"
install -d -m 0750 -o flotilla -g flotilla /var/lib/flotilla /var/log/flotilla
install -m 0640 -g flotilla metrics-token "$etc"
[ ! -f notify.yaml ] || install -C --backup=numbered -m 0640 -g flotilla notify.yaml "$etc"
trap 'rm -f "$etc/controller.yaml.new" "$etc"/broker*.yaml.new' EXIT
for node in $nodes; do
    install_files "$node"
done
for node in $nodes; do
    cmp -s "$etc/$node.yaml.new" "$etc/$node.yaml" || mv --backup=numbered "$etc/$node.yaml.new" "$etc/$node.yaml"
    install -m 0644 "$node.yaml" "$etc/.$node.installed"
    systemctl enable "$(unit_of "$node")"
    systemctl restart "$(unit_of "$node")"
    echo "${node%-*} $(option node_id "$node.yaml") is running"
done
