# Protects files that may have the last copy of a write: removes null bytes from the end of the AOF, and keeps the files through
# the next full resync. Also records where the node's data came from. The supervisor deletes kept files only if these
# records lead from the current master back to them (src/features/lifecycle/kept-files/), so a lost record deletes nothing.
#
# Reads: clean_stop_file, boot_id, is_aof_preserved, DATA_DIR, APPEND_ONLY, AOF_DIR, AOF_FILE, RDB_FILE, REDIS_NODES, and the
#        results of file-evidence.sh
# Sets:  kept_dir, last_stop, has_history_gap

# Contains:
#   N/          a set of kept files, with their `description`
#   set.N       announces that set to the supervisor, which can list only files. It outlasts the set, to reserve the number.
#   start.N     the description of the files that the node loaded at one of its last nine starts
#   start.N.at  has the time of that start as its modification time, at the resolution of the times that it is compared with
#   history     one line for each start, and for each replication ID that the node has had since; see record_history.
#               The line "0 gap" stands for IDs that the node may not have recorded.
kept_dir=${DATA_DIR:-}/held/unclean-stop
history_file=$kept_dir/history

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

# read_history: sets `start_number` to the number of the node's last start (0 without one), and `history_id` to the last
# replication ID that it had as a master or as a replica in sync ("-" if that is unknown). Sets `recorded_role` to "master"
# or "replica MASTER", the role in which it had that ID, or to an empty string.
read_history() {
  start_number=0 history_id=- recorded_role=''
  [ -r "$history_file" ] || return 0
  while read -r line_number line_kind line_id line_rest; do
    case $line_number in [1-9]) start_number=$line_number ;; esac
    [ "${#line_id}" -ne 40 ] || history_id=$line_id
    case $line_kind in
      master) recorded_role=master ;;
      replica) recorded_role="replica $line_rest" ;;
      gap) recorded_role='' history_id=- ;;
    esac
  done <"$history_file"
}

# erase_history: empties the history after a failed write, because a gap could hide a start from older files. This also
# works on a full disk.
erase_history() { true 2>/dev/null >"$history_file"; }

# find_node_name "HOST PORT": sets `node_name` to the node at that address, or to the address if it has none. Unlike the
# address, the name outlasts a change of ports.
find_node_name() {
  node_name=$REDIS_NODES$nl
  case $node_name in
    *" $1$nl"*) node_name=${node_name%%" $1$nl"*} && node_name=${node_name##*"$nl"} ;;
    *) node_name=$1 ;;
  esac
}

# record_history: appends the replication ID in `info`, the server's reply to INFO, to the history if it has changed:
#   START_NUMBER replica ID MASTER
#   START_NUMBER master ID PREVIOUS_ID FIRST_OFFSET
# PREVIOUS_ID and FIRST_OFFSET are master_replid2 and second_repl_offset.
record_history() {
  case $info in
    *"${nl}loading:1"* | *master_sync_in_progress:1*) return 0 ;;
    *role:master*) history_role=master ;;
    *master_link_status:up*) history_role=replica ;;
    *) return 0 ;;
  esac
  history_id='' previous_id='' first_offset='' followed_master=''
  for field in $info; do
    field=${field%?} # the carriage return
    case $field in
      master_host:* | master_port:*) followed_master="$followed_master ${field#*:}" ;;
      master_replid:*) history_id=${field#*:} ;;
      master_replid2:*) previous_id=${field#*:} ;;
      second_repl_offset:*) first_offset=${field#*:} ;;
    esac
  done
  find_node_name "${followed_master# }"
  history_line="$start_number $history_role $history_id${node_name:+ $node_name}"
  [ -n "$history_id" ] && [ "$history_line" != "${last_history_line:-}" ] || return 0
  last_history_line=$history_line
  [ "$history_role" = replica ] || history_line="$history_line $previous_id $first_offset"
  printf '%s\n' "$history_line" 2>/dev/null >>"$history_file" || { last_history_line='' && erase_history; return; }
  ({ sync "$history_file" 2>/dev/null || erase_history; } &) # a busy disk must not delay the end of the fence
}

# record_final_history: runs record_history from a shutdown hook, because watch_files may not observe the server again.
record_final_history() {
  read_history
  case $info in *"master_replid:$history_id"*) ;; *) record_history ;; esac
}

