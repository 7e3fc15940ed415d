# Evidence that a node's files are as new as its memory was. Redis does not record this: its AOF silently stays behind
# during a full resync and the rewrite that follows it, while the AOF is disabled, and while writes to it fail.
#
# watch_files observes the running server and keeps two records, which has_current_files evaluates at the next start:
#   aof_state_file  "current BASE" or "outdated BASE", where BASE is the sequence number of the AOF's base file. It is
#                   synced to disk, and moves with the data. "unsynced" follows if a later rewrite is no evidence.
#   last_seen_file  "BOOT_ID DATA_ID BASE AOF_BYTES SERVING_AT REPLICATION_ID ACTIVE_AT" of the last observation. The two
#                   times (Unix seconds) say when the server last had its data loaded, and when it was last a master or a
#                   replica in sync. The file is not synced. It stays outside the data directory, to detect files that were
#                   replaced with an older copy.
# No observation can show that an RDB file has the last writes. That takes a third record, from the process that stops the server:
#   saved_stop_file The server has exited after a SIGTERM, and was configured to save first (will_save_on_sigterm).
# See docs/decisions/safe-start.md.
#
# Reads: node_dir, clean_stop_file, saved_stop_file, boot_id, CONF, DATA_DIR, APPEND_ONLY, AOF_DIR, AOF_FILE, RDB_FILE,
#        aof_options
# Sets:  installed_file, and the results listed at each function
# shellcheck disable=SC2034,SC2154 # node-runner.sh uses only some of the functions

aof_state_file=${DATA_DIR:-}/vedette-aof-state
last_seen_file=$node_dir/last-seen
# A restore writes this file next to the data that it installs (src/features/restore/data-files.ts).
installed_file=${DATA_DIR:-}/vedette-installed
# Redis appends to this file instead of the AOF until the first rewrite after a full resync or after
# `CONFIG SET appendonly yes` has completed (openNewIncrAofForAppend in the Redis source).
temp_aof_file=${DATA_DIR:-}/${AOF_DIR:-}/temp-${AOF_FILE:-}.incr

# is_number TEXT: succeeds if TEXT consists of digits.
is_number() { case $1 in '' | *[!0-9]*) return 1 ;; esac; }

# is_aof_configured: succeeds if CONF enables the AOF.
is_aof_configured() { grep -qi '^appendonly "\{0,1\}yes' "$CONF"; }

# will_save_on_sigterm: succeeds if the next start loads the RDB file, and the running server confirms that it exits on
# SIGTERM only after it has saved that file. With `force`, it would exit even if the save failed.
will_save_on_sigterm() {
  ! is_aof_configured || return 1
  case $(send_to_self 'CONFIG GET save' 'CONFIG GET shutdown-on-sigterm') in
    *nosave* | *force*) return 1 ;;
    "save$nl"[0-9]*"${nl}shutdown-on-sigterm$nl"* | *"shutdown-on-sigterm$nl"*save*) ;;
    *) return 1 ;;
  esac
}

# read_manifest: sets `aof_base` to the sequence number of the AOF's base file, which every completed rewrite increases
# (0 without one), and `aof_incr` to the path of the incremental file that Redis appends to (empty without one). Sets
# `aof_parts` to the files that Redis loads, such as "2.base 3.incr". `aof_files` has their names, and `aof_manifest` their
# lines in the manifest, each followed by a newline.
read_manifest() {
  local manifest_line sequence aof_name
  aof_base=0 aof_incr='' aof_parts='' aof_files='' aof_manifest=''
  [ -r "$DATA_DIR/$AOF_DIR/$AOF_FILE.manifest" ] || return 0
  while read -r manifest_line; do
    sequence=${manifest_line##* seq }
    sequence=${sequence%% *}
    is_number "$sequence" || continue
    case $manifest_line in
      *' type b'*) aof_base=$sequence aof_parts="$aof_parts $sequence.base" ;;
      *' type i'*) aof_incr=$DATA_DIR/$AOF_DIR/$AOF_FILE.$sequence.incr.aof aof_parts="$aof_parts $sequence.incr" ;;
      *) continue ;;
    esac
    aof_name=${manifest_line#file } && aof_name=${aof_name%% seq *} && aof_name=${aof_name#\"}
    aof_files=$aof_files${aof_name%\"}$nl aof_manifest=$aof_manifest$manifest_line$nl
  done <"$DATA_DIR/$AOF_DIR/$AOF_FILE.manifest"
}

# is_orphaned_aof FILE: succeeds if the manifest lists other files but not this one, which Redis therefore does not load. A crash
# during a rewrite can leave such a file. Call read_manifest first.
is_orphaned_aof() {
  local aof_part
  for aof_part in $aof_parts; do case $1 in *."$aof_part".???) return 1 ;; esac; done
  [ -n "$aof_parts" ]
}

