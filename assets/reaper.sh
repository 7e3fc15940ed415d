#!/bin/sh
# Removes a temporary cluster after the process that created it has exited.
#
#   sh reaper.sh DIR RUN_DIR  < a pipe that the parent process keeps open
#
# The parent writes `done` after it has removed the cluster itself. If the pipe closes without that line, the parent has
# exited, crashed or received SIGKILL, which it cannot handle. This script then kills every process recorded in RUN_DIR
# and deletes DIR.
set -u
dir=$1 run_dir=$2
. "${0%/*}/lib/process.sh"
# Ctrl-C or a closed terminal stops the parent. This script must survive to clean up.
trap '' HUP INT TERM

while read -r word; do
  [ "$word" = "done" ] && exit 0
done

# kill_process PID IDENTITY: sends SIGKILL if the process still has that identity. Fails if it has already exited.
kill_process() {
  [ -n "$1" ] && [ -n "$2" ] && read_identity "$1" && [ "$identity" = "$2" ] && kill -9 "$1" 2>/dev/null
}

# read_json_field KEY FILE: prints the string or number that KEY has in a JSON file.
read_json_field() { sed -n "s/.*\"$1\": *\"\{0,1\}\([^\",]*\).*/\1/p" "$2"; }

# kill_all: kills every process recorded in RUN_DIR, and fails if none was running. Kills the supervisor first, because
# it would restart the nodes.
kill_all() {
  local kill_status lock_file file pid start
  kill_status=1
  for lock_file in "$run_dir"/locks/supervisor/*.json; do
    [ -f "$lock_file" ] || continue
    kill_process "$(read_json_field pid "$lock_file")" "$(read_json_field start "$lock_file")" && kill_status=0
  done
  for file in "$run_dir"/*.pid; do
    [ -f "$file" ] || continue
    read -r pid start _ <"$file" || continue
    kill_process "$pid" "$start" && kill_status=0
  done
  return $kill_status
}

# Repeat until five consecutive rounds find nothing, because a start script may not have written its PID file yet.
idle_rounds=0
while [ $idle_rounds -lt 5 ]; do
  if kill_all; then idle_rounds=0; else idle_rounds=$((idle_rounds + 1)); fi
  sleep 0.1
done
# Unmount the small file systems that a disk-full drill has mounted below DIR.
[ -r /proc/mounts ] && awk -v d="$dir/" 'index($2, d) == 1 { print $2 }' /proc/mounts | while read -r mount; do
  umount "$mount"
done
rm -rf -- "$dir"
