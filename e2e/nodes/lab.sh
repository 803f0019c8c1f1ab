#!/bin/sh
# lab.sh COMMAND...: the first process of a scene's network and PID namespaces. It makes the bridge and runs COMMAND.
# When it ends, the kernel ends every other process of the scene, and their mounts and interfaces go with them.
set -eu
ip link set lo up
# Without an address of its own, a bridge changes it whenever a host comes or goes.
ip link add lab0 address 02:00:0a:63:00:01 type bridge
ip addr add 10.99.0.1/24 dev lab0
ip link set lab0 up
# Not exec: this shell must stay to reap orphans.
"$@" || exit
