#!/bin/sh
# The first process of a host, in its new namespaces: mounts what a kernel would, enters the disk at /srv, and starts systemd.
set -eu
mount --rbind /srv /srv
cd /srv
mount -t proc proc proc
mount -t sysfs sys sys
mount -t tmpfs -o mode=755 run run
mount -t tmpfs -o mode=755 dev dev
for device in devices/*; do
    : >"dev/${device#*/}"
    mount --bind "$device" "dev/${device#*/}"
done
mkdir dev/pts dev/shm
mount -t devpts -o newinstance,ptmxmode=666 pts dev/pts
ln -s pts/ptmx dev/ptmx
ln -s /proc/self/fd dev/fd
ln -s fd/0 dev/stdin
ln -s fd/1 dev/stdout
ln -s fd/2 dev/stderr

mount -t tmpfs -o mode=755 cgroup sys/fs/cgroup
while IFS=: read -r _ controllers _; do
    case $controllers in
    '') continue ;;
    name=*) options=none,$controllers ;;
    *) options=$controllers ;;
    esac
    mkdir "sys/fs/cgroup/${controllers#name=}"
    mount -t cgroup -o "$options" cgroup "sys/fs/cgroup/${controllers#name=}"
done </proc/self/cgroup

# Otherwise every host has the machine's memory and boot id.
mount --bind etc/meminfo proc/meminfo
cat /proc/sys/kernel/random/uuid >run/boot_id
mount --bind run/boot_id proc/sys/kernel/random/boot_id
echo 1 >proc/sys/net/ipv4/ip_forward

mkdir -p .old
pivot_root . .old
cd /
umount -l /.old
mount --make-rshared /
# /usr is the machine's, and its units must not start.
exec env container=lab SYSTEMD_UNIT_PATH=/etc/systemd/system SYSTEMD_GENERATOR_PATH=/none \
    /lib/systemd/systemd --unit=node.target
