# Safety copies. A node always holds hard links to its current files, labeled with their replication ID. When Redis replaces
# the files, the links are released if the server still has that ID, and otherwise become a safety copy.
# See docs/decisions/safety-copies.md. src/data/copies/stored-copies.ts reads the copies, and the supervisor expires them.
#
# Below DATA_DIR/held:
#   current/aof/, current/rdb/  the links. The RDB file is held only while the AOF does not have the data.
#   current/KIND.label          "REPLICATION_ID OFFSET KEYS ROLE END". KEYS counts those without a TTL. END is "running" while
#                               the process continues that history, and otherwise "exited", "outdated" or "power-cut".
#   current/SCRIPT.VERSION      the heartbeat of a background script; see write_heartbeat
#   copies/TIME/                a safety copy, named after the Unix time in seconds
#   copies/TIME.label           its label, and a second line from estimate_loss. That line is "replaced-by restore" or
#                               "replaced-by rollback" in the copies that src/features/restore/displaced-data.ts creates.
#   copies/TIME.dropped         the label of a copy that limit_copies has deleted
#
# Reads: DATA_DIR, AOF_FILE, RDB_FILE, APPEND_ONLY, aof_options, clean_stop_file, info, and the results of file-evidence.sh
# Sets:  held_dir

held_dir=${DATA_DIR:-}/held/current
copies_dir=${DATA_DIR:-}/held/copies
max_copies=3

# read_label KIND: sets `label_id`, `label_offset`, `label_keys`, `label_role` and `label_end`. Without held files, or if the
# label is missing or damaged, the ID is "-", which no server continues.
read_label() {
  [ -d "$held_dir/$1" ] && read -r label_id label_offset label_keys label_role label_end 2>/dev/null <"$held_dir/$1.label" && [ -n "$label_end" ] &&
    is_number "$label_offset" && is_number "$label_keys" || label_id=- label_offset=0 label_keys=0 label_role=replica label_end=running
}

# write_label KIND: saves the results of read_label. Overwrites the file in place, which needs no subprocess and no free space.
write_label() {
  { printf '%-100s\n' "$label_id $label_offset $label_keys $label_role $label_end" 1<>"$held_dir/$1.label"; } 2>/dev/null
}

# is_replaced KIND: succeeds if the held files are no longer those of the server. Call read_manifest first.
is_replaced() {
  local first_file
  if [ "$1" = aof ]; then first_file=$DATA_DIR/$AOF_DIR/${aof_files%%"$nl"*}; else first_file=$DATA_DIR/$RDB_FILE; fi
  # shellcheck disable=SC3013 # dash and BusyBox support -ef
  [ -d "$held_dir/$1" ] && ! [ "$first_file" -ef "$held_dir/$1/${first_file##*/}" ]
}

