# shellcheck shell=bash
# Completion of the flotilla command for bash. Where it offers nothing, bash completes file names.

# Splits a line into the caller's `words`, and sets its `quote` to a quote that is still open. It
# expands nothing. COMP_WORDS does not serve, because it splits HOST:PORT and keeps quotes.
_flotilla_split()
{
    local line=$1 word='' started='' i c
    words=() quote=''
    for ((i = 0; i < ${#line}; i++)); do
        c=${line:i:1}
        if [[ $c == "$quote" ]]; then
            quote=''
        elif [[ $c == \\ && $quote != "'" ]]; then
            i=$((i + 1))
            word+=${line:i:1} started=1
        elif [[ -z $quote && $c == [\"\'] ]]; then
            quote=$c started=1
        elif [[ -z $quote && $c == [[:space:]] ]]; then
            [[ -n $started ]] && words+=("$word")
            word='' started=''
        else
            word+=$c started=1
        fi
    done
    words+=("$word")
}

_flotilla()
{
    local line=${COMP_LINE:0:COMP_POINT} words quote kept name
    # Bash replaces only $2, which is the part of the word after a colon or an open quote.
    _flotilla_split "${line%"$2"}"
    kept=${words[-1]}
    _flotilla_split "$line"
    COMPREPLY=()
    while IFS=$'\t' read -r name _; do
        name=${name#"$kept"}
        if [[ -z $quote ]]; then
            [[ -n $name ]] && printf -v name %q "$name"
        elif [[ $name == *[\"\'\\\$\`!]* ]]; then
            continue
        fi
        COMPREPLY+=("$name")
    done < <("$1" complete -- "${words[@]:1}" < /dev/null 2> /dev/null)
}
complete -o default -F _flotilla flotilla
