#!/bin/sh
# Runs the server in a Kubernetes pod or a systemd unit. Also implements the pod's probes, and the switchover before the
# pod or the unit stops.
#
#   sh node-runner.sh NODE_DIR serve|started|ready|switchover|pre-stop|pid
#   sh node-runner.sh NODE_DIR stop TERM|KILL SECONDS
#   sh node-runner.sh NODE_DIR hold "UNTIL REASON"
#   sh node-runner.sh NODE_DIR guard PID
#
# serve      The container's main process. If the server is killed or shuts down, the container exits too, and
#            Kubernetes restarts it and reports the cause. If the server fails, the container keeps running, so that an
#            operator can repair the node's files.
# started    Succeeds if the server replies, even if it is loading or busy, or if it is not expected to run.
# ready      Succeeds if the Redis node is a master, or a replica in sync. A rolling update replaces the next pod once
#            this one is ready, so the node must have its data by then. `serve` runs this check itself and maintains the
#            file `ready` for Kubernetes. A kubelet exec costs ten times as much as the check, and more than everything
#            else in an idle cluster.
# switchover Switches over before the node stops. A master pauses writes, waits for its replicas to catch up and
#            requests a failover, so the new master has every acknowledged write. A failure costs a few seconds but no
#            data: the node still stops, and the Sentinels fail over by themselves.
# pre-stop   The preStop hook of a pod. Runs the switchover, and keeps terminating pods from being promoted.
# pid        Prints the server's PID if it is running.
# stop       Stops the server but keeps the container and its volume available, for example for a restore. The server
#            starts again when the file `stopped` is deleted.
# hold       Takes a restart hold.
# guard      Fences the server with this PID whenever it is an isolated master. `serve` does this itself.
#
# The uppercase settings come from NODE_DIR/start.env. The functions are in assets/lib; node-start.sh explains how they
# use variables.
set -u

node_dir=$1
# shellcheck source=/dev/null
. "$node_dir/start.env"
secret_file=$node_dir/secret

. "${0%/*}/lib/common.sh"
. "${0%/*}/lib/process.sh"
. "${0%/*}/lib/redis-cli.sh"
. "${0%/*}/lib/sentinels.sh"
. "${0%/*}/lib/file-evidence.sh"
. "${0%/*}/lib/standby.sh"
. "${0%/*}/lib/run-server.sh"
. "${0%/*}/lib/fence-probes.sh"
. "${0%/*}/lib/isolation-fence.sh"
. "${0%/*}/lib/shutdown-switchover.sh"
. "${0%/*}/lib/pod-termination.sh"

query_timeout=3

# A host has other users, who can listen on the node's port while safe start waits. A pod has its own network.
if [ -z "${IN_POD:-}" ]; then
  enable_listener_check
  scans_each_query=yes
fi

# log_to_server TEXT...: writes a log line to the server's stdout, which is the pod's log or the node's log file.
log_to_server() { log_message "$@" >>"/proc/$(cut -d' ' -f1 "$PID_FILE")/fd/1"; }

case $2 in
  hold) set_restart_hold "$3" ;;
  guard) guard_master "$3" ;;
  serve) run_server ;;
  stop) stop_server "$3" "$4" ;;
  pid) ! is_owner_alive "$PID_FILE" || echo "$owner_pid" ;;
  started) is_started ;;
  ready) check_ready ;;
  switchover) switch_over ;;
  pre-stop) if [ "$KIND" = redis ]; then leave_cluster; else finish_leading_failover; fi ;;
esac
