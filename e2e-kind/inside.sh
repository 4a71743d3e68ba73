#!/usr/bin/env bash
# inside.sh DIR NODES: the cluster itself, as the first process of its namespaces; when it ends, everything does. Started by `cluster`.
#   this network namespace   etcd, API server, controllers, scheduler, DNS, volumes; 10.200.0.1 on a bridge that joins the nodes
#   one for each node        containerd, kubelet, kube-proxy (node.sh); pods have 10.244.NODE.0/24, Services 10.96.0.0/16
# One of several clusters (see `clusters`) adds its index to 200 and 244, lies in one region, and has a DNS domain of its own.
set -euo pipefail
dir=$1 nodes=$2
here=$(dirname "$0")
regions=(eu-west us-east ap-south)
domains=(eu.test us.test ap.test)
index=$(cat "$dir/index" 2>/dev/null || true)
lan=10.$((200 + index)).0 pods=10.$((244 + index))
zones=cluster.local
[ -z "$index" ] || zones="$zones ${domains[index - 1]}"
cd "$dir"
mkdir -p log pki etcd volumes
export KUBECONFIG=$dir/admin.conf

mount --make-rshared / # kubelets hand mounts to containers; the machine's own are not touched
mkdir -p /run/netns
mount -t tmpfs tmpfs /run/netns
start() { local name=$1; shift; "$@" >"log/$name.log" 2>&1 </dev/null & }

openssl req -x509 -newkey rsa:2048 -nodes -keyout pki/ca.key -subj /CN=ca -days 30 -out pki/ca.crt 2>/dev/null
certificate() { # NAME SUBJECT [NAMES]
  local names=${3:-DNS:$1}
  openssl req -newkey rsa:2048 -nodes -keyout "pki/$1.key" -subj "$2" -out "pki/$1.csr" 2>/dev/null
  openssl x509 -req -in "pki/$1.csr" -CA pki/ca.crt -CAkey pki/ca.key -CAcreateserial -days 30 -out "pki/$1.crt" \
    -extfile <(echo "subjectAltName=$names") 2>/dev/null
}
kubeconfig() { # FILE CERTIFICATE
  cat >"$1" <<T
apiVersion: v1
kind: Config
clusters: [{name: c, cluster: {server: "https://$lan.1:6443", certificate-authority: $dir/pki/ca.crt}}]
users: [{name: u, user: {client-certificate: $dir/pki/$2.crt, client-key: $dir/pki/$2.key}}]
contexts: [{name: x, context: {cluster: c, user: u}}]
current-context: x
T
}
certificate apiserver /CN=apiserver "DNS:kubernetes.default.svc,DNS:kubernetes.default,DNS:localhost,IP:127.0.0.1,IP:10.96.0.1,IP:$lan.1"
certificate admin /O=system:masters/CN=admin
certificate kubelet-client /O=system:masters/CN=apiserver
certificate manager /CN=system:kube-controller-manager
certificate scheduler /CN=system:kube-scheduler
certificate proxy /CN=system:kube-proxy
for who in admin manager scheduler proxy; do kubeconfig "$who.conf" "$who"; done
openssl genrsa -out pki/accounts.key 2048 2>/dev/null
openssl rsa -in pki/accounts.key -pubout -out pki/accounts.pub 2>/dev/null

ip link set lo up
ip link add lan type bridge
ip addr add "$lan.1/24" dev lan
ip link set lan up
sysctl -qw net.ipv4.ip_forward=1
ip route add 10.96.0.0/16 dev lan # Services need a route before nftables rewrites their addresses

etcd=http://127.0.0.1:2379
start etcd etcd --data-dir etcd --unsafe-no-fsync --listen-client-urls $etcd --advertise-client-urls $etcd \
  --listen-peer-urls http://127.0.0.1:2380
start apiserver kube-apiserver --etcd-servers=$etcd --service-cluster-ip-range=10.96.0.0/16 --advertise-address="$lan.1" \
  --client-ca-file=pki/ca.crt --tls-cert-file=pki/apiserver.crt --tls-private-key-file=pki/apiserver.key \
  --service-account-key-file=pki/accounts.pub --service-account-signing-key-file=pki/accounts.key \
  --service-account-issuer=https://kubernetes.default.svc \
  --kubelet-client-certificate=pki/kubelet-client.crt --kubelet-client-key=pki/kubelet-client.key \
  --kubelet-certificate-authority=pki/ca.crt --kubelet-preferred-address-types=InternalIP \
  --authorization-mode=Node,RBAC --enable-admission-plugins=NodeRestriction --allow-privileged=true
