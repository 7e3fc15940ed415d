# Protects a node's files after an unclean stop: removes null bytes from the end of the AOF, and keeps the files through
# the next full resync. The supervisor deletes them once it has seen that the master's data is not older
# (src/features/lifecycle/kept-files/).
#
# Reads: clean_stop_file, boot_id, DATA_DIR, APPEND_ONLY, AOF_DIR, AOF_FILE, RDB_FILE, and the results of file-evidence.sh
# Sets:  nothing that other files read

# Contains the sets of kept files, 1 and 2, and descriptions of the files that the node has started from: `loaded` until it
# has synced or become master, and `served.N` if it has been master with that data. The modification time of `NAME.at` is
# the time of that start, at the same resolution as the times that it is compared with.
kept_dir=${DATA_DIR:-}/held/unclean-stop

# measure_without_null_tail FILE: prints the size that FILE has without its trailing null bytes.
measure_without_null_tail() {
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
# The original file stays in `held/null-tail.aof`, until the next repair. Fails if the repair cannot be written.
remove_null_tail() {
  [ "$APPEND_ONLY" = yes ] || return 0
  read_manifest
  [ -s "$aof_incr" ] || return 0
  case $(tail -c 1 "$aof_incr" | od -An -tu1) in *[1-9]* | '') return 0 ;; esac
  repaired_bytes=$(measure_without_null_tail "$aof_incr") && mkdir -p "$DATA_DIR/held" &&
    ln -f "$aof_incr" "$DATA_DIR/held/null-tail.aof" && sync "$DATA_DIR/held" || return 1
  head -c "$repaired_bytes" "$aof_incr" >"$aof_incr.tmp.$$" && [ "$(($(wc -c <"$aof_incr.tmp.$$")))" -eq "$repaired_bytes" ] &&
    touch -r "$aof_incr" "$aof_incr.tmp.$$" && commit_files "$aof_incr" || { rm -f "$aof_incr.tmp.$$"; return 1; }
  log_message "removed null bytes from the end of ${aof_incr##*/}; the original file is $DATA_DIR/held/null-tail.aof"
}

# describe_files FILE EVIDENCE [LATER_FILE]: writes the description of the node's files that the supervisor compares. The
# first line is "EVIDENCE REBOOTED ACTIVE_AT REPLICATION_ID OFFSET INCR_BYTES NAME", with "-" for a value that does not apply.
# NAME is the last incremental file, or the RDB file. The last 64 KiB of the AOF follow. The modification time is that of
# the node's last write to the files that it loads, or to LATER_FILE if that has content.
describe_files() {
  rdb_repl_id=- rdb_offset=- newest_file=$DATA_DIR/$RDB_FILE last_incr='' incr_bytes=- rebooted=no
  if loads_aof; then
    newest_file=''
    # shellcheck disable=SC3013 # dash and BusyBox support -nt
    for file in "$DATA_DIR/$AOF_DIR/$AOF_FILE".*.base.* "$DATA_DIR/$AOF_DIR/$AOF_FILE".*.incr.aof; do
      [ -s "$file" ] || continue
      if [ -z "$newest_file" ] || ! [ "$newest_file" -nt "$file" ]; then newest_file=$file; fi
      case $file in *.incr.aof) if [ -z "$last_incr" ] || ! [ "$last_incr" -nt "$file" ]; then last_incr=$file; fi ;; esac
    done
    [ -z "$last_incr" ] || incr_bytes=$(($(wc -c <"$last_incr")))
    described_name=${last_incr##*/}
  else
    read_rdb_position
    described_name=$RDB_FILE
  fi
  [ ! -s "${3:-}" ] || newest_file=$3 rdb_repl_id=- rdb_offset=-
  read_last_seen
  if [ ! -e "$clean_stop_file" ] && [ -e "$last_seen_file" ]; then
    read -r last_boot_id _ <"$last_seen_file" # a power cut may have left the file empty
    [ "$last_boot_id" = "$boot_id" ] || rebooted=yes
  fi
  {
    printf '%s\n' "$2 $rebooted $seen_active_at $rdb_repl_id $rdb_offset $incr_bytes ${described_name:--}"
    [ -z "$last_incr" ] || tail -c 65536 "$last_incr"
  } >"$1.tmp.$$" || return 1
  if [ -s "$newest_file" ]; then touch -r "$newest_file" "$1.tmp.$$"; else touch -t 197001020000 "$1.tmp.$$"; fi &&
    mv -f "$1.tmp.$$" "$1"
}

