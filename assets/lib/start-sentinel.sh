# Starts a Sentinel.
#
# Reads: CONF, MASTER_NAME, nl
# Sets:  nothing that other files read

# start_sentinel: rebuilds the configuration and starts the Sentinel. Never returns.
start_sentinel() {
  # The error text must be in English; see run_or_exit.
  # shellcheck disable=SC2030,SC2031 # LC_ALL is meant for the subshell only
  { error=$(export LC_ALL=C && { rebuild_config && prepare_server_user; } 2>&1 >&3); } 3>&1
  case $? in
    0)
      if ! is_standby || { use_idle_config && prepare_server_user; }; then exec_server --sentinel; fi
      log_event fatal "cannot write $CONF.idle"
      ;;
    # The rendered file names the initial master, which may have been replaced long ago.
    3) log_event fatal "$CONF does not name the master of $MASTER_NAME; run vedette up to regenerate it" ;;
    *) error=${error%%"$nl"*} && log_event fatal "cannot read or write $CONF${error:+: ${error##*: }}" ;;
  esac
  exit 1
}