# read_rdb_position [FILE]: sets `rdb_time` (Unix seconds), `rdb_repl_id` and `rdb_offset` from the auxiliary fields at the
# start of an RDB file (rdbSaveInfoAuxFields in the Redis source). A missing field is "-". Sets `rdb_content` to "empty" if
# the file ends after those fields. FILE defaults to the node's RDB file.
# shellcheck disable=SC2120 # node-runner.sh passes no file
read_rdb_position() {
  read -r rdb_time rdb_repl_id rdb_offset rdb_content <<FIELDS
$(head -c 512 "${1:-$DATA_DIR/$RDB_FILE}" 2>/dev/null | od -An -v -tu1 | awk '
  function read_string(size, text, i) {
    size = byte[at++]
    if (size >= 192 && size <= 194) { # a little-endian integer of 1, 2 or 4 bytes
      size = size == 194 ? 4 : size - 191
      for (i = size - 1; i >= 0; i--) text = text * 256 + byte[at + i]
      text = sprintf("%.0f", text)
    } else if (size < 64) for (i = 0; i < size; i++) text = text sprintf("%c", byte[at + i] + 0)
    else size = count # a long or compressed string, which these fields never are
    at += size
    return text
  }
  function field(name) { return aux[name] ~ /^[0-9a-f]+$/ ? aux[name] : "-" }
  { for (i = 1; i <= NF; i++) byte[count++] = $i + 0 }
  END {
    for (at = 9; byte[at++] == 250; ) { key = read_string(); aux[key] = read_string() }
    print field("ctime"), field("repl-id"), field("repl-offset"), byte[at - 1] == 255 ? "empty" : "-"
  }')
FIELDS
}

# read_last_seen: sets `seen_boot_id`, `seen_base`, `seen_bytes`, `seen_serving_at`, `seen_repl_id` and `seen_active_at` from
# the last observation. Fails if that record is missing or damaged, or describes another data set.
read_last_seen() {
  local seen_data_id data_id
  read -r seen_boot_id seen_data_id seen_base seen_bytes seen_serving_at seen_repl_id seen_active_at 2>/dev/null <"$last_seen_file" &&
    read -r data_id 2>/dev/null <"$DATA_DIR/vedette-data-id" && [ "$seen_data_id" = "$data_id" ] &&
    is_number "$seen_base" && is_number "$seen_bytes" && is_number "$seen_serving_at" && is_number "$seen_active_at" && return 0
  seen_boot_id='' seen_repl_id='' seen_active_at=0
  return 1
}

# is_aof_complete: succeeds if the server was appending to its AOF at the last observation, or has completed a rewrite
# since. A rewrite with the AOF disabled leaves no incremental file. Sets the results of read_manifest.
is_aof_complete() {
  local recorded_base
  read_manifest
  [ ! -e "$temp_aof_file" ] && read -r recorded_state recorded_base recorded_flag 2>/dev/null <"$aof_state_file" &&
    is_number "$recorded_base" || return 1
  if [ "$aof_base" -eq "$recorded_base" ]; then
    [ "$recorded_state" = current ]
  else
    [ "$aof_base" -gt "$recorded_base" ] && [ -n "$aof_incr" ]
  fi
}

# measure_aof: sets `aof_bytes` to the total size of the AOF files that Redis loads. Call read_manifest first.
measure_aof() {
  local aof_part
  aof_bytes=0
  set --
  for aof_part in $aof_parts; do set -- "$@" "$DATA_DIR/$AOF_DIR/$AOF_FILE.$aof_part".???; done
  [ $# -gt 0 ] || return 0
  # shellcheck disable=SC2012 # stat differs between platforms, and BusyBox's wc reads the whole file
  aof_bytes=$(LS_BLOCK_SIZE=1 ls -lnL "$@" 2>/dev/null | awk '{ bytes += $5 } END { printf "%.0f", bytes }')
}

# has_aof_shrunk: succeeds if the AOF is older or shorter than at the last observation. A power cut may remove its last
# bytes, which lost_unsynced_writes covers. Call read_manifest first.
has_aof_shrunk() {
  read_last_seen && [ "$aof_base" -le "$seen_base" ] || return 1
  [ "$aof_base" -eq "$seen_base" ] || return 0
  [ "$seen_boot_id" = "$boot_id" ] || [ -e "$clean_stop_file" ] || return 1
  measure_aof
  [ "$aof_bytes" -lt "$seen_bytes" ]
}

# has_unfinished_save: succeeds if a save began after the RDB file was written, and has left its temporary file (rdbSave in the
# Redis source).
has_unfinished_save() {
  local temp_rdb
  for temp_rdb in "$DATA_DIR"/temp-*.rdb; do
    # shellcheck disable=SC3013 # dash and BusyBox support -nt
    if [ -e "$temp_rdb" ] && ! [ "$DATA_DIR/$RDB_FILE" -nt "$temp_rdb" ]; then return 0; fi
  done
  return 1
}

# has_current_files: succeeds if there is evidence that the node's files lack at most the writes that Redis had not yet
# written or synced (see may_lack_last_writes). Otherwise sets `loss_reason`. A node with `appendonly no` in CONF
# loads its RDB file, whatever the state of its AOF.
has_current_files() {
  [ ! -e "$installed_file" ] || return 0
  if [ "$APPEND_ONLY" = yes ] && is_aof_configured; then
    loss_reason='its AOF was being rebuilt, disabled or failing when it stopped'
    [ -e "$aof_state_file" ] || loss_reason='there is no record that its AOF was current when it stopped'
    is_aof_complete && [ -z "$recorded_flag" ] || return 1
    loss_reason='its AOF is older or shorter than when it stopped'
    ! has_aof_shrunk
  else
    loss_reason='it did not shut down cleanly and appendonly is disabled'
    [ -e "$clean_stop_file" ] || return 1
    loss_reason='its RDB file may be older than its last writes'
    [ -e "$saved_stop_file" ] || return 1
    # The server may have been killed before or during that save.
    ! has_unfinished_save || return 1
    read_rdb_position
    read_last_seen && is_number "$rdb_time" && [ "$rdb_time" -ge "$seen_serving_at" ]
  fi
}

# record_aof_state STATE "BASE [unsynced]": saves the state of the AOF durably, unless it is unchanged. If that fails, as on a full
# disk, it deletes the record, because no evidence is safer than wrong evidence.
record_aof_state() {
  recorded_line=''
  if read -r recorded_line 2>/dev/null <"$aof_state_file" && [ "$recorded_line" = "$1 $2" ]; then return 0; fi
  { stage_file "$aof_state_file" "$1 $2" && commit_files "$aof_state_file"; } 2>/dev/null || rm -f "$aof_state_file" "$aof_state_file.tmp.$$"
}

# record_observation AOF_BYTES: writes `last_seen_file`. Overwrites it in place, which needs no subprocess.
record_observation() {
  local data_id
  read -r data_id 2>/dev/null <"$DATA_DIR/vedette-data-id" || return 0
  { printf '%s\n' "$boot_id $data_id $aof_base $1 $serving_at $own_repl_id $active_at" >"$last_seen_file"; } 2>/dev/null
}

# reset_evidence ROLE: replaces the evidence of the previous run before the server starts. A master's files define the
# data from now on. A replica's AOF is outdated until it is rewritten after the sync; the empty base file that Redis
# creates at its first start does not count as a rewrite. A rewrite before the sync would not repair files that are
# already outdated, so only an observation of the server in sync makes those current. The caller must sync DATA_DIR.
reset_evidence() {
  read_manifest
  if [ -n "$aof_options" ]; then
    record_aof_state outdated "$aof_base"
  elif [ "$1" != replica ] && [ "$APPEND_ONLY" = yes ]; then
    record_aof_state current "$aof_base"
  elif [ "$APPEND_ONLY" = yes ] && has_data && ! has_current_files; then
    record_aof_state outdated "$aof_base unsynced"
  else
    record_aof_state outdated $((aof_base > 0 ? aof_base : 1))
  fi
  remove_files "$temp_aof_file" "$installed_file"
  read_last_seen
  serving_at=0 own_repl_id=- active_at=$seen_active_at
  [ "$APPEND_ONLY" = yes ] || { read_rdb_position && is_number "$rdb_time" && serving_at=$rdb_time; }
  record_observation 0
}

# parse_info: sets `aof_size`, `server_time` (Unix seconds), `own_repl_id`, `previous_repl_id`, `own_offset`, `own_master`
# ("HOST PORT") and `own_keys` (those without a TTL) from `info`. Sets `active_role` to "master", to "replica" for a
# replica in sync, or to an empty string.
parse_info() {
  local field key_count volatile_count
  aof_size=0 server_time=0 own_repl_id=- previous_repl_id='' own_offset=0 own_master='' own_keys=0 active_role=''
  case $info in
    *"${nl}loading:1"* | *master_sync_in_progress:1*) ;;
    *role:master*) active_role=master ;;
    *master_link_status:up*) active_role=replica ;;
  esac
  for field in $info; do
    field=${field%?} # the carriage return
    case $field in
      aof_current_size:*) aof_size=${field#*:} ;;
      server_time_usec:*) field=${field#*:} && server_time=${field%??????} ;;
      master_replid:*) own_repl_id=${field#*:} ;;
      master_replid2:*) previous_repl_id=${field#*:} ;;
      master_repl_offset:*) own_offset=${field#*:} ;;
      master_host:* | master_port:*) own_master="$own_master${own_master:+ }${field#*:}" ;;
      db[0-9]*:keys=*,expires=*)
        key_count=${field#*keys=} volatile_count=${field#*,expires=}
        key_count=${key_count%%,*} volatile_count=${volatile_count%%,*}
        if is_number "$key_count" && is_number "$volatile_count"; then own_keys=$((own_keys + key_count - volatile_count)); fi
        ;;
    esac
  done
}

