#!/bin/sh
# Ends a cluster that a program started for itself, once that program is gone.
#
#   sh reaper.sh DIR RUN_DIR  < a pipe that the program holds open
#
# The program says `done` when it has taken everything down itself. If its end of the pipe closes without that
# word, it has exited, crashed or been killed with -9, which no handler inside it could notice: then every process
# that RUN_DIR names is killed, and DIR is deleted.
set -u
dir=$1 run_dir=$2
# Ctrl-C and a closed terminal end the program; we still have to clean up after it.
trap '' HUP INT TERM

while read -r word; do
  [ "$word" = "done" ] && exit 0
done

# What tells a process from a later one with the same pid, as in node-start.sh.
read_identity() {
  if [ -r "/proc/$1/stat" ]; then
    sed 's/.*) //' "/proc/$1/stat" 2>/dev/null | awk '$1 != "Z" && $1 != "X" { print $20 }'
  else
    ps -o lstart= -p "$1" 2>/dev/null | tr -s ' ' '_'
  fi
}

# end PID IDENTITY: false if it was not there any more.
kill_process() {
  [ -n "$1" ] && [ -n "$2" ] && [ "$(read_identity "$1")" = "$2" ] && kill -9 "$1" 2>/dev/null
}

read_json_field() { sed -n "s/.*\"$1\": *\"\{0,1\}\([^\",]*\).*/\1/p" "$2"; }

# end_all: false if nothing was left. The steward first: it would bring nodes back.
kill_all() {
  kill_status=1
  for lock_file in "$run_dir"/claims/steward/*.json; do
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

# A start script may have been on its way and not have noted its pid yet.
idle_rounds=0
while [ $idle_rounds -lt 5 ]; do
  if kill_all; then idle_rounds=0; else idle_rounds=$((idle_rounds + 1)); fi
  sleep 0.1
done
# Small file systems that a drill has filled there.
[ -r /proc/mounts ] && awk -v d="$dir/" 'index($2, d) == 1 { print $2 }' /proc/mounts | while read -r mount; do
  umount "$mount"
done
rm -rf -- "$dir"
