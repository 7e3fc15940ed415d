#!/bin/sh
# Becomes a process beside the cluster (an exporter, Prometheus, Alertmanager, Grafana), having noted its pid.
#
#   sh companion-start.sh PID_FILE PROGRAM ARG...
#
# Unlike node-start.sh it claims nothing: of two such processes one finds its port taken and ends, without harm. HAProxy would not,
# so those who start it take turns (local-companions.ts).
set -u
pid_file=$1
shift

# For the proxy: two files a client, and some for itself and its checks, which must find a place when there is none for clients.
# HAProxy takes as many files as the hard limit allows.
# shellcheck disable=SC3045 # dash, bash and BusyBox all support -H and -n
max_open_files=$(ulimit -Hn)
case $max_open_files in
*[!0-9]*) ;; # unlimited
*) [ "$max_open_files" -gt 132 ] && export VEDETTE_PLACES=$(((max_open_files - 130) / 2)) ;;
esac

# What tells this process from a later one with the same pid, as in node-start.sh.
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
