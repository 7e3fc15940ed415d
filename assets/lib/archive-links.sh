# Holds a node's AOF files until the archive has them. Redis deletes them after each rewrite, which a busy node does many times
# between two archive runs. Every node holds its files, so that any of them can continue the archive.
# See docs/decisions/archive-chains.md. src/data/archive/write/held-files.ts reads and releases the links.
#
# An archive run creates DATA_DIR/held/archive. Without that directory, these functions do nothing. Below it:
#   NAME            a hard link to a base file or an incremental file
#   BASE-INCR.info  the server's INFO at a time when it was appending to these files. BASE is the sequence number of a base
#                   file, and INCR that of the first incremental file after it.
#   low-on-space    exists while the incremental files use more than half of the space that they may use
#
# Reads: DATA_DIR, AOF_DIR, AOF_FILE, info, and the results of file-evidence.sh

archive_dir=${DATA_DIR:-}/held/archive
# The number of checks that follow each other at a short interval, because the node has just rewritten its AOF.
fast_checks_left=0
# The base file at the last check, the result of measure_archive_links, and "yes" if the AOF was off at the last observation.
linked_base='' archive_space='' is_aof_off=''

# clear_archive_links: releases all files. The archive then cannot continue from this node's earlier files.
clear_archive_links() { remove_files "$archive_dir"/* 2>/dev/null; }

# check_archive_links_at_start ROLE: releases all files unless the new process loads them as master, and the labels show how the
# last process came to them. A base without a label may be from a full resync, unless the node was master at the previous one.
# Call read_manifest and choose_data_file first.
check_archive_links_at_start() {
  if [ "$1" = replica ] || [ -n "$aof_options" ]; then clear_archive_links; return 0; fi
  set -- "$archive_dir/$aof_base"-*.info
  [ -e "$1" ] || grep -qs '^role:master' "$archive_dir/$((aof_base - 1))"-*.info || clear_archive_links
}

# link_for_archive: links the files that the manifest lists. Starts no subprocess unless there is a new one.
link_for_archive() {
  local unlinked_files aof_name aof_path has_new_file
  [ -d "$archive_dir" ] || return 0
  linked_base='' has_new_file=''
  # The writes that the server accepts while its AOF is off are in none of the files.
  if [ -n "$is_aof_off" ] || [ -e "$temp_aof_file" ]; then clear_archive_links; return 0; fi
  read_manifest
  unlinked_files=$aof_files
  while [ -n "$unlinked_files" ]; do
    aof_name=${unlinked_files%%"$nl"*} unlinked_files=${unlinked_files#*"$nl"}
    aof_path=$DATA_DIR/$AOF_DIR/$aof_name
    # shellcheck disable=SC3013 # dash and BusyBox support -ef
    if [ ! -e "$archive_dir/$aof_name" ]; then
      ln "$aof_path" "$archive_dir/" 2>/dev/null && has_new_file=yes
    elif ! [ "$aof_path" -ef "$archive_dir/$aof_name" ] && [ -e "$aof_path" ]; then
      clear_archive_links # the data was copied or replaced
      return 0
    fi
  done
  linked_base=$aof_base
  [ -z "$has_new_file" ] || fast_checks_left=100
}

# measure_archive_links: sets `archive_space` to "unused", "ok", "low", "full" or "critical". The files that only the links keep
# on disk must leave as much space free as they use, and room for a full resync. Without room for a rewrite, they are critical.
# Space that cannot be measured counts as full. du counts a file only under the first directory that has it.
measure_archive_links() {
  archive_space=$({ du -sk "$DATA_DIR/$AOF_DIR" "$archive_dir"; df -Pk "$archive_dir"; } 2>/dev/null | awk '
    NR == 1 { live = $1 } NR == 2 { held = $1 } NR == 4 { free = $4 }
    END {
      available = free + held
      limit = available - 2 * live
      if (limit > available / 2) limit = available / 2
      print (NR != 4 ? "full" : held < 256 ? "unused" : free < live ? "critical" : held > limit ? "full" : held > limit / 2 ? "low" : "ok")
    }') || archive_space=full
}

# is_listed FILE: succeeds if the manifest lists a file of this name. Call read_manifest first.
is_listed() { case $nl$aof_files in *"$nl${1##*/}$nl"*) ;; *) return 1 ;; esac; }

