#!/bin/sh
# Starts one Redis or Sentinel process. Vedette starts every node through this script.
#
#   sh node-start.sh NODE_DIR
#
# NODE_DIR contains the working copy of the configuration, `secret` (the password, if authentication is enabled) and
# `start.env` (the uppercase variables used below; a Docker container has them in its environment instead). The script
# rebuilds the working copy (lib/rebuild-config.sh), and replaces itself with the server (exec), so its PID is the server's PID.
#
# A Redis node goes through safe start (docs/decisions/safe-start.md). It queries the Sentinels for the master, and then
# does one of the following:
#   - If another node is the master, it starts as a replica, with replica-priority 0 until its first sync completes.
#     The AOF has no replication offset, so Sentinel cannot distinguish an up-to-date replica from an empty one.
#     After a clean stop, the replica loads its RDB file instead if that allows a partial resync (lib/rdb-start.sh).
#   - If this node is the master and no other node can have newer data (lib/file-evidence.sh), it starts fenced:
#     min-replicas-to-write exceeds any possible number of replicas, so every write fails with NOREPLICAS. The fence is
#     lifted if, at least a second after the server is up, the Sentinels still report this node as master and no
#     failover is in progress.
#   - Otherwise it does not start the server. It writes the reason to WAIT_FILE and retries.
# A node of a standby asks no Sentinel, and always starts as a replica (lib/standby.sh).
#
# The script never promotes a replica; only Sentinel does. It needs only a POSIX shell, awk and redis-cli, so it also
# runs in images without Node.js.
#
# Each subprocess costs milliseconds of CPU time, and all nodes on a host may start at once. The script therefore uses
# shell builtins for small files, and batches commands into one redis-cli call.
#
# The functions are in assets/lib. The local and Docker runtimes install a copy of this script with those files inlined.
# A function declares its own variables with `local`, on a line without assignments: `local a=$(...)` hides the exit
# status. Assign each before reading it, because dash keeps the outer value, whereas bash and BusyBox unset it.
# All other variables are global, so search all the files before you reuse a name. "Sets" in a comment lists the results
# that other functions read.
set -u

# Redis and Sentinel rewrite their configuration, which contains passwords, with mode 0644 minus the umask.
umask 077

node_dir=$1
# shellcheck source=/dev/null
[ ! -e "$node_dir/start.env" ] || . "$node_dir/start.env"
# Load the current addresses of the other nodes, which may have changed since this container was created.
# shellcheck source=/dev/null
[ ! -s "${PEERS_FILE:-}" ] || . "$PEERS_FILE"
secret_file=${SECRET_FILE:-$node_dir/secret}
clean_stop_file=${CLEAN_STOP_FILE:-$node_dir/clean-stop}
saved_stop_file=$clean_stop_file.saved

. "${0%/*}/lib/common.sh"
. "${0%/*}/lib/process.sh"
. "${0%/*}/lib/redis-cli.sh"
. "${0%/*}/lib/sentinels.sh"
. "${0%/*}/lib/rebuild-config.sh"
. "${0%/*}/lib/server-user.sh"
. "${0%/*}/lib/node-data.sh"
. "${0%/*}/lib/file-evidence.sh"
. "${0%/*}/lib/damaged-files.sh"
. "${0%/*}/lib/aof-base.sh"
. "${0%/*}/lib/archive-links.sh"
. "${0%/*}/lib/safety-copies.sh"
. "${0%/*}/lib/positions.sh"
. "${0%/*}/lib/rdb-start.sh"
. "${0%/*}/lib/divergence.sh"
. "${0%/*}/lib/start-fence.sh"
. "${0%/*}/lib/standby.sh"
. "${0%/*}/lib/start-redis.sh"
. "${0%/*}/lib/start-sentinel.sh"

# create_working_config: creates CONF.rendered and CONF from TEMPLATE if one is missing or empty, as in a container
# started with Compose alone. Exits with 1 on failure. Only `vedette up` applies later template changes.
create_working_config() {
  if { [ -s "$CONF" ] && [ -s "$CONF.rendered" ]; } || [ -z "${TEMPLATE:-}" ]; then return 0; fi
  if ! [ -r "$TEMPLATE" ]; then
    log_event fatal "cannot read $TEMPLATE: user $(id -u) needs read access to the file and execute access to its directory"
    exit 1
  fi
  run_or_exit "cannot write $CONF" install_template
}

# install_template: writes the rendered TEMPLATE to CONF.rendered, and to CONF unless that has state.
install_template() {
  mkdir -p "$node_dir" && render_template | replace_file "$CONF.rendered" &&
    { [ -s "$CONF" ] || replace_file "$CONF" <"$CONF.rendered"; }
}

# render_template: prints TEMPLATE, followed by USERS_FILE if it is set, or else by the password directives.
render_template() {
  local password
  cat "$TEMPLATE"
  if [ -n "${USERS_FILE:-}" ]; then
    cat "$USERS_FILE"
    return
  fi
  [ -s "$secret_file" ] || return 0
  password=$(cat "$secret_file")
  case $KIND in
    redis) printf 'requirepass %s\nmasterauth %s\n' "$password" "$password" ;;
    sentinel)
      printf 'requirepass %s\nsentinel sentinel-pass %s\nsentinel auth-pass %s %s\n' \
        "$password" "$password" "$MASTER_NAME" "$password"
      ;;
  esac
}

enable_listener_check
acquire_pid_file
# stop_server creates this file and then reads the PID file, so a stop cannot miss a retry that is just starting.
if [ -n "${IN_POD:-}" ] && [ -e "$node_dir/stopped" ]; then exit 1; fi
trap mark_starting EXIT # the script exits only after it has logged an error
create_working_config
# Without the first file the node has lost its role, and without the second its port and its password.
for file in "$CONF" "$CONF.rendered"; do
  [ ! -s "$file" ] || continue
  log_event fatal "$file is missing or empty; run vedette up to regenerate it"
  exit 1
done
case $KIND in
  sentinel) start_sentinel ;;
  redis) start_redis ;;
esac
