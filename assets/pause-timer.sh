#!/bin/sh
# Restores the Sentinels' settings when a pause expires, in case no other Vedette process does.
#
#   sh pause-timer.sh RECORD ID COMMAND...
#
# RECORD is the JSON file that describes the pause, and ID identifies the pause that this timer belongs to. After the
# expiry, the timer runs COMMAND every 5 s. It exits when RECORD is deleted or describes a different pause. It polls the
# clock, because one long sleep would end late on a host that was suspended.
set -u
record=$1 id=$2
shift 2

trap '' HUP # keep running after the terminal closes

# read_timestamp KEY: prints the timestamp KEY of the record, converted from ms to whole seconds.
read_timestamp() { sed -n 's/.*"'"$1"'": *\([0-9]*\)[0-9]\{3\}.*/\1/p' "$record" 2>/dev/null; }

while grep -q "\"id\": *\"$id\"" "$record" 2>/dev/null; do
  now=$(date +%s) started_at=$(read_timestamp since) ends_at=$(read_timestamp until)
  remaining=$((${ends_at:-0} + 1 - now))
  # A start more than 10 s in the future was recorded by a clock that was ahead. Treat that pause as expired, as the
  # rest of Vedette does.
  if [ $((${started_at:-0} - now)) -gt 10 ]; then remaining=0; fi
  if [ "$remaining" -le 0 ]; then
    "$@"
    remaining=5
  fi
  if [ "$remaining" -gt 5 ]; then remaining=5; fi
  sleep "$remaining"
done