# is_appending_to_truncated_aof: succeeds if the server may be appending to a file from which it removed an incomplete last
# command while loading, or if it does not reply. If that command was part of a transaction, its MULTI stays in the file, and the
# next load discards all later writes as an unfinished transaction (loadSingleAppendOnlyFile in the Redis source).
# `aof_current_size` still includes the removed bytes, which reveals the truncation. `aof_rewrites` increases once a rewrite has
# opened a new file (rewriteAppendOnlyFileBackground), so later writes are safe even if that rewrite never completes.
# Sets `size_info` to the server's reply to INFO.
is_appending_to_truncated_aof() {
  local reported_bytes last_bytes
  reported_bytes=''
  # Measure the files first, so that a write in between cannot hide the difference. It can fake one, and even a fenced master
  # writes when keys expire. A needless rewrite could leave a gap in the archive, so measure again while the size changes.
  for _ in 1 2 3 4 5 6 7 8; do
    read_manifest
    measure_aof
    size_info=$(query_self INFO server persistence </dev/null)
    case $size_info in *aof_rewrites:[1-9]*) return 1 ;; *aof_enabled:*) ;; *) return 0 ;; esac
    last_bytes=$reported_bytes
    reported_bytes=$(printf '%s\n' "$size_info" | sed -n 's/^aof_current_size:\([0-9]*\).*/\1/p')
    [ "$aof_bytes" -lt "${reported_bytes:-0}" ] || return 1
    [ "$reported_bytes" != "$last_bytes" ] || break
  done
  return 0
}

