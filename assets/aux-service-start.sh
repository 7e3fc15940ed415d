#!/bin/sh
# Writes a PID file, and then replaces itself with an auxiliary service (an exporter, Prometheus, Alertmanager, Grafana
# or HAProxy).
#
#   sh aux-service-start.sh PID_FILE PROGRAM ARG...
#
# Unlike node-start.sh, this script takes no lock: a second instance finds its port in use and exits. HAProxy can share
# its port with another instance, so callers must serialize its starts.
set -u
pid_file=$1
shift
. "${0%/*}/lib/process.sh"

# Compute the proxy's client limit. HAProxy can open files up to the hard limit, and needs two per client. Reserve 130
# for HAProxy itself and its health checks, which must still work when all client slots are in use.
# shellcheck disable=SC3045 # dash, bash and BusyBox all support -H and -n
max_open_files=$(ulimit -Hn)
case $max_open_files in
*[!0-9]*) ;; # unlimited
*) [ "$max_open_files" -gt 132 ] && export VEDETTE_MAX_CLIENTS=$(((max_open_files - 130) / 2)) ;;
esac

read_identity $$
printf '%s %s %s\n' "$$" "$identity" "$boot_id" >"$pid_file.$$" && mv -f "$pid_file.$$" "$pid_file" || exit 1
exec "$@"
