#!/bin/sh
# The commands of the systemd units that run a node, the supervisor or an auxiliary service on a plain host.
#
#   sh systemd-unit.sh run|stop STATE_DIR ID LAUNCH_DIR
#
# STATE_DIR belongs to the user that runs the unit. For the server user, it is the directory of the servers' files.
#
# run   ExecStart. Waits until the launch file LAUNCH_DIR/ID.launch exists, and then runs the command in it. The agent
#       starts and stops a process by creating and deleting that file, so it needs no privileges. The file outlasts a
#       reboot, so systemd starts the process again without Vedette.
# stop  ExecStop. Records that the stop was deliberate. A master first moves its role to a replica.
#
# src/runtimes/hosts/unit-launcher.ts reads the files that this script writes.
set -u
umask 077
# systemd passes on the host's default locale, which may not be installed. Since Redis 7.2, a server would then exit.
export LC_ALL=C

state_dir=$2 id=$3
files=$state_dir/run/$id
launch_file=$4/$id.launch
log_file=$state_dir/log/$id.log

. "${0%/*}/lib/process.sh"

# run_when_launched: waits for the launch file, and replaces this shell with its command. Never returns.
run_when_launched() {
  local wait_count launch
  mkdir -p "$state_dir/run"
  rm -f "$files.launched" "$files.halted"
  wait_count=0
  until [ -s "$launch_file" ]; do
    wait_count=$((wait_count + 1))
    if [ "$wait_count" -lt 600 ]; then sleep 0.1; else sleep 1; fi
  done
  # The agent deletes the launch file and then reads this file, so at least one side detects the other.
  read_identity $$
  printf '%s %s %s\n' "$$" "$identity" "$boot_id" >"$files.launched"
  launch=$(cat "$launch_file" 2>/dev/null) || exit 0
  # Vedette reads the log file, and `tail` copies it to the journal. A slow journal therefore cannot block the server.
  mkdir -p "${log_file%/*}"
  if true >>"$log_file"; then
    (tail -c "+$(($(wc -c <"$log_file") + 1))" --pid=$$ -F "$log_file" 2>/dev/null &)
    exec >>"$log_file" 2>&1
  fi
  eval "$launch"
}

# prepare_stop: runs before systemd signals the process. systemd also runs ExecStop after the process has exited by
# itself, and then leaves MAINPID unset.
prepare_stop() {
  [ -n "${MAINPID:-}" ] || return 0
  true >"$files.halted"
  [ ! -e "$state_dir/redis/$id/start.env" ] || sh "${0%/*}/node-runner.sh" "$state_dir/redis/$id" switchover
}

case $1 in
  run) run_when_launched ;;
  stop) prepare_stop ;;
esac