# rewrite_truncated_aof: requests an AOF rewrite if the server is appending to a truncated file. Fails until new writes are
# safe, and does nothing afterward. Call it once the server has loaded its data.
rewrite_truncated_aof() {
  local rewrite_reply
  [ -z "${is_aof_safe:-}" ] || return 0
  if is_appending_to_truncated_aof; then
    case $size_info in *aof_enabled:*) ;; *) return 1 ;; esac
    rewrite_reply=$(query_self BGREWRITEAOF </dev/null)
    [ "$rewrite_reply" = "${last_rewrite_reply-none}" ] ||
      log_message "its AOF may have ended with an incomplete command, and needs a rewrite; BGREWRITEAOF: ${rewrite_reply:-no reply}"
    last_rewrite_reply=$rewrite_reply
    ! is_appending_to_truncated_aof || return 1
  fi
  is_aof_safe=yes
}

# correct_aof_size: subtracts from `aof_size` the bytes that the server removed while loading. It counts them until a rewrite
# completes, so has_aof_shrunk would distrust intact files. Only the first call measures the files.
correct_aof_size() {
  if [ -z "${measured_base:-}" ]; then
    measure_aof
    measured_base=$aof_base removed_bytes=$((aof_size > aof_bytes ? aof_size - aof_bytes : 0))
  fi
  [ "$aof_base" -ne "$measured_base" ] || aof_size=$((aof_size > removed_bytes ? aof_size - removed_bytes : 0))
}

