#!/bin/sh
# Puts the Sentinels back when a pause is over, should nobody else have done so.
#
#   sh pause-timer.sh RECORD ID COMMAND...
#
# RECORD is the file that holds the pause, ID the pause that this timer is for. It ends with the record, or when a
# later pause has taken its place; until then it runs COMMAND every few seconds once the time is over. It reads the
# clock instead of sleeping to the end: a machine that was suspended wakes up late.
set -u
record=$1 id=$2
shift 2

trap '' HUP # the terminal that paused may go

# of KEY: a time of the record, in whole seconds.
read_timestamp() { sed -n 's/.*"'"$1"'": *\([0-9]*\)[0-9]\{3\}.*/\1/p' "$record" 2>/dev/null; }

while grep -q "\"id\": *\"$id\"" "$record" 2>/dev/null; do
  now=$(date +%s) started_at=$(read_timestamp since) ends_at=$(read_timestamp until)
  remaining=$((${ends_at:-0} + 1 - now))
  # Written down by a clock that was ahead: it is over (src/topology/span.ts).
  if [ $((${started_at:-0} - now)) -gt 10 ]; then remaining=0; fi
  if [ "$remaining" -le 0 ]; then
    "$@"
    remaining=5
  fi
  if [ "$remaining" -gt 5 ]; then remaining=5; fi
  sleep "$remaining"
done
