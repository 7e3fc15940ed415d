# Keeps Valkey from executing commands that another server has appended to the RDB data of a full resync.
#
# Valkey 9.1 keeps the file that it has received as the base file of its AOF (restartAOFWithSyncRdb in the Valkey source). At
# the next start, it executes whatever follows the RDB data, without any access control (loadSingleAppendOnlyFile).
# Redis writes its own base file. See docs/decisions/received-base-file.md.
#
# Reads: REDIS_SERVER, DATA_DIR, AOF_DIR, aof_options, and the results of file-evidence.sh
# Sets:  is_valkey

# A hard link to the file that is known to end with its RDB data. Unlike a name or an inode number, no later file can match it.
trusted_base_link=${DATA_DIR:-}/held/trusted-base
is_valkey=''

# find_aof_base: sets `aof_base_file` to the path of the AOF's base file. Fails unless there is one in RDB format. Call
# read_manifest first.
find_aof_base() {
  aof_base_file=$DATA_DIR/$AOF_DIR/${aof_files%%"$nl"*}
  case $aof_base_file in *.base.rdb) [ -s "$aof_base_file" ] ;; *) return 1 ;; esac
}

# is_trusted_base FILE: succeeds if FILE needs no check.
# shellcheck disable=SC3013 # dash and BusyBox support -ef
is_trusted_base() { [ "$1" -ef "$trusted_base_link" ]; }

# trust_base FILE: records that FILE needs no check. A failure only causes one more check.
trust_base() { is_trusted_base "$1" || { mkdir -p "${trusted_base_link%/*}" && ln -f "$1" "$trusted_base_link"; } 2>/dev/null || true; }

# trust_own_rewrite: records the file of a running AOF rewrite, which becomes the next base file (rewriteAppendOnlyFile in the
# Valkey source). A rewrite that ends between two calls goes unnoticed, but its file is quick to check. Call read_manifest first.
trust_own_rewrite() {
  [ -n "$is_valkey" ] || return 0
  set -- "$DATA_DIR"/temp-rewriteaof-*.aof
  if [ -e "$1" ]; then
    trust_base "$1"
  elif ! { find_aof_base && is_trusted_base "$aof_base_file"; }; then
    remove_files "$trusted_base_link" # frees the disk space of a replaced file
  fi
}

# measure_rdb_data FILE: prints the size of the RDB data at the start of FILE, in bytes, or else why it is unknown. The checker
# quotes parts of the file, so a result counts only if it is the only one and the last "[offset" line, and the exit succeeds.
measure_rdb_data() {
  local checker
  checker=${REDIS_SERVER%server}check-rdb
  # Vedette reads the progress from the files that a process has open below its working directory.
  { cd "$DATA_DIR" && LC_ALL=C "$checker" "$1" 2>&1; printf '\nexit %s\n' "$?"; } | LC_ALL=C tr -cd '\n -~' | awk '
    /^\[offset / { size = "" }
    /^\[offset [0-9]+\] \\o\/ RDB looks OK/ { results++; size = $2; sub(/\]/, "", size) }
    previous == "--- RDB ERROR DETECTED ---" { error = $0; sub(/^\[offset [0-9]+\] /, "", error) }
    { previous = $0 }
    END {
      if ($0 == "exit 0" && results == 1 && size != "") print size
      else if ($0 == "exit 0") print "its RDB metadata imitates the result of the check"
      else if (error != "") print "invalid RDB data: " substr(error, 1, 200)
      else print "the checker ended with code " $2
    }'
}

# check_aof_base: makes sure that the base file which Valkey is about to load has nothing after its RDB data. Removes any such
# bytes, which were never part of the data set. Exits with 1 if the file cannot be checked or repaired, as the server
# would for a damaged file. Call choose_data_file first.
check_aof_base() {
  local base_format data_bytes extra_bytes
  case $("$REDIS_SERVER" --version 2>/dev/null) in 'Valkey '*) is_valkey=yes ;; *) return 0 ;; esac
  read_manifest
  loads_aof && [ -z "$aof_options" ] && find_aof_base && ! is_trusted_base "$aof_base_file" || return 0
  # A restore has checked the file that it installed. No server has run since, because every start removes the marker.
  if [ -e "$installed_file" ]; then trust_base "$aof_base_file" && return 0; fi
  remove_files "$WAIT_FILE"
  # For a compressed file, the checker's offsets are those of the uncompressed data.
  base_format=$(read_rdb_header "$aof_base_file" 9)
  case $base_format in
    REDIS[0-9][0-9][0-9][0-9] | VALKEY[0-9][0-9][0-9]) data_bytes=$(measure_rdb_data "$aof_base_file") ;;
    *) data_bytes='its format is unknown: it is damaged, or rdbcompression was neither yes nor no' ;;
  esac
  case $data_bytes in
    'the checker '*) log_event fatal "cannot check ${aof_base_file##*/} with ${REDIS_SERVER%server}check-rdb: $data_bytes" && exit 1 ;;
    *[!0-9]* | '') log_event fatal:data "cannot load ${aof_base_file##*/}: $data_bytes" && exit 1 ;;
  esac
  extra_bytes=$(($(measure_file "$aof_base_file") - data_bytes))
  if [ "$extra_bytes" -lt 0 ]; then
    log_event fatal:data "cannot load ${aof_base_file##*/}: the checker has read more than its $((data_bytes + extra_bytes)) bytes"
    exit 1
  elif [ "$extra_bytes" -gt 0 ]; then
    case $base_format in
      REDIS000[0-9] | REDIS001[0-7] | VALKEY08[01]) ;; # RDB_VERSIONS in version-compatibility.ts
      *) log_event fatal "cannot check ${aof_base_file##*/}: its format $base_format is unknown, and $extra_bytes bytes follow its data; upgrade Vedette" && exit 1 ;;
    esac
    run_or_exit "cannot remove $extra_bytes bytes from the end of $aof_base_file" truncate_file "$aof_base_file" "$data_bytes"
    log_message "removed $extra_bytes bytes after the RDB data in ${aof_base_file##*/}, which it would have executed as commands; a master has sent them in a full resync"
  fi
  trust_base "$aof_base_file"
}

# measure_file FILE: prints the size of FILE in bytes.
# shellcheck disable=SC2012 # see measure_aof
measure_file() { LS_BLOCK_SIZE=1 ls -lnL "$1" | awk '{ print $5 }'; }

# truncate_file FILE BYTES: shortens FILE in place, and so also its held links. Keeps its modification time, which is evidence.
truncate_file() {
  touch -r "$1" "$1.tmp.$$" && dd if=/dev/null of="$1" bs=1 seek="$2" 2>/dev/null && touch -r "$1.tmp.$$" "$1" && rm -f "$1.tmp.$$" &&
    sync "$1"
}