# observe_files ROLE: updates both records from `info`, the server's reply to INFO. An ordinary rewrite leaves the AOF
# complete, so it changes no evidence. Neither does a broken link, so that a promoted replica keeps its evidence.
observe_files() {
  local observed_bytes observed_base
  read_manifest
  parse_info
  observed_state='' observed_bytes=0
  case $info in
    *aof_enabled:0* | *aof_rewrite_scheduled:1* | *aof_last_write_status:err* | *master_sync_in_progress:1*) observed_state=outdated ;;
    *aof_rewrite_in_progress:1*) [ ! -e "$temp_aof_file" ] || observed_state=outdated ;;
    *"${nl}loading:1"*) ;;
    *role:master* | *master_link_status:up*) observed_state=current && correct_aof_size && observed_bytes=$aof_size ;;
  esac
  # A replica that was promoted by hand before its first sync has no fence that keeps writes out of a truncated AOF.
  case $1:$observed_state:$info in
    replica:current:*role:master*) rewrite_truncated_aof || [ -z "${last_rewrite_reply+set}" ] || observed_state=outdated ;;
  esac
  if [ -n "$observed_state" ]; then
    [ "$observed_state" = outdated ] && read -r _ _ recorded_flag 2>/dev/null <"$aof_state_file" || recorded_flag=''
    observed_base=$aof_base${recorded_flag:+ $recorded_flag}
    record_aof_state "$observed_state" "$observed_base"
    [ "$recorded_line" = "$observed_state $observed_base" ] || sync_directories || remove_files "$aof_state_file"
  fi
  case $info in *"${nl}loading:1"*) ;; *) serving_at=$server_time ;; esac
  case $info in *role:master* | *master_link_status:up*) active_at=$server_time ;; esac
  record_observation "$observed_bytes"
}

# run_observer ROLE: runs watch_files until the server exits, and restarts it if it dies. Runs in the background.
run_observer() {
  trap '' HUP
  [ -d "$held_dir" ] || mkdir -p "$held_dir" 2>/dev/null
  write_heartbeat observer
  while (watch_files "$1"); is_server_alive; do sleep 0.2; done
}

# watch_files ROLE: observes the server's files until it exits: every 3 s on a replica in sync, and otherwise every second. A
# server that does not reply keeps its evidence. ROLE is that of exec_redis.
watch_files() {
  local interval sections queried_parts
  info='' interval=1 sections='server persistence replication stats keyspace'
  while sleep_and_link "$interval" && is_server_alive; do
    check_held_files
    trust_own_rewrite
    # A scan is expensive, and a server that has replied keeps its port.
    [ -n "$info" ] || { enable_listener_check; scan_listeners; }
    interval=1 queried_parts=$aof_parts
    # shellcheck disable=SC2086 # one argument for each section
    query_kept_info "$sections" || { is_server_alive || return; info=$(await_self INFO $sections </dev/null); }
    case $info in *aof_enabled:*) is_server_alive || return ;; *) info='' && continue ;; esac
    [ -n "$has_kept_connection" ] || keep_connection
    withdraw_if_diverged
    observe_files "$1"
    update_position "$queried_parts"
    update_held_files aof
    update_held_files rdb
    update_archive_links
    write_heartbeat observer
    case $info in *master_link_status:up*) [ "$observed_state" != current ] || is_replaced aof || interval=3 ;; esac
  done
}
