# shellcheck shell=bash
# The steps of tests/run. Each leaves a line for tests/runner/report.py: name, seconds, result, reason.

results=$(mktemp -d)
steps=$results/steps.tsv
trap 'rm -rf "$results"' EXIT

# record NAME SECONDS RESULT [REASON]
record() {
    printf '%s\t%s\t%s\t%s\n' "$1" "$2" "$3" "${4:-}" >>"$steps"
}

# step NAME COMMAND...
step() {
    local name=$1 began=$SECONDS result=passed reason=
    shift
    echo "tests/run: $name"
    "$@" || result=failed
    [[ $result == failed && -n $reason ]] && result=skipped
    record "$name" $((SECONDS - began)) $result "$reason"
    [ $result = passed ]
}

# Says why the present step cannot run here, and fails.
cannot_run() {
    reason=$1
    return 1
}
