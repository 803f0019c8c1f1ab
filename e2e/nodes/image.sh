#!/bin/bash
# image.sh NODEBOX FOLDER: fills FOLDER with the programs and the container image that every host has as /opt/node.
# The Debian packages are unpacked, not installed.
set -euo pipefail
nodebox=$1
umask 022
cd "$2"
mkdir -p bin cni real busybox packages layer/bin

(cd packages && apt-get -qq -o APT::Sandbox::User=root download containerd runc containernetworking-plugins busybox-static)
for package in packages/*.deb; do dpkg -x "$package" packages; done
program() { find packages -type f -name "$1" -path '*bin/*' -print -quit; }
for name in containerd containerd-shim-runc-v2 ctr runc; do cp "$(program $name)" bin; done
cp packages/usr/lib/cni/{bridge,host-local,loopback} cni

ln "$nodebox" bin/kubelet
ln "$nodebox" real/kubeadm
cat >bin/kubeadm <<'END'
#!/bin/sh
# SystemVerification refuses cgroup v1, and the shipped template skips no preflight check.
[ "$1" != join ] || set -- "$@" --ignore-preflight-errors=SystemVerification
exec /opt/node/real/kubeadm "$@"
END
chmod +x bin/kubeadm

# One image serves as the sandbox and as every workload. It has the name that deploy/examples/pod.yaml uses.
cp "$(program busybox)" layer/bin
for name in $(layer/bin/busybox --list); do [ -e "layer/bin/$name" ] || ln -s busybox "layer/bin/$name"; done
mkdir -m 1777 layer/tmp
tar -C layer --owner 0 --group 0 -cf busybox/layer.tar .
cat >busybox/config.json <<END
{"architecture": "$(dpkg --print-architecture)", "os": "linux", "config": {"Env": ["PATH=/bin"], "Cmd": ["sleep", "inf"]},
 "rootfs": {"type": "layers", "diff_ids": ["sha256:$(sha256sum <busybox/layer.tar | cut -c1-64)"]}}
END
echo '[{"Config": "config.json", "RepoTags": ["busybox:1.37"], "Layers": ["layer.tar"]}]' >busybox/manifest.json
tar -C busybox -cf busybox.tar config.json layer.tar manifest.json

rm -r packages layer
chmod -R a+rX .
