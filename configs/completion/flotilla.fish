# Completion of the flotilla command for fish.
function __flotilla_candidates
    set -l words (commandline --current-process --tokenize --cut-at-cursor)
    set -l typed (commandline --current-token --cut-at-cursor | string unescape)
    set -l candidates ($words[1] complete -- $words[2..] "$typed" < /dev/null 2> /dev/null)
    if set -q candidates[1]
        printf '%s\n' $candidates
    else
        __fish_complete_path "$typed"
    end
end
complete --command flotilla --no-files --arguments '(__flotilla_candidates)'