# find_newest_files loaded|all: sets `newest_file` to the last file that the node wrote among those that it loads. `all` includes
# the AOF files of an unfinished rewrite. Sets `last_incr` to the last incremental AOF file with content, or to an empty string.
find_newest_files() {
  newest_file=$DATA_DIR/$RDB_FILE last_incr=''
  if loads_aof; then
    newest_file=''
    read_manifest
    # shellcheck disable=SC3013 # dash and BusyBox support -nt
    for file in "$DATA_DIR/$AOF_DIR/$AOF_FILE".*.base.* "$DATA_DIR/$AOF_DIR/$AOF_FILE".*.incr.aof; do
      [ -s "$file" ] && { [ "$1" = all ] || ! is_orphaned_aof "$file"; } || continue
      if [ -z "$newest_file" ] || ! [ "$newest_file" -nt "$file" ]; then newest_file=$file; fi
      case $file in *.incr.aof) if [ -z "$last_incr" ] || ! [ "$last_incr" -nt "$file" ]; then last_incr=$file; fi ;; esac
    done
  fi
  if [ "$1" = all ] && [ -s "$temp_aof_file" ]; then newest_file=$temp_aof_file; fi
}

# read_last_stop: sets `last_stop` to how the node's last run ended: "crash", "power-cut", "clean-master" or "clean-replica".
# Sets `has_history_gap` if the node was promoted or given another master after its last record, so that its files may belong
# to an unrecorded history. Sentinel rewrites CONF in the same transaction (sentinelSendSlaveOf in the Redis source).
# Call it before record_start changes the role in CONF.
read_last_stop() {
  last_master=$(read_configured_master)
  find_node_name "$last_master"
  read_history
  case $recorded_role:$last_master in
    :* | master: | "replica $node_name:"?*) has_history_gap='' ;;
    *) has_history_gap=yes ;;
  esac
  last_stop=crash
  if [ -e "$clean_stop_file" ]; then
    if [ -z "$last_master" ]; then last_stop=clean-master; else last_stop=clean-replica; fi
  elif [ -e "$last_seen_file" ]; then
    read -r last_boot_id _ <"$last_seen_file" # a power cut may have left the file empty
    [ "$last_boot_id" = "$boot_id" ] || last_stop=power-cut
  fi
}

