# Tells what a crash can leave in a node's files from damage. Repairs the former, and keeps a master from loading the latter.
#
# Reads: clean_stop_file, starting_file, CONF, DATA_DIR, APPEND_ONLY, and the results of file-evidence.sh
# Sets:  load_options

# Exists from a start after a clean stop until the server has loaded its AOF, so that it outlasts a failed attempt.
intact_aof_file=${DATA_DIR:-}/vedette-aof-intact
load_options=''

# measure_without_null_tail FILE: prints the size that FILE has without its trailing null bytes.
measure_without_null_tail() {
  local tail_end tail_start data_bytes
  tail_end=$(($(wc -c <"$1")))
  while [ "$tail_end" -gt 0 ]; do
    tail_start=$((tail_end > 65536 ? tail_end - 65536 : 0))
    data_bytes=$(tail -c "+$((tail_start + 1))" "$1" | head -c $((tail_end - tail_start)) | od -An -v -tu1 |
      awk -v size=$((tail_end - tail_start)) '
        { for (i = 1; i <= NF; i++) { count++; if ($i != 0) last = count } }
        END { if (count == size) print last + 0 }')
    is_number "$data_bytes" || return 1
    tail_end=$((tail_start + data_bytes))
    [ "$data_bytes" -eq 0 ] || break
  done
  echo "$tail_end"
}

# remove_null_tail: removes the null bytes that a power cut can leave at the end of the AOF, where the file system had
# extended the file but not yet written the data. Redis would refuse to load the file. No complete command ends with a
# null byte, and Redis itself drops an incomplete last command (aof-load-truncated).
# Fails if the repair cannot be written.
remove_null_tail() {
  local repaired_bytes
  [ "$APPEND_ONLY" = yes ] || return 0
  read_manifest
  [ -s "$aof_incr" ] || return 0
  case $(tail -c 1 "$aof_incr" | od -An -tu1) in *[1-9]* | '') return 0 ;; esac
  repaired_bytes=$(measure_without_null_tail "$aof_incr") || return 1
  head -c "$repaired_bytes" "$aof_incr" >"$aof_incr.tmp.$$" && [ "$(($(wc -c <"$aof_incr.tmp.$$")))" -eq "$repaired_bytes" ] &&
    touch -r "$aof_incr" "$aof_incr.tmp.$$" && commit_files "$aof_incr" || { rm -f "$aof_incr.tmp.$$"; return 1; }
  log_message "removed null bytes from the end of ${aof_incr##*/}"
}

# choose_load_options ROLE: sets `load_options`, so that a master refuses an AOF that seems to end within a command although it
# was closed cleanly. One wrong digit in a length has that effect, and Redis would cut off everything after it
# (loadSingleAppendOnlyFile in the Redis source). A replica may do so, because it takes the master's data anyway.
# After an unfinished rewrite, an earlier file may still end with the MULTI of a crash; see is_appending_to_truncated_aof.
# Fails if `intact_aof_file` cannot be written.
choose_load_options() {
  load_options=''
  loads_aof && ! grep -qi '^aof-load-truncated "\{0,1\}no' "$CONF" || return 0
  if [ -e "$clean_stop_file" ] && [ ! -e "$starting_file" ] && has_current_files; then
    case $aof_parts in *incr*incr*) ;; *) true 2>/dev/null >"$intact_aof_file" || return 1 ;; esac
  fi
  [ "$1" = replica ] || [ ! -e "$intact_aof_file" ] || load_options='--aof-load-truncated no'
}

# finish_load: reverts choose_load_options. Call it once the server has loaded its data, and before it accepts writes.
finish_load() {
  [ -z "$load_options" ] || [ "$(query_self CONFIG SET aof-load-truncated yes </dev/null)" != OK ] || load_options=''
  [ ! -e "$intact_aof_file" ] || { rm -f "$intact_aof_file" && sync_directories; }
}

# remove_temporary_files: deletes what an interrupted save, rewrite or resync has left, which Redis never does. Call it after
# the last has_current_files of a start, which reads them as evidence.
remove_temporary_files() { remove_files "$DATA_DIR"/temp-[0-9]*.rdb "$DATA_DIR"/temp-rewriteaof-*.aof; }
