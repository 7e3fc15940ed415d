# Records how far a node's files reach in each replication history. A copy of a directory has its own evidence (file-evidence.sh), so
# only the records of the other nodes can show that it is old. src/cluster/failover/reverted-master-decision.ts compares them.
#
# Below DATA_DIR/held/current:
#   position   "REPLICATION_ID ROLE OFFSET TIME WRITTEN_AT PARTS BYTES GROWTH" of the running server's last observation. PARTS and BYTES
#              are the AOF's files and their size at OFFSET, or "-". GROWTH lists "OFFSET:BYTES" for the last intervals in which the AOF
#              grew, newest first, and WRITTEN_AT is the end of the newest. Times are in Unix seconds.
#   histories  the earlier positions, newest first. The first two end with TAIL, the bytes by which the AOF grew after the last
#              observation, or "-". The others have only ROLE and the start of the ID, because Vedette reads 1 KB of the file.
#
# Reads: held_dir, info, and the results of file-evidence.sh

position_file=$held_dir/position
histories_file=$held_dir/histories

# read_position: sets `at_id`, `at_role`, `at_offset`, `at_time`, `at_written`, `at_parts`, `at_bytes` and `at_growth`. Fails if the
# record is missing or damaged.
read_position() {
  read -r at_id at_role at_offset at_time at_written at_parts at_bytes at_growth 2>/dev/null <"$position_file" &&
    [ -n "$at_growth" ] && is_number "$at_offset" && is_number "$at_bytes"
}

# join_aof_parts: sets `joined_parts` to `aof_parts` as one word. Call read_manifest first.
join_aof_parts() {
  local aof_part
  joined_parts=''
  for aof_part in $aof_parts; do joined_parts=$joined_parts${joined_parts:+,}$aof_part; done
}

# end_position TAIL: moves the results of read_position to `histories_file`. The caller must sync held_dir.
end_position() {
  { echo "$at_id $at_role $at_offset $at_time $at_written $at_parts $at_bytes $at_growth $1"; cat "$histories_file"; } |
    awk 'NR <= 2 { print } NR > 2 && NR <= 24 { print substr($1, 1, 8), $2 }' | replace_file "$histories_file" || rm -f "$histories_file.tmp.$$"
  rm -f "$position_file"
}

# end_position_at_start: ends the position of the last process, before the next one changes the files. Call read_manifest first.
end_position_at_start() {
  local tail_bytes
  read_position || return 0
  tail_bytes=-
  join_aof_parts
  if [ "$at_parts" = "$joined_parts" ]; then measure_aof && tail_bytes=$((aof_bytes - at_bytes)); fi
  { end_position "$tail_bytes" && sync "$held_dir"; } 2>/dev/null
}

# update_position PARTS: applies the last observation. PARTS is `aof_parts` from before the query. Starts a subprocess only for a
# new history, which it syncs to disk: after a power cut, a master's earlier history would look like a reverted disk. Call
# observe_files first.
update_position() {
  local is_new buffered_bytes total_bytes
  case $info in *"${nl}loading:1"*) return 0 ;; esac
  is_new=''
  if ! read_position || [ "$at_id" != "$own_repl_id" ]; then
    # A replica that has lost its link keeps its history. One that has not synced yet has none.
    [ -n "$active_role" ] || return 0
    ! read_position || end_position - 2>/dev/null
    is_new=yes at_written=0 at_parts=- at_bytes=0 at_growth=-
  fi
  # The offset includes the writes that Redis has not yet appended.
  buffered_bytes=${info#*aof_buffer_length:} && buffered_bytes=${buffered_bytes%%[!0-9]*}
  total_bytes=$((aof_size + ${buffered_bytes:-0}))
  # At its first start, Redis creates an empty base file and does not count it (aofOpenIfNeededOnServerStart in the Redis source).
  case $aof_base:$info in
    1:*"${nl}aof_base_size:0"*)
      [ -n "${first_base_bytes:-}" ] || first_base_bytes=$(measure_file "$DATA_DIR/$AOF_DIR/${aof_files%%"$nl"*}" 2>/dev/null)
      total_bytes=$((total_bytes + ${first_base_bytes:-0}))
      ;;
  esac
  join_aof_parts
  # Without a link, observe_files has not corrected `aof_size`.
  if [ "$observed_state" = outdated ] || [ "$1" != "$aof_parts" ] || [ -z "$joined_parts" ]; then
    joined_parts=-
  elif [ -z "$observed_state" ] && [ "${removed_bytes:-0}" -gt 0 ]; then
    return 0
  elif [ "${at_parts%%,*}" = "${joined_parts%%,*}" ] && [ "$total_bytes" -gt "$at_bytes" ]; then
    at_growth=$at_offset:$((total_bytes - at_bytes)),${at_growth#-} at_written=$server_time
    at_growth=${at_growth%,}
    while [ "${#at_growth}" -gt 160 ]; do at_growth=${at_growth%,*}; done
  fi
  {
    # Writes in place, so that a kill cannot leave the file empty. Only its first line counts.
    printf '%s\n' "$own_repl_id ${active_role:-$at_role} $own_offset $server_time $at_written $joined_parts $total_bytes $at_growth" 1<>"$position_file"
    [ -z "$is_new" ] || sync "$position_file" "$held_dir"
  } 2>/dev/null
}
