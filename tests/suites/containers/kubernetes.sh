#!/bin/sh
# Runs Kubernetes at the address $1, with everything in the present folder: the real API server, controllers and
# kube-proxy, and a stand-in for the kubelet. All of it ends with the namespaces of engine.sh.
set -eu
address=$1 token=$(openssl rand -hex 16)
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=authority -keyout ca.key -out ca.crt
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=api -keyout api.key -out api.crt -CA ca.crt -CAkey ca.key \
    -addext "subjectAltName=IP:$address" -addext basicConstraints=CA:FALSE
echo "$token,admin,admin,system:masters" >tokens.csv
cat >"$KUBECONFIG" <<END
apiVersion: v1
kind: Config
clusters: [{name: lab, cluster: {server: "https://$address:6443", certificate-authority: ca.crt}}]
users: [{name: lab, user: {token: "$token"}}]
contexts: [{name: lab, context: {cluster: lab, user: lab, namespace: licensing}}]
current-context: lab
END

etcd --data-dir /run/etcd >etcd.out 2>&1 &
kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address "$address" --bind-address "$address" \
    --tls-cert-file api.crt --tls-private-key-file api.key --token-auth-file tokens.csv --authorization-mode RBAC \
    --service-account-issuer lab --service-account-key-file ca.key --service-account-signing-key-file ca.key \
    --enable-admission-plugins OwnerReferencesPermissionEnforcement \
    --service-cluster-ip-range 10.86.0.0/24 >api.out 2>&1 &
until kubectl get --raw /readyz 2>/dev/null; do sleep 0.5; done

kubectl create namespace licensing
kubectl label namespace licensing pod-security.kubernetes.io/enforce=restricted
echo '{"apiVersion": "v1", "kind": "Node", "metadata": {"name": "host"},
    "status": {"addresses": [{"type": "InternalIP", "address": "'"$address"'"}]}}' | kubectl create --filename -
kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0 --root-ca-file ca.crt \
    --controllers statefulset,disruption,endpointslice,garbagecollector,root-ca-cert-publisher,pvc-protection \
    >controllers.out 2>&1 &
# With the zeros, it changes no limit of this machine.
kube-proxy --kubeconfig "$KUBECONFIG" --hostname-override host --proxy-mode nftables --cluster-cidr 10.87.0.0/24 \
    --conntrack-max-per-core 0 --oom-score-adj 0 --masquerade-all >proxy.out 2>&1 &
podman --remote network create --disable-dns --subnet 10.87.0.0/24 pods
touch started
exec python3 -u "$(dirname "$0")/kubelet.py" "$address" "$token"
