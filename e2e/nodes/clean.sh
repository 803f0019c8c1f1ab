#!/bin/bash
# clean.sh RUN: waits for the end of its input, then removes what the run in the folder RUN has left: its cgroups, its
# hosts' disks and, unless RUN/keep exists, the folder. The input ends when xtask does, however that happens.
set -u
trap '' INT TERM HUP
run=$1 tries=0
cat >/dev/null

remove() {
    [ -d "$1" ] || return 0
    # A frozen process does not die.
    find "$1" -name freezer.state -exec sh -c 'echo THAWED >"$1"' sh {} \;
    find "$1" -depth -type d -exec rmdir {} +
}

mapfile -t cgroups <"$run/cgroups" || exit
# The scenes' processes may still be ending.
for cgroup in "${cgroups[@]}"; do
    until remove "$cgroup" 2>/dev/null; do
        if [ $((++tries)) -gt 300 ]; then
            echo "cannot remove the cgroup $cgroup; end the processes in it and run cargo xtask e2e-nodes again" >&2
            exit 1
        fi
        sleep 0.2
    done
done
if [ -e "$run/keep" ]; then
    rm -rf --one-file-system "$run"/{programs,cgroups} "$run"/*/{hosts,image,*/etcd}
else
    rm -rf --one-file-system "$run"
fi
