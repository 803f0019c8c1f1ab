# What `kubeadm init` would upload. $ENDPOINT is the API server's address and $VERSION kubeadm's version.
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
# kubeadm insists on making a token. Only the operator's are meant to work.
bootstrapTokens: [{ttl: 1s}]
localAPIEndpoint: {advertiseAddress: 10.99.0.1}
nodeRegistration: {criSocket: "unix:///run/containerd/containerd.sock"}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: $VERSION
controlPlaneEndpoint: $ENDPOINT
networking: {serviceSubnet: 10.0.0.0/16}
---
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
cgroupDriver: cgroupfs
failCgroupV1: false
failSwapOn: false
makeIPTablesUtilChains: false
# The kubelet then tolerates that it cannot write machine-wide settings.
featureGates: {KubeletInUserNamespace: true}
resolvConf: /etc/resolv.conf
# Hosts share the machine's disk, however full that is.
imageGCHighThresholdPercent: 100
evictionHard: {memory.available: 100Mi}
