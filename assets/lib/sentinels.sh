# Queries the Sentinels for the master and counts their votes.
#
# Reads: MASTER_NAME, SENTINELS, SENTINEL_COUNT, QUORUM, MAJORITY, ADDRESS
# Sets:  the results listed at poll_sentinels

sentinel_hangs=no # yes while a Sentinel is known to be unresponsive
reported_master='' # tally_votes reads the previous result, also in the first poll

# The commands sent to each Sentinel. The order matters: poll_sentinels finds the reply to SENTINEL MASTER and reads the
# ID and address from the lines before it. A Sentinel that does not know the master ends with an error instead, and is
# not counted.
sentinel_queries="SENTINEL MYID
SENTINEL GET-MASTER-ADDR-BY-NAME $MASTER_NAME
SENTINEL MASTER $MASTER_NAME"

# query_sentinels_serially: prints the replies of all Sentinels, using one redis-cli that connects to each in turn.
# Starting a process costs more than the queries, and starting nodes poll five times per second.
# Returns the exit code of `timeout` (124) if a Sentinel hangs or its host is down. Call it only in a subshell.
query_sentinels_serially() {
  local first_sentinel batch sentinel_host sentinel_port
  first_sentinel='' batch=''
  while read -r sentinel_host sentinel_port; do
    [ -n "$sentinel_host" ] && is_trusted_listener "$sentinel_host" "$sentinel_port" || continue
    if [ -z "$first_sentinel" ]; then first_sentinel="$sentinel_host $sentinel_port"; else batch="$batch${nl}connect $sentinel_host $sentinel_port$nl"; fi
    batch="$batch$sentinel_queries"
  done <<SENTINELS
$SENTINELS
SENTINELS
  # shellcheck disable=SC2086 # a host and a port
  [ -z "$first_sentinel" ] || query_server $first_sentinel <<QUERIES
$batch
QUERIES
}

# query_sentinels_in_parallel: prints the replies of all Sentinels, using one redis-cli for each, so that an
# unresponsive Sentinel does not block the others.
query_sentinels_in_parallel() {
  local sentinel_host sentinel_port
  while read -r sentinel_host sentinel_port; do
    [ -z "$sentinel_host" ] || {
      reply=$(query_server "$sentinel_host" "$sentinel_port" <<QUERIES
$sentinel_queries
QUERIES
      )
      [ -z "$reply" ] || printf '%s\n' "$reply"
    } &
  done <<SENTINELS
$SENTINELS
SENTINELS
  wait
}

