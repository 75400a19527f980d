# shellcheck shell=bash disable=SC2030,SC2031  # each command has a subshell of its own, and its variables end there
# Sourced by setup.sh: runs a long command and says on stderr how far it is.
#
# On a terminal that is one line, rewritten in place. In a log it is a plain line at once and then every 30 s at most.
# The command's own output goes to a file without a name, and is shown when the command fails.
#
# Each kind of command (apt, cmake, ninja, ctest) has four functions:
#   <kind>_line <line>      learns from a line of the command's output
#   <kind>_detail           sets $detail, what stands behind the title
#   <kind>_end <exit code>  prints the closing line
#   <kind>_failed           prints, from the whole output on stdin, what explains the failure

progress_interval=30

# Sets $now in seconds. The time of day may jump on a new machine; the time since its start doesn't.
progress_now() {
    read -r now _ </proc/uptime
    now=${now%.*}
}

# with_progress <kind> <title> <command...>: passes the command's exit code on.
# The command runs in the foreground, so Ctrl-C and SIGINT's default action reach it and what it starts. That takes a
# subshell, which also keeps the traps and the descriptors 5 to 9 of the caller as they are.
with_progress() (
    set +e
    kind=$1 title=$2 log='' pipe='' watcher=''
    shift 2
    for signal in INT TERM HUP; do
        # shellcheck disable=SC2064  # the signal of this round
        trap "progress_interrupted $signal" $signal
    done
    mode=log
    # A terminal that can't rewrite a line gets the lines of a log.
    [ ! -t 2 ] || [ "${TERM:-dumb}" = dumb ] || mode=line
    log=$(mktemp) || exit 1
    # 5 and 8 read the output independently, 7 writes it, 9 tells the watcher that the command has ended.
    # shellcheck disable=SC2094  # reading while it is written is the purpose
    exec 5<"$log" 7>>"$log" 8<"$log" 9<> <(:)
    rm -f "$log"
    if [ "$kind" = ctest ]; then
        pipe=$TAPLINE_REPORT
        rm -f "$pipe"
        mkfifo -m 600 "$pipe" || exit 1
        exec 6<>"$pipe"
    fi
    owner=$BASHPID
    progress_watch &
    watcher=$!
    "$@" >&7 2>&1 5<&- 6<&- 7>&- 8<&- 9<&-
    status=$?
    echo "end $status" >&9
    # A watcher that was killed leaves its line behind.
    wait "$watcher" || progress_wipe
    [ -z "$pipe" ] || rm -f "$pipe"
    [ "$status" = 0 ] || "${kind}_failed" <&5 >&2
    exit "$status"
)

# The command has ended by now: bash runs a trap after the command in the foreground.
progress_interrupted() {
    trap '' INT TERM HUP
    if [ -n "$watcher" ]; then
        echo stop >&9
        wait "$watcher"
        progress_wipe
    fi
    rm -f "$log" "$pipe"
    trap - "$1"
    kill -s "$1" "$BASHPID"
}

