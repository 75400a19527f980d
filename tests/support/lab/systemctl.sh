#!/bin/bash
# The systemctl of a planted tree (pi.py). Its units are real processes; tests/packages runs the real systemd.
# In run/units, UNIT.start is the unit's command and UNIT.NAME is its property NAME.
root=${0%/usr/bin/systemctl}
unit=${*: -1}
unit=${unit/.socket/.service}
cd "$root/run/units" || exit 1

# The main thread can end before the others, which keep the process's sockets open until they have ended too.
alive() { [ -e "$unit.MainPID" ] && grep -qs '^State:.[^Z]' "/proc/$(<"$unit.MainPID")"/task/*/status; }

start() {
    alive && return
    if [ -e broken ]; then
        echo "Unit file $unit does not exist." >&2
        exit 1
    fi
    local variables=() file name
    for file in "$root/run/units/loaded/$unit.d"/*.conf; do
        [ -e "$file" ] && mapfile -t variables <"$root$(sed -n 's/^EnvironmentFile=-//p' "$file")"
    done 2>/dev/null
    setsid env -i "${variables[@]}" /bin/sh "$unit.start" >>"$unit.log" 2>&1 </dev/null &
    echo $! >"$unit.MainPID"
    if [ -e "$unit.WorkingDirectory" ]; then
        mkdir "$root/proc/$!"
        for name in cmdline environ fd maps root status; do ln -s "/proc/$!/$name" "$root/proc/$!"; done
        ln -s "$(<"$unit.WorkingDirectory")" "$root/proc/$!/cwd"
        echo "0::/system.slice/$unit" >"$root/proc/$!/cgroup"
    elif [ "$unit" = tapline-endpoint.service ]; then
        name=$(sed -n 's/^ListenStream=127.0.0.1://p' loaded/tapline-endpoint.socket.d/*.conf)
        while alive && ! (: <>"/dev/tcp/127.0.0.1/$name") 2>/dev/null; do sleep 0.02; done
    fi
}

stop() {
    alive || return 0
    kill -TERM "$(<"$unit.MainPID")"
    kill -CONT "$(<"$unit.MainPID")" 2>/dev/null
    while alive; do sleep 0.02; done
    rm "$unit.MainPID"
}

[[ $1 = is-* || $1 = show ]] || echo "$*" >>changes
case "$1 $2" in
daemon-reload*) rm -rf loaded && cp -r "$root/etc/systemd/system" loaded ;;
"enable --now") start && touch "$unit.enabled" && rm -f "$unit.disabled" ;;
"disable --now") stop && rm -f "$unit.enabled" ;;
enable*) rm -f "$unit.disabled" ;;
disable*) rm -f "$unit.enabled" && touch "$unit.disabled" ;;
start*) start ;;
stop*) stop ;;
restart*) stop && start ;;
is-active*) alive ;;
is-enabled*) [ -e "$unit.enabled" ] ;;
"show --value") [ ! -e "$unit.$4" ] || cat "$unit.$4" ;;
show*)
    state=(ActiveState=active SubState=running)
    if [ -e "$unit.WorkingDirectory" ]; then
        alive || state=(ActiveState=inactive SubState=dead)
        state+=("WorkingDirectory=$(<"$unit.WorkingDirectory")")
    fi
    [ -e "$unit.disabled" ] && state+=(UnitFileState=disabled) || state+=(UnitFileState=enabled)
    printf '%s\n' LoadState=loaded "${state[@]}"
    ;;
*) exit 64 ;;
esac
