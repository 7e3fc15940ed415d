# Keeps a replica that has rejected a replicated command from being promoted. Such a replica advances its offset anyway,
# and only increments `unexpected_error_replies` (afterErrorReply in the Redis source). A restart or CONFIG RESETSTAT resets
# that counter and keeps the wrong data, so `diverged_file` records it next to the data, with the server's run ID.
# src/cluster/failover/divergence.ts has the same rule, and src/engine/earlier-divergence.ts reads the file.
#
# Reads: info, state, DATA_DIR
# Sets:  state

diverged_file=${DATA_DIR:-}/vedette-diverged

# has_diverged: succeeds if `info` is the INFO of a replica that has rejected a replicated command.
has_diverged() {
  case $info in *role:slave*) ;; *) return 1 ;; esac
  case $info in *unexpected_error_replies:[1-9]*) ;; *) return 1 ;; esac
}

# withdraw_if_diverged: sets replica-priority 0 on a replica that has diverged, and creates `diverged_file`. A reset of the counter
# counts only on a master, whose data the operator has then chosen to keep.
withdraw_if_diverged() {
  local run_id marked_run_id
  has_diverged || [ -e "$diverged_file" ] || return 0
  case $info in
    *role:slave*) ;;
    *unexpected_error_replies:0*) remove_files "$diverged_file" && return 0 ;;
    *) return 0 ;;
  esac
  case $info in *slave_priority:0*) ;; *) send_to_self 'CONFIG SET replica-priority 0' >/dev/null ;; esac
  run_id=${info#*run_id:} && run_id=${run_id%%[!0-9a-f]*} marked_run_id=''
  read -r marked_run_id 2>/dev/null <"$diverged_file"
  has_diverged && [ "$marked_run_id" != "${run_id:--}" ] || return 0
  log_message 'has rejected a replicated command, and is not eligible for promotion'
  write_file "$diverged_file" "${run_id:--}" && sync_directories
}

# resync_if_diverged: forces a full resync of a replica that has started with `diverged_file`, and deletes that file once the
# node is in sync again or is the master. Call read_own_state first. `state` is not "slave up" until then.
resync_if_diverged() {
  [ -e "$diverged_file" ] || return 0
  case $state:${is_resync_forced:-} in
    master:* | 'slave up:yes') remove_files "$diverged_file" ;;
    slave*:)
      state=slave
      parse_info
      # The node gets a replication ID that its master does not know. In a transaction, no client sees it as a master.
      [ "$(send_to_self MULTI 'CONFIG SET replica-priority 0' 'REPLICAOF NO ONE' "REPLICAOF $own_master" EXEC | grep -cx OK)" -eq 4 ] || return 0
      is_resync_forced=yes
      log_message 'requests a full resync, because it had rejected a replicated command before this start'
      ;;
  esac
}