progress_width() {
    columns=$(stty size <&2 2>/dev/null)
    columns=${columns#* }
    [ "${columns:-0}" -gt 1 ] || columns=80
}

progress_wipe() {
    [ "$mode" != line ] || printf '\r\033[K' >&2
    shown=
}

# For lines above the progress line. What goes to a pipe may reach the terminal late (`./test | tee log`), so the
# progress line comes back with the next round and not at once.
progress_print() {
    [ -z "$shown" ] || progress_wipe
    printf '%s\n' "$1"
}

progress_show() {
    local text=$title detail='' seconds=$((now - started))
    [ "$seconds" -le 0 ] || printf -v text '%s (%d:%02d)' "$title" $((seconds / 60)) $((seconds % 60))
    "${kind}_detail"
    text+=${detail:+: $detail}
    # Names come from outside; a control character would move the cursor.
    text=${text//[^ -~]/?}
    if [ "$mode" = line ]; then
        text=${text:0:columns-1}
        [ "$text" = "$shown" ] || printf '\r%s\033[K' "$text" >&2
        shown=$text
    elif [ -z "$noted" ] || [ $((now - noted)) -ge "$progress_interval" ]; then
        printf '%s\n' "$text" >&2
        noted=$now
    fi
}

# The background half of with_progress.
progress_watch() {
    local LC_ALL=C line partial='' told='' said='' word='' code='' more count now started shown='' noted='' columns
    trap '' INT TERM HUP
    trap progress_width WINCH
    [ "$mode" = log ] || progress_width
    progress_now
    started=$now
    progress_show
    while :; do
        more=
        for ((count = 0; count < 500; count++)); do
            # At the end of the file `read` fails and leaves the beginning of a line that is still being written.
            if ! IFS= read -r -u 8 line; then
                partial+=$line
                break
            fi
            "${kind}_line" "$partial$line"
            partial=
        done
        [ $count -lt 500 ] || more=1
        [ "$kind" != ctest ] || ctest_figures
        [ "$word" != stop ] || exit 0
        [ "$word" != end ] || [ -n "$more" ] || break
        progress_now
        progress_show
        if [ -z "$more$word" ]; then
            # Where the time is over in the middle of the line, `read` fails and has its beginning.
            if IFS= read -r -t 0.2 -u 9 said; then
                read -r word code <<<"$told$said"
            else
                told+=$said
            fi
        fi
        # Somebody may have killed the script with a signal that can't be caught.
        if ! kill -0 "$owner" 2>/dev/null || ! kill -0 $$ 2>/dev/null; then
            progress_wipe
            exit 0
        fi
    done
    [ -z "$partial" ] || "${kind}_line" "$partial"
    [ -z "$shown" ] || progress_wipe
    progress_now
    "${kind}_end" "$code"
}

# time_left <seconds> <steps done in them> <steps to come> [at least so many seconds]
# Sets $left to ", about 5 min left", or to nothing before a fiftieth is done and 10 s have passed.
time_left() {
    local -i seconds=$1 steps=$2 rest=$3 least=${4:-0}
    left=
    if [ "$seconds" -lt 10 ] || [ "$steps" -le 0 ] || [ "$rest" -le 0 ] || [ $((steps * 50)) -lt "$rest" ]; then
        return
    fi
    seconds=$((seconds * rest / steps))
    [ "$seconds" -ge "$least" ] || seconds=$least
    if [ "$seconds" -le 50 ]; then
        left=", about $((seconds / 10 * 10 + 10)) s left"
    elif [ "$seconds" -le 7200 ]; then
        left=", about $(((seconds + 59) / 60)) min left"
    elif [ "$seconds" -le 86400 ]; then
        left=", about $(((seconds + 3599) / 3600)) h left"
    fi
}

# --- apt-get, with APT::Status-Fd in its output; a line "@stage ..." tells what it is called for

apt_stage='' apt_now=''

apt_line() {
    # apt doesn't end every line of its own before it writes a status line.
    if [[ $1 =~ (dl|pm)status:[^:]*:([0-9]+)[.0-9]*:(.*) ]]; then
        apt_now=${BASH_REMATCH[3],}
        case $apt_stage-${BASH_REMATCH[1]} in
        lists-*) apt_now="package lists, $apt_now" ;;
        *-dl) apt_now="${BASH_REMATCH[2]}% downloaded, $apt_now" ;;
        *-pm) apt_now="${BASH_REMATCH[2]}%, $apt_now" ;;
        esac
    elif [[ $1 =~ ^"Waiting for cache lock".*"held by "(.*[^.]) ]]; then
        apt_now="waiting for another installation to end, ${BASH_REMATCH[1]}"
    elif [[ $1 == "@stage "* ]]; then
        apt_stage=${1#@stage }
    fi
}

apt_detail() { detail=$apt_now; }

apt_end() { [ "$1" != 0 ] || printf 'installed the packages in %d s\n' $((now - started)) >&2; }

apt_failed() {
    tr -d '\r' | sed -E '/^(@stage |Get:|Hit:|Selecting previously|Preparing to unpack|Unpacking |\(Reading database)/d
        s/(dl|pm)status:.*//; /^$/d' | uniq
    echo "$title failed; apt-get's messages stand above"
}

# --- cmake, when it configures

cmake_now=