# describe_files FILE [ENDS_AT_RDB]: writes the description of the node's files that the supervisor compares. The first line is
# "EVIDENCE LAST_STOP ACTIVE_AT HISTORY_ID PRESERVED RDB_REPLICATION_ID RDB_OFFSET INCR_BYTES NAME", with "-" for a value that does
# not apply. NAME is the last incremental file, or the RDB file. The last 64 KiB of the AOF follow. The modification time is
# that of `newest_file`. Unless ENDS_AT_RDB is empty, the position in the RDB file also describes an AOF.
# Call read_history and find_newest_files first.
describe_files() {
  evidence=outdated
  if has_current_files; then evidence=current; fi
  rdb_repl_id=- rdb_offset=- incr_bytes=- preserved=no described_name=$RDB_FILE
  if loads_aof; then described_name=${last_incr##*/} preserved=${is_aof_preserved:-no}; fi
  [ -z "$last_incr" ] || incr_bytes=$(($(wc -c <"$last_incr")))
  if [ "$newest_file" = "$DATA_DIR/$RDB_FILE" ] || [ -n "${2:-}" ]; then read_rdb_position; fi
  [ -z "$has_history_gap" ] || history_id=-
  read_last_seen
  {
    printf '%s\n' "$evidence $last_stop $seen_active_at $history_id $preserved $rdb_repl_id $rdb_offset $incr_bytes ${described_name:--}" &&
      { [ -z "$last_incr" ] || tail -c 65536 "$last_incr"; }
  } >"$1.tmp.$$" &&
    if [ -s "$newest_file" ]; then touch -r "$newest_file" "$1.tmp.$$"; else touch -t 197001020000 "$1.tmp.$$"; fi &&
    mv -f "$1.tmp.$$" "$1" || { rm -f "$1.tmp.$$"; return 1; }
}

# record_loaded_files: adds this start to the history, and describes the files that the server is about to load. A failure
# does not prevent the start; the other nodes then keep their files. Sets `start_number` for record_history.
record_loaded_files() {
  read_history
  find_newest_files loaded
  start_number=$((start_number % 9 + 1))
  start_description=$kept_dir/start.$start_number
  { [ -d "$kept_dir" ] || mkdir -p "$kept_dir"; } && remove_files "$start_description" && [ ! -e "$start_description" ] &&
    { tail -n 200 "$history_file" 2>/dev/null; [ -z "$has_history_gap" ] || echo "0 gap"; echo "$start_number start"; } |
    replace_file "$history_file" &&
    echo >"$start_description.at" && describe_files "$start_description" && return
  remove_files "$history_file.tmp.$$"
  erase_history
  log_message "cannot record this start in $kept_dir: is the disk full, or is the directory not writable?"
}

# has_keys_on_disk: succeeds unless the node's files are known to contain no key. Call find_newest_files first.
has_keys_on_disk() {
  if [ -n "$last_incr" ] || [ -s "$temp_aof_file" ]; then return 0; fi
  [ -s "$newest_file" ] && read_rdb_position "$newest_file" && [ "$rdb_content" != empty ]
}

# is_already_kept: succeeds if a set has the node's files, and the node has not written to them since. Call
# find_newest_files first.
is_already_kept() {
  for kept_set in "$kept_dir"/[1-9]*; do
    # shellcheck disable=SC3013 # dash and BusyBox support -ef and -nt
    if [ "$newest_file" -ef "$kept_set/${newest_file##*/}" ] && ! [ "$newest_file" -nt "$kept_set/description" ]; then return 0; fi
  done
  return 1
}

# choose_set_number: sets `set_number` to a number that no set has had, so that a delayed deletion cannot remove a later set.
choose_set_number() {
  set_number=1
  for marker in "$kept_dir"/set.[1-9]* "$kept_dir"/[1-9]*; do
    marker=${marker##*[/.]}
    if is_number "$marker" && [ "$marker" -ge "$set_number" ]; then set_number=$((marker + 1)); fi
  done
}

# keep_files: hard-links the node's files into a new set. An existing set is never changed, because it may be the last copy
# of some writes. Fails if the set cannot be written. Runs in a subshell.
keep_files() (
  [ ! -e "$installed_file" ] || exit 0
  # A full resync also replaces an RDB file that the server does not load.
  # shellcheck disable=SC2030,SC2034 # for loads_aof, in this subshell only
  if has_only_ignored_rdb; then prefers_rdb=yes; fi
  read_history
  find_newest_files all
  has_keys_on_disk && ! is_already_kept || exit 0
  choose_set_number
  ends_at_rdb=''
  if [ "$last_stop" = clean-replica ] && has_current_rdb; then ends_at_rdb=yes; fi
  new_set=$kept_dir/incomplete
  rm -rf "$new_set" && mkdir -p "$new_set" &&
    { [ "$APPEND_ONLY" != yes ] || link_aof_files "$new_set" ''; } && { loads_aof || ln "$DATA_DIR/$RDB_FILE" "$new_set/"; } &&
    describe_files "$new_set/description" "$ends_at_rdb" && true >"$kept_dir/set.$set_number" && sync "$new_set/description" "$new_set" &&
    mv "$new_set" "$kept_dir/$set_number" && sync "$kept_dir" "$DATA_DIR/held" || { rm -rf "$new_set"; exit 1; }
  for marker in "$kept_dir"/set.*; do [ -e "$kept_dir/${marker##*.}" ] || rm -f "$marker"; done
)

# has_same_history "HOST PORT": succeeds if that server is the master that this node last replicated from, and has kept
# running since. It then has every write in this node's files. Sets `master_info` to its reply to INFO.
has_same_history() {
  read_history
  # shellcheck disable=SC2086 # a host and a port
  master_info=$(query_server $1 INFO </dev/null)
  case $master_info in *role:master*"master_replid:$history_id"*) ;; *) return 1 ;; esac
}

# has_only_writes_of "HOST PORT": succeeds if all writes in the node's files are known to come from that running master.
has_only_writes_of() { has_same_history "$1" && [ -z "$has_history_gap" ]; }

# has_master_passed_rdb: succeeds if the master in `master_info` has all writes of the RDB file. Redis allows a partial resync by
# the same rule (masterTryPartialResynchronization).
has_master_passed_rdb() {
  read_rdb_position
  first_offset=${master_info##*second_repl_offset:}
  case $master_info in
    *role:master*"master_replid:$rdb_repl_id"*) ;;
    *role:master*"master_replid2:$rdb_repl_id"*) [ "$rdb_offset" -lt "${first_offset%%[!0-9]*}" ] 2>/dev/null ;;
    *) return 1 ;;
  esac
}

# prepare_for_resync "HOST PORT": succeeds if a full resync from that master cannot destroy the last copy of a write.
# From the third set on, it asks the master first, so that a crash loop without a supervisor does not fill the disk.
prepare_for_resync() {
  case $last_stop in
    clean-master)
      # It may have been isolated when it stopped. Only a preserved AOF already has its unreplicated writes.
      if loads_aof && [ "${is_aof_preserved:-}" = yes ]; then return 0; fi
      ;;
    clean-replica)
      # Its master may have crashed before writing everything to disk, or a replica with fewer writes may have replaced it.
      if has_only_writes_of "$1"; then return 0; fi
      if has_current_rdb && has_master_passed_rdb; then return 0; fi
      ;;
  esac
  set -- "$1" "$kept_dir"/[1-9]*
  if [ $# -gt 2 ] && has_only_writes_of "$1"; then return 0; fi
  keep_files || has_only_writes_of "$1"
}
