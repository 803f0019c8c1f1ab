#!/bin/bash
# host.sh LAB N on            boots host-N at 10.99.0.(N+10). The folder LAB/hosts/N must exist; a disk is made in it
# host.sh LAB N off           cuts its power
# host.sh LAB N delete        cuts its power and discards the disk. Its /var/log stays, as LAB/logs/N
# host.sh LAB N run CMD...    runs CMD on it as its root
# LAB/.. is the run's folder, with the links and lists that all scenes share.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
lab=$1 number=$2 operation=$3
shift 3
host=$lab/hosts/$number
address=10.99.0.$((number + 10))
# The host's root is this unprivileged user, so the kernel refuses it every machine-wide change.
owner=$((1000000 + number * 65536))
path=/opt/bin:/usr/sbin:/usr/bin
cgroup_name=$(basename "$lab")-host-$number
mapfile -t hierarchies <"$lab/../cgroups"

# retry SECONDS COMMAND...
retry() {
    local end=$((SECONDS + $1))
    shift
    until "$@" >/dev/null 2>&1; do
        [ $SECONDS -lt $end ] || { echo "host-$number: timed out waiting for: $*" >&2 && return 1; }
        sleep 0.1
    done
}

init_pid() {
    local pid
    pid=$(cat "$host/pid" 2>/dev/null) && grep -qs '^State:.[^Z]' "/proc/$pid/status" && echo "$pid"
}
is_off() { ! init_pid; }

enter_cgroups() {
    local parent
    for parent in "${hierarchies[@]}"; do echo $BASHPID >"$parent/$cgroup_name/cgroup.procs"; done
}

make_cgroups() {
    local parent file
    for parent in "${hierarchies[@]}"; do
        mkdir "$parent/$cgroup_name"
        # A new cpuset accepts no process until it has CPUs and memory nodes.
        for file in cpuset.cpus cpuset.mems; do
            [ ! -f "$parent/$file" ] || cat "$parent/$file" >"$parent/$cgroup_name/$file"
        done
        chown -R $owner:$owner "$parent/$cgroup_name"
    done
}

remove_cgroups() {
    local parent
    for parent in "${hierarchies[@]}"; do
        [ ! -d "$parent/$cgroup_name" ] || find "$parent/$cgroup_name" -depth -type d -exec rmdir {} + || return
    done
}

make_disk() (
    umask 022
    cp -r --no-preserve=mode "$here/disk" "$host/disk"
    cd "$host/disk"
    mkdir -p usr dev devices proc sys run root opt/{node,bin} var/{log,lib} etc/{default,cni/net.d,kubernetes/manifests}
    mkdir -m 1777 tmp
    ln -s usr/{bin,sbin,lib,lib64} .
    ln -s ../run var/run
    # Links, so that a scene can take a program away from one host.
    for program in "$lab"/../node/bin/*; do ln -s "../node/bin/${program##*/}" opt/bin; done
    # An older release has no files for the machine image.
    if [ -d "$lab/../deploy/host" ]; then
        install "$lab/../deploy/host/kubectl" opt/bin
        install -D "$lab/../deploy/host/bootstrap" opt/bigfleet/bootstrap
    fi
    cp -a /etc/alternatives /etc/ld.so.cache etc
    cp -L /etc/os-release etc
    echo root:x:0:0::/root:/bin/sh >etc/passwd
    echo root:x:0: >etc/group
    : >etc/resolv.conf
    echo "host-$number" >etc/hostname
    printf '127.0.0.1 localhost\n%s host-%s\n' "$address" "$number" >etc/hosts
    tr -d - </proc/sys/kernel/random/uuid >etc/machine-id
    sed "s/^MemTotal:.*/MemTotal: $(cat "$host/memory_kb") kB/" /proc/meminfo >etc/meminfo
    mkdir etc/systemd/system/node.target.wants
    ln -s ../{containerd,kubelet,journal-copy}.service etc/systemd/system/node.target.wants
    chown -hR $owner:$owner . "$lab/logs/$number"
)

has_user_namespace() { [ "$(readlink "/proc/$1/ns/user")" != "$(readlink /proc/self/ns/user)" ]; }
find_init() { pgrep -P "$1" -x systemd >"$host/pid"; }

power_on() {
    local holder parent pid
    [ -d "$host/disk" ] || make_disk
    make_cgroups
    # This process holds the user namespace while its maps are written.
    unshare --user sleep 120 </dev/null >/dev/null 2>&1 &
    holder=$!
    retry 60 has_user_namespace $holder
    echo "0 $owner 65536" >/proc/$holder/uid_map
    echo "0 $owner 65536" >/proc/$holder/gid_map
    (
        enter_cgroups
        exec setsid unshare --mount "$0" "$lab" "$number" mount $holder
    ) </dev/null >>"$lab/boot-$number.log" 2>&1 &
    parent=$!
    retry 60 find_init $parent || { tail -3 "$lab/boot-$number.log" >&2 && exit 1; }
    kill $holder
    pid=$(cat "$host/pid")
    ip link add "host$number" type veth peer name eth0 netns "$pid"
    ip link set "host$number" master lab0 up
    nsenter -t "$pid" -n sh -ec "ip link set lo up; ip addr add $address/24 dev eth0; ip link set eth0 up
        ip route add default via 10.99.0.1"
    retry 120 test -e "/proc/$pid/root/run/booted"
}

power_off() {
    local pid
    if pid=$(init_pid); then
        kill -KILL "$pid"
        retry 60 is_off
    fi
    rm -f "$host/pid"
    ip link del "host$number" 2>/dev/null || true
    retry 60 remove_cgroups
}

case $operation in
on)
    power_off
    power_on
    ;;
off) power_off ;;
delete)
    power_off
    rm -rf --one-file-system "$host"
    ;;
run)
    if ! pid=$(init_pid) || [ ! -e "/proc/$pid/root/run/booted" ]; then
        echo "host-$number does not answer" >&2
        exit 255
    fi
    enter_cgroups
    exec nsenter -t "$pid" --all env -i PATH=$path HOME=/root "$@"
    ;;
mount)
    # Still the machine's root, in a private mount namespace: the host's root cannot reach these folders.
    mount --bind -o ro /usr "$host/disk/usr"
    mount --bind -o ro "$lab/../node" "$host/disk/opt/node"
    mount --bind "$lab/logs/$number" "$host/disk/var/log"
    # Devices of its own, so that it does not depend on the modes of the machine's.
    mount -t tmpfs -o mode=755 dev "$host/disk/devices"
    for device in null zero full random urandom tty; do
        cp -a /dev/$device "$host/disk/devices"
        chmod 666 "$host/disk/devices/$device"
    done
    mount --rbind "$host/disk" /srv
    cd /
    exec nsenter -t "$1" --user unshare --mount --net --uts --ipc --cgroup --pid --fork --kill-child \
        env -i PATH=$path sh /srv/boot.sh
    ;;
*)
    echo "unknown operation $operation; use on, off, delete or run" >&2
    exit 2
    ;;
esac
