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

# Compute the proxy's client limit. HAProxy can open files up to the hard limit, and needs two per client. Reserve 130
# for HAProxy itself and its health checks, which must still work when all client slots are in use.
# shellcheck disable=SC3045 # dash, bash and BusyBox all support -H and -n
max_open_files=$(ulimit -Hn)
case $max_open_files in
*[!0-9]*) ;; # unlimited
*) [ "$max_open_files" -gt 132 ] && export VEDETTE_MAX_CLIENTS=$(((max_open_files - 130) / 2)) ;;
esac

# read_identity PID: prints the start time of the process, which distinguishes it from a later process with the same
# PID. The format matches node-start.sh.
read_identity() {
  if [ -r "/proc/$1/stat" ]; then
    sed 's/.*) //' "/proc/$1/stat" 2>/dev/null | awk '{ print $20 }'
  else
    LC_ALL=C ps -o lstart= -p "$1" 2>/dev/null | awk '{ $1 = $1; gsub(/ /, "_"); print }'
  fi
}

boot_id=$(cat /proc/sys/kernel/random/boot_id 2>/dev/null || echo none)
printf '%s %s %s\n' "$$" "$(read_identity $$)" "$boot_id" >"$pid_file.$$" && mv -f "$pid_file.$$" "$pid_file" || exit 1
exec "$@"