# has_keys_on_disk: succeeds unless the files that describe_files has just described are known to contain no key.
has_keys_on_disk() {
  if [ -n "$last_incr" ] || [ -s "$temp_aof_file" ]; then return 0; fi
  [ -s "$newest_file" ] && read_rdb_position "$newest_file" && [ "$rdb_content" != empty ]
}

# keep_files EVIDENCE: hard-links the node's files into a free set. The description is written last, and marks the set as
# complete. Two sets bound the disk space; a third unclean stop never replaces files that may be the last copy. The
# supervisor reports KEPT_FILES_FULL while both sets exist.
keep_files() {
  if loads_aof; then main_file=$DATA_DIR/$AOF_DIR/$AOF_FILE.manifest; else main_file=$DATA_DIR/$RDB_FILE; fi
  free_set=''
  for kept_set in "$kept_dir/2" "$kept_dir/1"; do
    # shellcheck disable=SC3013 # dash and BusyBox support -ef
    if [ ! -e "$kept_set/description" ]; then
      free_set=$kept_set
    elif [ "$main_file" -ef "$kept_set/${main_file##*/}" ] && [ ! -s "$kept_set/${temp_aof_file##*/}" ]; then
      free_set=$kept_set # an earlier start has linked these same files, and no other
      break
    fi
  done
  [ -n "$free_set" ] && rm -rf "$free_set" && mkdir "$free_set" || return 1
  { [ "$APPEND_ONLY" != yes ] || link_aof_files "$free_set" ''; } && { loads_aof || ln "$main_file" "$free_set/"; } &&
    describe_files "$free_set/description" "$1" "$temp_aof_file" && sync "$free_set/description" "$free_set" "$kept_dir"
}

# choose_served_file: sets `served_file` to a free name for the description of a master's files. The supervisor deletes these
# files once it has compared them. Without a supervisor, the ninth is replaced, because the oldest matter most.
# A `served.N.at` without its description is the only trace of a start on a full disk, so that name is not free.
choose_served_file() {
  for served_number in 1 2 3 4 5 6 7 8 9; do
    served_file=$kept_dir/served.$served_number
    [ -e "$served_file" ] || [ -e "$served_file.at" ] || break
  done
}

# protect_files ROLE EVIDENCE: describes the files that the server is about to load, and keeps them after an unclean stop.
# EVIDENCE is "current" or "outdated". A failure is logged and does not prevent the start, because this is only the
# second line of defense.
protect_files() {
  if [ "$1" = replica ]; then
    description=$kept_dir/loaded
    has_data || { remove_files "$description"; return; }
  else
    remove_files "$kept_dir/loaded"
    choose_served_file
    description=$served_file
  fi
  { [ -d "$kept_dir" ] || mkdir -p "$kept_dir"; } && echo >"$description.at" && describe_files "$description" "$2" &&
    { [ -e "$clean_stop_file" ] || [ -e "$installed_file" ] || ! has_keys_on_disk || keep_files "$2"; } ||
    log_message "cannot keep its files through the next full resync: $kept_dir is not writable, or already has two sets"
}

# mark_files_served: records that the node was promoted before it had synced, so that its files define the data.
mark_files_served() {
  [ -e "$kept_dir/loaded" ] || return 0
  choose_served_file
  touch -r "$kept_dir/loaded.at" "$served_file.at" && mv -f "$kept_dir/loaded" "$served_file"
}

# mark_files_replaced: records that the node has synced, so that its data no longer comes from the files that it loaded.
mark_files_replaced() { remove_files "$kept_dir/loaded"; }