# hold_files KIND: links the files that are not held yet. Does nothing if the node has no such files. Fails if a link cannot
# be made. Call read_manifest first, and only unless is_replaced.
hold_files() {
  local unlinked_files aof_name aof_path
  if [ "$1" = rdb ]; then
    [ -d "$held_dir/rdb" ] || [ ! -s "$DATA_DIR/$RDB_FILE" ] ||
      { mkdir -p "$held_dir/rdb" && ln "$DATA_DIR/$RDB_FILE" "$held_dir/rdb/" || { rmdir "$held_dir/rdb"; false; }; }
    return
  fi
  if [ -z "$aof_files" ] || { [ -d "$held_dir/aof" ] && [ "$aof_manifest" = "${held_manifest:-}" ]; }; then return 0; fi
  mkdir -p "$held_dir/aof" || return 1
  unlinked_files=$aof_files
  while [ -n "$unlinked_files" ]; do
    aof_name=${unlinked_files%%"$nl"*} unlinked_files=${unlinked_files#*"$nl"}
    aof_path=$DATA_DIR/$AOF_DIR/$aof_name
    # shellcheck disable=SC3013 # dash and BusyBox support -ef
    [ ! -e "$aof_path" ] || [ "$aof_path" -ef "$held_dir/aof/$aof_name" ] || ln -f "$aof_path" "$held_dir/aof/" || return 1
  done
  # The server may have changed its own manifest in the meantime.
  [ "$(cat "$held_dir/aof/$AOF_FILE.manifest" 2>/dev/null)" = "${aof_manifest%"$nl"}" ] ||
    write_file "$held_dir/aof/$AOF_FILE.manifest" "${aof_manifest%"$nl"}" || return 1
  held_manifest=$aof_manifest
}

# hold_unlisted_files: links the parts of the AOF that the manifest omits, as after a crash in a rewrite, or if the manifest is lost.
hold_unlisted_files() {
  local aof_path
  for aof_path in "$DATA_DIR/$AOF_DIR/$AOF_FILE".[0-9]*; do
    [ ! -s "$aof_path" ] || [ -e "$held_dir/aof/${aof_path##*/}" ] || { mkdir -p "$held_dir/aof" && ln "$aof_path" "$held_dir/aof/"; } || return 1
  done
}

# has_held_data KIND: succeeds unless the held files are known to contain no key.
has_held_data() {
  local held_file
  for held_file in "$held_dir/$1"/*; do
    case $held_file in *.manifest) continue ;; esac
    [ -s "$held_file" ] || continue
    read_rdb_position "$held_file"
    [ "$rdb_content" = empty ] && [ "$rdb_time" != - ] || return 0
  done
  return 1
}

# estimate_loss MASTER_INFO: prints "IS_AHEAD MISSING_KEYS AHEAD_BYTES", which compares the label with the master that has replaced the
# held files. IS_AHEAD is "yes", "no", or "unknown" without a master that has loaded its data. A running node that the master's
# backlog covers needs a full resync only if it is ahead (masterTryPartialResynchronization in the Redis source), so that also
# counts if the label is a few seconds old.
estimate_loss() {
  printf '%s\n' "$1" | awk -F '[:=,]' -v id="$label_id" -v offset="$label_offset" -v keys="$label_keys" -v end="$label_end" '
    { sub(/\r$/, ""); field[$1] = $2 "" }
    $1 ~ /^db[0-9]+$/ { master_keys += $3 - $5 }
    END {
      if (field["master_replid2"] == id "") {
        is_covered = end == "running" && offset + 1 >= field["repl_backlog_first_byte_offset"] + 0
        if (offset + 0 >= field["second_repl_offset"] + 0) bytes = offset + 1 - field["second_repl_offset"]
        is_ahead = is_covered || bytes > 0
        is_behind = !is_ahead
      }
      if (!is_behind && field["loading"] == "0" && field["master_replid"] != id "" && keys + 0 > master_keys) missing = keys - master_keys
      printf "%s %.0f %.0f\n", is_ahead ? "yes" : field["loading"] == "0" ? "no" : "unknown", missing, bytes
    }'
}

# keep_safety_copy KIND MASTER_INFO: turns the held files into a safety copy. MASTER_INFO is empty if no master is known. After
# a failure, the files stay held. Call read_label first.
keep_safety_copy() {
  local copy_time
  if is_fed_by_archive "$label_id"; then rm -rf "${held_dir:?}/$1"; return; fi # another node keeps that data through a reload
  # Even the empty AOF of a master shows `vedette lost-writes` that nothing was lost.
  [ "$1 $label_role" = 'aof master' ] || has_held_data "$1" || { rm -rf "${held_dir:?}/$1"; return; }
  copy_time=$(date +%s)
  while [ -e "$copies_dir/$copy_time.label" ] || [ -e "$copies_dir/$copy_time.dropped" ]; do copy_time=$((copy_time + 1)); done
  new_copy=$copies_dir/$copy_time
  mkdir -p "$copies_dir" &&
    stage_file "$new_copy.label" "$label_id $label_offset $label_keys $label_role $label_end" "$(estimate_loss "$2")" &&
    commit_files "$new_copy.label" && mv "$held_dir/$1" "$new_copy" ||
    { rm -f "$new_copy.label" "$new_copy.label.tmp.$$"; return 1; }
  sync "$new_copy"/* "$new_copy" "$copies_dir" "$held_dir" "$DATA_DIR/held" 2>/dev/null
  log_message "keeps its previous files as a safety copy in $new_copy"
  limit_copies
}

# has_room_for_resync: succeeds unless the disk is known to have less free space than twice the size of `new_copy`. A full
# resync writes an RDB file and a new AOF.
has_room_for_resync() {
  { du -sk "$new_copy" && df -Pk "$new_copy"; } 2>/dev/null | awk 'NR == 1 { size = $1 } NR == 3 && $4 < 2 * size { exit 1 }'
}

# rank_copy LABEL_FILE: prints how likely the copy is to have lost writes, from 0 to 3. Applications delete keys all the time, so
# a few more keys count least. A damaged label ranks highest, and
# a copy that no master was compared with may be the last one.
rank_copy() {
  awk 'NR == 1 { keys = $3; role = $4 } NR == 2 { is_ahead = $1; missing = $2 }
    END {
      if (is_ahead !~ /^(no|unknown)$/ || (missing >= 10 && missing * 100 >= keys)) print 3
      else if (role != "replica" || is_ahead == "unknown") print 2
      else if (missing > 0) print 1
      else print 0
    }' "$1" 2>/dev/null || echo 3
}

# limit_copies: deletes copies while there are more than `max_copies`, or the disk is too full. Takes the copy with the least
# sign of a loss, and among those the latest, so that a crash loop keeps the data from before the loop. `new_copy` goes instead of
# a copy of a higher rank, unless a master wrote it: only the supervisor can tell whether that one has lost writes. The copies
# of a restore or rollback do not count, because the operator was told how long they stay.
limit_copies() {
  local lowest_rank copy_label copy_rank
  has_room_for_resync || clear_archive_links # other nodes hold those writes too
  while true; do
    set --
    for copy_label in "$copies_dir"/*.label; do grep -qs '^replaced-by ' "$copy_label" || set -- "$@" "$copy_label"; done
    [ $# -gt 1 ] && { [ $# -gt "$max_copies" ] || ! has_room_for_resync; } || break
    lowest_rank=3
    for copy_label; do
      [ "$copy_label" != "$new_copy.label" ] || continue
      copy_rank=$(rank_copy "$copy_label")
      [ "$copy_rank" -gt "$lowest_rank" ] || lowest_rank=$copy_rank dropped_copy=${copy_label%.label}
    done
    if [ "$label_role" != master ] && [ "$(rank_copy "$new_copy.label")" -lt "$lowest_rank" ]; then dropped_copy=$new_copy; fi
    log_message "deletes the safety copy $dropped_copy early, to limit their disk space"
    rm -rf "$dropped_copy" && mv "$dropped_copy.label" "$dropped_copy.dropped" || break
  done
  return 0
}

# close_labels: records in the labels how the last process ended, so that the next one does not count as their continuation.
# The role in CONF can be newer than the last observation, but does not apply to files that a demoted master had stopped writing to.
# Call read_manifest first.
close_labels() {
  local held_kind
  for held_kind in aof rdb; do
    read_label "$held_kind"
    [ -d "$held_dir/$held_kind" ] && [ "$label_end" = running ] || continue
    label_end=outdated
    if lost_unsynced_writes; then
      label_end=power-cut
    elif { [ "$held_kind" = rdb ] || { loads_aof && is_aof_configured; }; } && has_current_files; then
      label_end=exited
    fi
    if [ -z "$(read_configured_master)" ]; then
      label_role=master
    elif [ "$label_end" != outdated ] && ! is_replaced "$held_kind"; then
      label_role=replica
    fi
    write_label "$held_kind"
  done
}

# hold_files_for_start: holds the files that the server is about to load or replace. Fails if it cannot. Call it
# before record_start changes CONF.
hold_files_for_start() {
  local held_kind newest_kind copied_file
  read_manifest
  held_manifest=''
  link_for_archive
  close_labels
  for held_kind in aof rdb; do
    read_label "$held_kind"
    if is_replaced "$held_kind"; then
      # The last process replaced them after its last observation. Only an RDB file shows that it continued their history.
      read_rdb_position
      if [ "$held_kind $rdb_repl_id" = "rdb $label_id" ] && [ "$label_id" != - ]; then rm -rf "${held_dir:?}/rdb"; else keep_safety_copy "$held_kind" ''; fi || return 1
      label_end=running && write_label "$held_kind" # close_labels must assess the new files too
    fi
  done
  [ "$APPEND_ONLY" != yes ] || { hold_files aof && hold_unlisted_files; } || return 1
  newest_kind=aof
  if ! loads_aof || has_only_ignored_rdb; then newest_kind=rdb && hold_files rdb || return 1; fi
  close_labels
  # The server was rebuilding its AOF. This file has its last writes, and reset_evidence deletes it.
  [ -s "$temp_aof_file" ] || return 0
  for copied_file in "$copies_dir"/*/"${temp_aof_file##*/}"; do
    # shellcheck disable=SC3013 # dash and BusyBox support -ef
    if [ "$copied_file" -ef "$temp_aof_file" ]; then return 0; fi # an earlier attempt to start
  done
  read_label "$newest_kind"
  mkdir -p "$held_dir/$newest_kind" && ln -f "$temp_aof_file" "$held_dir/$newest_kind/" &&
    keep_safety_copy "$newest_kind" '' && hold_files "$newest_kind"
}

# label_rdb_start: lets a server that starts from its RDB file continue the history of the held files. It takes over the
# replication ID of an RDB file, but not that of an AOF (loadDataFromDisk in the Redis source). Call choose_data_file first.
label_rdb_start() {
  local held_kind
  if ! loads_aof; then held_kind=rdb; elif [ -n "$aof_options" ]; then held_kind=aof; else return 0; fi
  read_label "$held_kind"
  [ "$held_kind" = rdb ] || [ "$label_end" = exited ] || return 0 # an outdated AOF may be from another history
  read_rdb_position
  is_number "$rdb_offset" || return 0
  if [ "$label_end" = exited ] && [ -e "$clean_stop_file" ] && [ ! -e "$installed_file" ]; then record_final_position 2>/dev/null; fi
  label_id=$rdb_repl_id label_offset=$rdb_offset label_end=running && write_label "$held_kind"
}

# record_final_position: creates the marker held/final/REPLICATION_ID.OFFSET for an RDB file that has the last write before a clean
# stop. After a partial resync there is no safety copy, so only this shows that a replaced master was not ahead.
record_final_position() {
  rm -rf "$DATA_DIR/held/final" && mkdir -p "$DATA_DIR/held/final" && true >"$DATA_DIR/held/final/$rdb_repl_id.$rdb_offset"
}

# set_aside_stale_rdb: turns a leftover RDB file into a safety copy, because loading it would bring back deleted keys and old
# values. A server that failed to start has not changed the data in its file. Fails if the file cannot be kept.
set_aside_stale_rdb() {
  [ -f "$DATA_DIR/$RDB_FILE" ] && [ ! -e "$starting_file" ] && has_lost_volatile_data || return 0
  read_manifest
  close_labels
  read_label rdb
  { ! is_replaced rdb || keep_safety_copy rdb ''; } && hold_files rdb && keep_safety_copy rdb '' && rm -f "$DATA_DIR/$RDB_FILE" || return 1
  log_message "starts empty, because persistence is disabled and it did not save when it stopped; its $RDB_FILE is older"
}

# check_held_files: links new parts of the AOF, and lists the replaced files in `replaced_kinds`. Call it before each query
# of the server: it needs no reply, and only a later reply describes the data that has replaced the files.
check_held_files() {
  read_manifest
  replaced_kinds=''
  if is_replaced aof; then replaced_kinds=aof; else hold_files aof 2>/dev/null; fi
  if is_replaced rdb; then replaced_kinds="$replaced_kinds rdb"; fi
}

# has_continued: succeeds if the running server continues the history in the label. A promotion or a partial resync keeps the
# previous ID as master_replid2, and a full resync clears it (readSyncBulkPayload in the Redis source).
has_continued() { [ "$label_end" = running ] && { [ "$label_id" = "$own_repl_id" ] || [ "$label_id" = "$previous_repl_id" ]; }; }

# is_writing_to KIND: succeeds if the held files are still those that the server persists its data in. No resync has then
# happened, although the ID may have changed, as it does when a master starts or gains its first replica.
is_writing_to() {
  if [ "$1" = aof ]; then [ "$observed_state" = current ]; else [ "$active_role" = master ]; fi && ! is_replaced "$1"
}

# has_started_from_held_files: succeeds if the server is a master that has never been a replica, and so has loaded the held files.
# It may rewrite them before its first observation; see rewrite_truncated_aof. It loads an RDB file instead of an outdated AOF.
has_started_from_held_files() {
  case $active_role:$label_end:$previous_repl_id in master:outdated:* | master:*:*[!0]*) return 1 ;; master:*) ;; *) return 1 ;; esac
}

