# shellcheck shell=bash
# Completion of the flotilla command for bash. Where it offers nothing, bash completes file names.
_flotilla()
{
    mapfile -t COMPREPLY < <("$1" complete -- "${COMP_WORDS[@]:1:COMP_CWORD}" 2> /dev/null | cut -f 1)
}
complete -o default -F _flotilla flotilla