# release_newest_increment: releases the newest of the replaced incremental files. Fails if there is none. The last one stays
# until space is critical, because even an archive that is on time needs it after a rewrite.
release_newest_increment() {
  local held_file
  set --
  for held_file in "$archive_dir"/*.incr.aof; do [ ! -e "$held_file" ] || is_listed "$held_file" || set -- "$@" "$held_file"; done
  [ $# -gt 1 ] || [ "$# $archive_space" = '1 critical' ] || return 1
  # shellcheck disable=SC2012 # the names contain no newline
  held_file=$(ls -t "$@" 2>/dev/null | head -n 1)
  [ -n "$held_file" ] && rm -f "$held_file" && log_message "releases ${held_file##*/} before the archive has it, to keep disk space free"
}

# release_bases [KEEP_OLDEST]: releases the replaced base files, and measures the space again.
release_bases() {
  local held_file oldest_file
  oldest_file=''
  # shellcheck disable=SC2012 # the names contain no newline
  [ $# -eq 0 ] || oldest_file=$(ls -tr "$archive_dir/$AOF_FILE".*.base.* 2>/dev/null | head -n 1)
  for held_file in "$archive_dir/$AOF_FILE".*.base.*; do
    [ "$held_file" = "$oldest_file" ] || is_listed "$held_file" || remove_files "$held_file"
  done
  measure_archive_links
}

# limit_archive_links: bounds the disk space of the links. Base files go first, because only a new chain needs one, and the oldest
# last, because it leaves no gap. The newest incremental files follow, because only the oldest ones can continue the archive.
limit_archive_links() {
  [ -d "$archive_dir" ] && { [ "$archive_space" != unused ] || [ "$fast_checks_left" -gt 0 ]; } || return 0
  measure_archive_links
  case $archive_space in low | full | critical) release_bases keep-oldest ;; esac
  case $archive_space in full | critical) release_bases ;; esac
  case $archive_space in
    low | full | critical) true 2>/dev/null >"$archive_dir/low-on-space" ;;
    *) remove_files "$archive_dir/low-on-space" ;;
  esac
  while { [ "$archive_space" = full ] || [ "$archive_space" = critical ]; } && release_newest_increment; do measure_archive_links; done
}

# sleep_and_link SECONDS: sleeps, and meanwhile links new files: every second, and five times as often after a rewrite.
sleep_and_link() {
  local ticks_left
  [ -d "$archive_dir" ] || { sleep "$1"; return; }
  ticks_left=$(($1 * 5))
  while [ "$ticks_left" -gt 0 ]; do
    if [ "$fast_checks_left" -gt 0 ]; then
      fast_checks_left=$((fast_checks_left - 1)) ticks_left=$((ticks_left - 1))
      sleep 0.2
    else
      ticks_left=$((ticks_left - 5))
      sleep 1
    fi || return 1
    link_for_archive
  done
}

# update_archive_links: applies the last observation. Saves it for a base file that was current both before and after it. Call
# link_for_archive before the query, and observe_files after it.
update_archive_links() {
  local info_file
  case $info in *aof_enabled:0*) is_aof_off=yes && clear_archive_links ;; *) is_aof_off='' ;; esac
  # shellcheck disable=SC2086 # such as "2.base 3.incr"
  set -- $aof_parts
  if [ "$observed_state $linked_base" = "current $aof_base" ] && [ $# -ge 2 ]; then
    info_file=$archive_dir/$aof_base-${2%.incr}.info
    [ -e "$info_file" ] || write_file "$info_file" "$info" 2>/dev/null
  fi
  limit_archive_links
}
