#!/usr/bin/env bash
# node.sh DIR NODE: starts what runs on a node: containerd, kubelet, kube-proxy. `control`: kube-proxy alone, for the namespace of the control
# plane and the tests. To be called inside the cluster's namespaces.
set -euo pipefail
dir=$1 node=$2
at=$dir/$node
# One of several clusters has addresses and control groups of its own.
index=$(cat "$dir/index" 2>/dev/null || true)
lan=10.$((200 + index)).0 pods=10.$((244 + index)) group=mk8s$index-$node
mkdir -p "$at"
cd "$dir"
start() { # PART COMMAND...
  local part=$1
  shift
  setsid nohup "$@" >>"log/$node-$part.log" 2>&1 </dev/null &
  echo $! >"$at/$part.pid"
}
proxy() { # COMMAND...
  cat >"$at/proxy.yaml" <<T
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
mode: nftables
clientConnection: {kubeconfig: $dir/proxy.conf}
clusterCIDR: $pods.0.0/16
hostnameOverride: $node
conntrack: {maxPerCore: 0}
T
  start proxy "$@" kube-proxy --config "$at/proxy.yaml"
}
[ "$node" = control ] && { proxy env; exit 0; }

read -r number ip region zone <"$at/place"
# Each kubelet has control groups of its own: they remove what they do not know.
for c in /sys/fs/cgroup/*/; do if [ -f "${c}cgroup.procs" ]; then mkdir -p "${c}$group"; fi; done
if [ -d /sys/fs/cgroup/cpuset ]; then
  for file in cpus mems; do cat "/sys/fs/cgroup/cpuset/cpuset.$file" >"/sys/fs/cgroup/cpuset/$group/cpuset.$file"; done
fi
cat >"$at/containerd.toml" <<T
version = 2
root = "$at/containerd"
state = "$at/containerd-state"
[grpc]
  address = "$at/containerd.sock"
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "docker.io/local/pause:1"
  restrict_oom_score_adj = true
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "/usr/lib/cni"
    conf_dir = "$at/cni"
T
cat >"$at/cni/10-pods.conflist" <<T
{"cniVersion": "1.0.0", "name": "pods", "plugins": [
  {"type": "bridge", "bridge": "cni0", "isGateway": true, "hairpinMode": true,
   "ipam": {"type": "host-local", "ranges": [[{"subnet": "$pods.$number.0/24"}]], "routes": [{"dst": "0.0.0.0/0"}], "dataDir": "$at/ipam"}},
  {"type": "portmap", "capabilities": {"portMappings": true}}]}
T
cat >"$at/kubelet.yaml" <<T
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {anonymous: {enabled: false}, webhook: {enabled: true}, x509: {clientCAFile: $dir/pki/ca.crt}}
authorization: {mode: Webhook}
cgroupDriver: cgroupfs
cgroupRoot: /$group
failCgroupV1: false
failSwapOn: false
oomScoreAdj: 0
clusterDNS: [$lan.1]
clusterDomain: cluster.local
resolvConf: ""
containerRuntimeEndpoint: unix://$at/containerd.sock
tlsCertFile: $dir/pki/$node.crt
tlsPrivateKeyFile: $dir/pki/$node.key
evictionHard: {nodefs.available: 1%, imagefs.available: 1%, memory.available: 100Mi}
imageGCHighThresholdPercent: 100
imageGCLowThresholdPercent: 99
configMapAndSecretChangeDetectionStrategy: Watch
syncFrequency: 10s
podLogsDir: $at/pod-logs
T
in_node=(nsenter "--net=/run/netns/$node")
start containerd "${in_node[@]}" containerd --config "$at/containerd.toml"
for _ in $(seq 100); do ctr -a "$at/containerd.sock" version >/dev/null 2>&1 && break; sleep 0.1; done
if [ ! -f "$at/loaded" ]; then
  for image in images/*.tar; do ctr -a "$at/containerd.sock" -n k8s.io images import "$image" >/dev/null; done
  touch "$at/loaded"
fi
# The runtime may answer before it is ready; then the kubelet ends, and starts again as a service manager would have it.
start kubelet "${in_node[@]}" sh -c 'while true; do "$@"; sleep 0.5; done' kubelet kubelet --config="$at/kubelet.yaml" --kubeconfig="$at/kubelet.conf" --hostname-override="$node" \
  --node-ip="$ip" --root-dir="$at/kubelet" --cert-dir="$at/kubelet-pki" \
  --node-labels="topology.kubernetes.io/region=$region,topology.kubernetes.io/zone=$zone"
proxy "${in_node[@]}"