cmake_line() { [[ $1 != "-- "* ]] || cmake_now=${1#-- }; }

cmake_detail() { detail=$cmake_now; }

cmake_end() { [ "$1" != 0 ] || printf 'configured %s in %d s\n' "${title#configuring }" $((now - started)) >&2; }

cmake_failed() {
    cat
    echo "$title failed; CMake's messages stand above"
}

# --- ninja, or cmake --build, with this NINJA_STATUS: "@step %f %t "

ninja_done=0 ninja_total=0 ninja_marks=()

ninja_line() {
    [[ $1 =~ ^@step\ ([0-9]+)\ ([0-9]+)\  ]] || return 0
    # "0 of 1" is CMake, which ninja runs again when its files have changed. Then the count begins anew.
    if [ "${BASH_REMATCH[1]}" -lt "$ninja_done" ] || [ "${BASH_REMATCH[1]}" = 0 ]; then
        ninja_marks=()
    fi
    ninja_done=${BASH_REMATCH[1]} ninja_total=${BASH_REMATCH[2]}
}

# The pace is that of the last minutes, since ccache first gives many files at once. It is measured from the older of
# two marks, which are a minute and a few steps apart.
ninja_detail() {
    local left
    [ "${#ninja_marks[@]}" != 0 ] || ninja_marks=("$now" "$ninja_done" "$now" "$ninja_done")
    [ "$ninja_done" != 0 ] || return 0
    if [ $((now - ninja_marks[2])) -ge 60 ] && [ $((ninja_done - ninja_marks[3])) -ge 5 ]; then
        ninja_marks=("${ninja_marks[@]:2}" "$now" "$ninja_done")
    fi
    time_left $((now - ninja_marks[0])) $((ninja_done - ninja_marks[1])) $((ninja_total - ninja_done))
    detail="$ninja_done of $ninja_total files$left"
}

ninja_end() {
    [ "$1" = 0 ] || return 0
    if [ "$ninja_done" = 0 ]; then
        printf 'nothing to build: %s is up to date\n' "${title#building }" >&2
    else
        printf 'built %d files in %d s\n' "$ninja_done" $((now - started)) >&2
    fi
}

# The output of a failed step stands between two status lines, usually behind FAILED, that of CMake before it.
# Without such a step (an unknown target, a full disk) all that isn't progress is shown.
ninja_failed() {
    awk -v title="$title" '
        /^@step / { step = ""; failed = 0; next }
        /^ninja: / { other = other $0 "\n"; next }
        /^FAILED: / && !failed {
            printf "%s", step
            failed = 1
            # An object file lies where its source does, but for this part of the path.
            if (!count++) { what = $2; sub(/CMakeFiles\/[^\/]*\.dir\//, "", what); sub(/\.o$/, "", what) }
        }
        failed { print; next }
        { step = step $0 "\n"; if (!count) other = other $0 "\n" }
        END {
            if (!count) printf "%s", other
            print title " failed" (count ? " at " what (count > 1 ? " and " count - 1 " more" : "") : "") \
                "; the messages stand above"
        }'
}

# --- ctest

# run_ctest <build directory> <arguments of ctest...>
# On stdout: failed and skipped tests as they happen, what the failed ones printed, the lines that tests write to
# $TAPLINE_REPORT, and at last CTest's own summary. On stderr: how far it is.
run_ctest() {
    local directory=$1
    shift
    mkdir -p "$directory/Testing/Temporary" || return 1
    ctest_plan "$directory" "$@"
    # A fixed name: what a power cut leaves behind is replaced by the next run.
    TAPLINE_REPORT=$(cd "$directory" && pwd)/Testing/Temporary/figures \
        with_progress ctest testing ctest --test-dir "$directory" --output-on-failure "$@"
}

# Fills ctest_cost, in milliseconds by a test's number, from the seconds that ctest_result noted in earlier runs. CTest's
# own notes are of no use: it averages a test's time with its COST. A test without a note counts as an average one;
# without any note all count the same.
ctest_plan() {
    local directory=$1 number cost
    shift
    ctest_notes=$directory/Testing/Temporary/seconds
    # Only the newest note of each test stays.
    touch "$ctest_notes"
    tac "$ctest_notes" | LC_ALL=C sort --stable --unique --key=2 --output="$ctest_notes"
    ctest_cost=() ctest_work=0 ctest_known=0
    while read -r number cost; do
        if [ "$number" = known ]; then
            ctest_known=$cost
        else
            ctest_cost[number]=$cost
            ctest_work=$((ctest_work + cost))
        fi
    done < <(timeout 60 ctest --test-dir "$directory" "$@" -N 2>/dev/null </dev/null | awk '
        noted { cost = $1; sub(/^[^ ]+ /, ""); costs[$0] = int(cost * 1000) + 1 }
        !listed { next }
        /^ *Test +#[0-9]+: / {
            number = $0; sub(/^ *Test +#/, "", number); sub(/:.*/, "", number)
            sub(/^ *Test +#[0-9]+: /, "")
            if ($0 in costs) { sum += costs[$0]; known++ }
            planned[number] = $0
        }
        END {
            average = known ? int(sum / known) + 1 : 1000
            print "known", known + 0
            for (number in planned) print number, (planned[number] in costs) ? costs[planned[number]] : average
        }' noted=1 "$ctest_notes" noted=0 listed=1 -)
}

ctest_names=() ctest_since=() ctest_done=0 ctest_total=0 ctest_bad=0 ctest_finished=0 ctest_part=head
ctest_notes=/dev/null

ctest_line() {
    local line=$1
    if [ "$ctest_part" = summary ]; then
        # CTest writes this one to stderr.
        if [ "$line" = "Errors while running CTest" ]; then progress_print "$line" >&2; else progress_print "$line"; fi
    elif [[ $line =~ ^\ +Start\ +([0-9]+):\ (.*)$ ]] && [ -z "${ctest_names[BASH_REMATCH[1]]:-}" ]; then
        ctest_names[BASH_REMATCH[1]]=${BASH_REMATCH[2]}
        ctest_since[BASH_REMATCH[1]]=$now
        ctest_part=quiet
    elif [[ $line =~ ^\ *([0-9]+)/([0-9]+)\ Test\ +#([0-9]+):\ (.*)$ && -n ${ctest_since[BASH_REMATCH[3]]:-} ]]; then
        ctest_done=${BASH_REMATCH[1]} ctest_total=${BASH_REMATCH[2]}
        ctest_result "${BASH_REMATCH[3]}" "${BASH_REMATCH[4]}"
    elif [[ $line =~ ^[0-9]+%\ tests\ passed,\ .*\ out\ of\ [0-9]+$ ]] && [ "$ctest_done" = "$ctest_total" ]; then
        ctest_figures # written before the summary, which stays the last on stdout
        ctest_part=summary
        [ -z "$shown" ] || progress_wipe
        progress_now
        printf 'ran %d tests in %d s, %d failed\n' "$ctest_done" $((now - started)) "$ctest_bad" >&2
        progress_print "$line"
    elif [[ $ctest_part == head && $line == @("Internal ctest changing into"|"Test project")* ]]; then
        return 0
    elif [ -n "$line" ] || [ "$ctest_part" = output ]; then
        progress_print "$line"
    fi
}

# ctest_result <number> <name and result>
ctest_result() {
    local name=${ctest_names[$1]} result words
    unset "ctest_since[$1]"
    ctest_finished=$((ctest_finished + ${ctest_cost[$1]:-0}))
    ctest_part=quiet
    # Behind the name stand dots up to the column of the results.
    result=${2#"$name"}
    result=${result#"${result%%[!. ]*}"}
    read -r -a words <<<"${result//\*\*\*/ }"
    result=${words[*]}
    case $result in
    "Passed "*) printf '%s %s\n' "${words[1]}" "$name" >>"$ctest_notes" ;;
    "Skipped "*) progress_print "not run: $name (skipped)" ;;
    "Not Run (Disabled) "*) progress_print "not run: $name (disabled)" ;;
    *)
        ctest_bad=$((ctest_bad + 1))
        ctest_part=output
        progress_print "failed: $name ($result)"
        ;;
    esac
}

# Tests write whole short lines, which a pipe keeps whole.
ctest_figures() {
    local figure
    while read -r -t 0 -u 6 && IFS= read -r -t 1 -u 6 figure; do
        progress_print "$figure"
    done
}

ctest_detail() {
    local number names='' work=$ctest_finished spent longest=0 left total=$ctest_total
    [ "$total" != 0 ] || total=${#ctest_cost[@]}
    for number in "${!ctest_since[@]}"; do
        names+="${names:+, }${ctest_names[number]}"
        [ "$ctest_known" != 0 ] || continue
        # A running test counts with the part that it should have behind it.
        spent=$(((now - ctest_since[number]) * 1000))
        [ $spent -le "${ctest_cost[number]:-0}" ] || spent=${ctest_cost[number]:-0}
        work=$((work + spent))
        spent=$(((${ctest_cost[number]:-0} - spent) / 1000))
        [ $spent -le $longest ] || longest=$spent
    done
    [ "$total" != 0 ] || return 0
    # The long ones begin first, so that without notes of earlier runs the pace tells nothing.
    left=
    [ "$ctest_known" = 0 ] || time_left $((now - started)) "$work" $((ctest_work - work)) "$longest"
    detail="$ctest_done of $total"
    [ "$ctest_bad" = 0 ] || detail+=", $ctest_bad failed"
    detail+="$left${names:+, now $names}"
}

# CTest was stopped before its summary.
ctest_end() {
    [ "$ctest_part" = summary ] ||
        printf 'ran %d of %d tests in %d s, %d failed\n' "$ctest_done" "$ctest_total" $((now - started)) \
            "$ctest_bad" >&2
}

# A CI service may show only the end of the log, so the failed cases are named there again.
ctest_failed() { grep -aE '^(FAIL|ERROR): |^[A-Za-z_.]*(Error|TimedOut): |: FAILED:$' | tail -8 | cut -c1-400 || true; }