# read_field NAME: sets `value` to the line that follows NAME in `master_fields`. Uses parameter expansion, because
# `read` consumes its input one byte at a time.
read_field() {
  value=${master_fields#*"$nl$1$nl"}
  value=${value%%"$nl"*}
}

# poll_sentinels: queries all Sentinels for the master. Sets:
#   reply_count         the number of Sentinels that replied
#   sentinel_ids        their IDs
#   epoch               the highest config epoch, or -1 without a reply
#   latest_epoch_count  the number of Sentinels at that epoch
#   candidates          the master that each of them reports, as "HOST PORT;HOST PORT;..."
#   reported_master     the most frequent candidate, as "HOST PORT"
#   votes               the number of Sentinels that report it at that epoch
#   failover_pending    yes if a failover is in progress and no replica has been promoted yet
#   failover_finishing  yes if a failover has promoted a replica and is waiting for it and its replicas
#   master_down         yes if a Sentinel reports o_down, or a quorum reports s_down
#   voter_count         the number of Sentinels that would soon fail over if the master stays down. It excludes those with
#                       a down-after of a minute or more, as during a pause, and those that have already marked the master
#                       as down for three failover timeouts.
#   has_replicas        yes if a Sentinel knows a replica, which shows that a master has run before
#   password_rejected   yes if a Sentinel rejected this node's password
#   sentinel_hangs      yes from a timeout until all Sentinels reply again
# shellcheck disable=SC2034 # node-runner.sh reads only some of the results
poll_sentinels() {
  local sdown_count reply_marker before reply_port reply_host reply_id promoted
  reply_count=0 epoch=-1 candidates='' latest_epoch_count=0 failover_pending=no failover_finishing=no sdown_count=0 master_down=no voter_count=0 has_replicas=no sentinel_ids=''
  scan_listeners
  if [ "$sentinel_hangs" = no ]; then
    remaining=$(query_sentinels_serially)
    [ $? -lt 124 ] || sentinel_hangs=yes # timeout exits with 124, or 143 on BusyBox
  fi
  [ "$sentinel_hangs" = no ] || remaining=$(query_sentinels_in_parallel)
  case $remaining in *NOAUTH*) password_rejected=yes ;; *) password_rejected=no ;; esac
  # Each Sentinel's output has its ID, the host and port that it gives to clients, and then the reply to SENTINEL
  # MASTER, with field names and values on alternate lines.
  reply_marker="${nl}name$nl$MASTER_NAME${nl}ip$nl"
  remaining=$nl$remaining$nl
  while :; do
    case $remaining in *"$reply_marker"*) ;; *) break ;; esac
    before=${remaining%%"$reply_marker"*} remaining=${remaining#*"$reply_marker"}
    master_fields="${nl}ip$nl$remaining"
    reply_port=${before##*"$nl"} before=${before%"$nl"*}
    reply_host=${before##*"$nl"} before=${before%"$nl"*}
    reply_id=${before##*"$nl"}
    reply_count=$((reply_count + 1)) sentinel_ids="$sentinel_ids $reply_id"
    # During a failover, SENTINEL MASTER still shows the old address. If clients get a different address, the new master
    # has already been promoted.
    promoted=no
    read_field ip
    [ "$value" = "$reply_host" ] || promoted=yes
    read_field port
    [ "$value" = "$reply_port" ] || promoted=yes
    read_field flags
    case ",$value,$promoted" in
      *,failover_in_progress,*yes) failover_finishing=yes ;;
      *,failover_in_progress,*) failover_pending=yes ;;
    esac
    case ",$value," in *,o_down,*) master_down=yes ;; esac
    case ",$value," in
      *,s_down,*) sdown_count=$((sdown_count + 1)) && read_field s-down-time && down_ms=$value ;;
      *) down_ms=0 ;;
    esac
    read_field failover-timeout
    if [ "$down_ms" -lt $((3 * value)) ]; then
      read_field down-after-milliseconds
      [ "$value" -ge 60000 ] || voter_count=$((voter_count + 1))
    fi
    read_field num-slaves
    [ "$value" = 0 ] || has_replicas=yes
    read_field config-epoch
    if [ "$value" -gt "$epoch" ]; then epoch=$value candidates='' latest_epoch_count=0; fi
    if [ "$value" -eq "$epoch" ]; then candidates="$candidates$reply_host $reply_port;" latest_epoch_count=$((latest_epoch_count + 1)); fi
  done
  [ "$reply_count" -lt "$SENTINEL_COUNT" ] || sentinel_hangs=no # all replied, so the delay was temporary
  # One Sentinel that cannot reach the master cannot start a failover, but a quorum can.
  if [ "$sdown_count" -ge "$QUORUM" ]; then master_down=yes; fi
  tally_votes
}

# tally_votes: sets `reported_master` to the most frequent address in `candidates`, and `votes` to its count. In a tie
# the previous result wins, so the result does not depend on the order of the replies.
tally_votes() {
  local before count uncounted
  votes=0 before=$reported_master reported_master='' remaining=$candidates
  while [ -n "$remaining" ]; do
    candidate=${remaining%%;*} remaining=${remaining#*;} count=0 uncounted=$candidates
    while [ -n "$uncounted" ]; do
      [ "${uncounted%%;*}" != "$candidate" ] || count=$((count + 1))
      uncounted=${uncounted#*;}
    done
    if [ "$count" -gt "$votes" ] || { [ "$count" -eq "$votes" ] && [ "$candidate" = "$before" ]; }; then
      votes=$count reported_master=$candidate
    fi
  done
}

# is_confirmed_master: succeeds if, in the last poll, a majority of the Sentinels reported this node as master at the
# highest config epoch, and no failover was in progress or about to start.
is_confirmed_master() {
  [ "$reported_master" = "$ADDRESS" ] && [ "$votes" -ge "$MAJORITY" ] && [ "$failover_pending$failover_finishing$master_down" = nonono ]
}