# is_superseded KIND: succeeds if check_held_files found the files replaced. A current AOF also replaces the RDB file.
is_superseded() { case $replaced_kinds in *"$1"*) ;; *) [ "$1 $observed_state" = 'rdb current' ] ;; esac; }

# follow_server: sets the results of read_label to the server's position at the last observation.
follow_server() { label_id=$own_repl_id label_offset=$own_offset label_keys=$own_keys label_role=$active_role label_end=running; }

# query_own_master: prints the INFO of the master whose data this node has, which may be the node itself.
query_own_master() {
  [ "$active_role" = replica ] || { printf '%s\n' "$info"; return; }
  scan_listeners
  # shellcheck disable=SC2086 # a host and a port
  ! is_trusted_master "$own_master" || query_server $own_master INFO </dev/null
}

# update_without_master KIND: the part of update_held_files for a replica that is not in sync. Its ID proves nothing, because a
# full resync changes that only when it succeeds, so no files are released. New ones must still be held before the resync.
update_without_master() {
  case $info in *"${nl}loading:1"*) return 0 ;; esac
  [ -d "$held_dir/$1" ] || return 0
  [ "$own_keys" -le "$label_keys" ] || label_keys=$own_keys
  # A resync that fails to load empties the server, which keeps its ID. A promotion would rewrite the AOF from that empty state.
  if [ "$label_end $own_keys" = 'running 0' ] && [ "$label_keys" -gt 0 ]; then label_end=outdated; fi
  [ "$label_end $label_id" != "running $own_repl_id" ] || label_offset=$own_offset
  if is_superseded "$1"; then { keep_safety_copy "$1" '' && hold_files "$1"; } 2>/dev/null; fi
  write_label "$1"
}

# update_held_files KIND: applies the rule to the last observation. Call check_held_files and observe_files first.
update_held_files() {
  read_label "$1"
  [ -n "$active_role" ] || { update_without_master "$1"; return; }
  if [ ! -d "$held_dir/$1" ] || has_continued || is_writing_to "$1" || has_started_from_held_files; then follow_server; fi
  if [ -d "$held_dir/$1" ] && is_superseded "$1"; then
    if has_continued; then rm -rf "${held_dir:?}/$1"; else keep_safety_copy "$1" "$(query_own_master)"; fi 2>/dev/null || return 0
    # The new AOF may itself be from before the resync.
    if [ "$1" = rdb ] || [ "$observed_state" = current ]; then follow_server; fi
  fi
  case $1:$info in aof:* | *aof_enabled:0*) is_replaced "$1" || hold_files "$1" 2>/dev/null ;; esac
  [ ! -d "$held_dir/$1" ] || write_label "$1"
}
