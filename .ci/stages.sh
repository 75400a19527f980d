# shellcheck shell=bash
# Sourced by .ci/run and .ci/full, after setup.sh. Every stage runs, so that one run reports all that is wrong.

stage_results=()
failed_stages=()

# run_stage <name> <command...>
run_stage() {
    local name=$1 started_s=$SECONDS result=passed
    shift
    say "== $name"
    "$@" || { result=FAILED && failed_stages+=("$name"); }
    stage_results+=("$(printf '%-12s %-7s %5d s' "$name" $result $((SECONDS - started_s)))")
}

# Fails if a stage has failed.
report_stages() {
    printf '%s\n' "" "${stage_results[@]}"
    [ ${#failed_stages[@]} != 0 ] || return 0
    echo "These stages failed: ${failed_stages[*]}"
    return 1
}
