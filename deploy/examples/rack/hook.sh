# The hooks of a rack whose hosts have IPMI, ssh and the nodeadm of EKS Hybrid Nodes. See docs/rack.md.
set -eu

on_host() {
    # ssh refuses a key that the group can read, as that of a Secret is.
    [ -e /tmp/key ] || (umask 077 && printf '%s\n' "${SSH_KEY:-}" >/tmp/key && printf '%s\n' "${SSH_KNOWN_HOSTS:-}" >/tmp/known_hosts)
    ssh -i /tmp/key -o UserKnownHostsFile=/tmp/known_hosts -o BatchMode=yes -o ConnectTimeout=10 "root@$BIGFLEET_ADDRESS" "$@"
}

case $BIGFLEET_OPERATION in
power_on)
    ipmitool -I lanplus -H "$BIGFLEET_MACHINE_ID-bmc" -U bigfleet -E chassis power on
    until on_host true; do sleep 10; done
    ;;
boot)
    # The bootstrap data is on standard input. For kubeadm or k3s it is a script, so run `on_host sh` instead.
    on_host 'cat >/etc/nodeadm.yaml && nodeadm init --config-source file:///etc/nodeadm.yaml'
    ;;
release)
    on_host systemctl disable --now kubelet
    ;;
esac
