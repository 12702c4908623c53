# shellcheck shell=bash
# The steps of tests/run. Each leaves a line for tests/runner/report.py: name, seconds, result, reason.

results=$(mktemp -d)
steps=$results/steps.tsv
trap 'rm -rf "$results"' EXIT

# step NAME COMMAND...
step() {
    local name=$1 began=$SECONDS result=passed reason=
    shift
    echo "tests/run: $name"
    "$@" || result=failed
    [[ $result == failed && -n $reason ]] && result=skipped
    printf '%s\t%s\t%s\t%s\n' "$name" $((SECONDS - began)) $result "$reason" >>"$steps"
    [ $result = passed ]
}

# Says why the present step cannot run here, and fails.
cannot_run() {
    reason=$1
    return 1
}
