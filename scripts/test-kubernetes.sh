#!/bin/bash
# Runs the Kubernetes tests on a disposable kind cluster with three workers. Requires Linux, Docker, kind, kubectl and Helm.
# If TEST_UPGRADE_FROM names a Git revision, also tests the upgrade from it.
#
# Usage: scripts/test-kubernetes.sh run [MAKE_ARGUMENT...]
#        scripts/test-kubernetes.sh stop|start|cut|heal NODE    (the command for TEST_KUBERNETES_MACHINE)
set -euo pipefail

self=$(readlink -f "$0")
cluster=vedette-test-$$
image=vedette:$cluster

remove_cluster() {
  kind delete cluster --name "$cluster"
  docker image rm "$image" ${TEST_UPGRADE_FROM:+"$image-previous"}
  rm -f "$KUBECONFIG"
}

run_tests() {
  cd "${self%/*}/.."
  docker build --tag "$image" .
  KUBECONFIG=$(mktemp)
  export KUBECONFIG
  trap remove_cluster EXIT
  kind create cluster --name "$cluster" --wait 5m --config - <<END
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
nodes: [{ role: control-plane }, { role: worker }, { role: worker }, { role: worker }]
END
  kind load docker-image --name "$cluster" "$image"
  if [ -n "${TEST_UPGRADE_FROM:-}" ]; then
    git archive "$TEST_UPGRADE_FROM" | docker build --tag "$image-previous" -
    kind load docker-image --name "$cluster" "$image-previous"
    export TEST_KUBERNETES_PREVIOUS_IMAGE=$image-previous
  fi
  TEST_KUBERNETES_IMAGE=$image TEST_KUBERNETES_MACHINE=${self@Q} make test-kubernetes "$@"
}

case ${1:-} in
  run) run_tests "${@:2}" ;;
  stop) docker kill "$2" ;;
  start) docker start "$2" ;;
  cut) docker exec "$2" sh -ec 'iptables -t mangle -I PREROUTING -i eth0 -j DROP; iptables -t mangle -I POSTROUTING -o eth0 -j DROP' ;;
  heal) docker exec "$2" sh -c 'iptables -t mangle -D PREROUTING -i eth0 -j DROP; iptables -t mangle -D POSTROUTING -o eth0 -j DROP; true' ;;
  *)
    sed -n '2,/^set/s/^# \?//p' "$self" >&2
    exit 2
    ;;
esac