for _ in $(seq 240); do kubectl get --raw /readyz >/dev/null 2>&1 && break; sleep 0.25; done
start manager kube-controller-manager --kubeconfig=manager.conf --authentication-kubeconfig=manager.conf \
  --authorization-kubeconfig=manager.conf --service-account-private-key-file=pki/accounts.key --root-ca-file=pki/ca.crt \
  --use-service-account-credentials --leader-elect=false
start scheduler kube-scheduler --kubeconfig=scheduler.conf --leader-elect=false

cat >Corefile <<T
.:53 {
  bind $lan.1
  errors
  loadbalance
  kubernetes $zones in-addr.arpa {
    kubeconfig $dir/admin.conf
    pods insecure
    ttl 2
  }
}
T
for other in 1 2 3; do
  if [ -z "$index" ] || [ "$other" = "$index" ]; then continue; fi
  cat >>Corefile <<T
${domains[other - 1]}:53 {
  bind $lan.1
  forward . 10.$((200 + other)).0.1
}
T
done
start dns coredns -conf Corefile

# The container that holds a pod's namespaces, and a shell for helper pods.
mkdir -p images root/bin root/etc
cp /bin/busybox root/bin/busybox
for applet in sh sleep mkdir rm nc cat grep; do ln -sf busybox "root/bin/$applet"; done
printf '#!/bin/sh\nwhile true; do sleep 3600; done\n' >root/bin/pause
chmod +x root/bin/pause
bash "$here/../scripts/image.sh" images/pause.tar docker.io/local/pause:1 root /bin/pause
bash "$here/../scripts/image.sh" images/busybox.tar docker.io/local/busybox:1 root /bin/sh --user 0:0
kubectl apply -f - >/dev/null <<T
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: standard, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: rancher.io/local-path
volumeBindingMode: WaitForFirstConsumer
---
apiVersion: v1
kind: Namespace
metadata: {name: local-path-storage}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: local-path-config, namespace: local-path-storage}
data:
  config.json: '{"nodePathMap": [{"node": "DEFAULT_PATH_FOR_NON_LISTED_NODES", "paths": ["$dir/volumes"]}]}'
  setup: 'mkdir -m 0777 -p "\$VOL_DIR"'
  teardown: 'rm -rf "\$VOL_DIR"'
  helperPod.yaml: |
    apiVersion: v1
    kind: Pod
    metadata: {name: helper}
    spec:
      containers: [{name: helper, image: docker.io/local/busybox:1, imagePullPolicy: Never}]
T
start volumes env POD_NAMESPACE=local-path-storage local-path-provisioner start --kubeconfig admin.conf \
  --namespace local-path-storage --helper-image docker.io/local/busybox:1 --configmap-name local-path-config \
  --service-account-name default

for i in $(seq "$nodes"); do
  node=node$i ip=$lan.$((10 + i))
  region=${regions[(${index:-$i} - 1) % 3]}
  zone=$region-$(echo a b c | cut -d' ' -f$(((i - 1) / 3 % 3 + 1)))
  mkdir -p "$node/cni"
  ip netns add "$node"
  ip link add "v$node" type veth peer name eth0 netns "$node"
  ip link set "v$node" master lan up
  ip route add "$pods.$i.0/24" via "$ip" 2>/dev/null || true
  nsenter "--net=/run/netns/$node" sh -c "ip link set lo up; ip addr add $ip/24 dev eth0; ip link set eth0 up
    ip route add default via $lan.1; sysctl -qw net.ipv4.ip_forward=1"
  for j in $(seq "$nodes"); do
    [ "$j" = "$i" ] || nsenter "--net=/run/netns/$node" ip route add "$pods.$j.0/24" via "$lan.$((10 + j))"
  done
  certificate "$node" "/O=system:nodes/CN=system:node:$node" "DNS:$node,IP:$ip"
  kubeconfig "$node/kubelet.conf" "$node"
  echo "$i $ip $region $zone" >"$node/place"
done
# Two at a time: each unpacks every image.
seq "$nodes" | xargs -P 2 -I{} bash "$here/node.sh" "$dir" node{}
bash "$here/node.sh" "$dir" control
for i in $(seq "$nodes"); do until kubectl get node "node$i" >/dev/null 2>&1; do sleep 0.3; done; done
kubectl wait --for=condition=Ready node --all --timeout=120s
touch ready
while true; do sleep 3600; done
