#!/bin/sh
# Starts one Redis or Sentinel process, and is the only way in which Vedette starts one.
#
#   sh node-start.sh NODE_DIR
#
# NODE_DIR holds `start.env` (what to start, written by the runtime; a container has the same in its environment), the
# working copy of the configuration and, with authentication, `secret`. The script becomes the server (exec), so its
# pid is the server's pid.
#
# A Redis node goes through safe start. It asks the Sentinels who is master and then
#   - follows the master they name, with replica-priority 0 until its first completed sync: replication offsets
#     do not survive a restart, so Sentinel cannot tell a fresh replica from a wiped one;
#   - or, when it is named itself, starts as master behind a fence (min-replicas-to-write above any possible
#     number of replicas: every write is answered NOREPLICAS), and takes the fence down when, a second later and
#     with the server up, the Sentinels still name it and none is failing over;
#   - or waits, not running at all, and writes down why.
# It never promotes: that is Sentinel's business. It needs nothing but a POSIX shell, awk and redis-cli, so that
# it also runs in images without Node.
#
# Each program that it starts costs milliseconds of a processor, on a machine where all nodes may be starting at once. So the shell
# itself reads and writes small files, and what it has to say to a server goes through one redis-cli.
set -u

# Redis and Sentinel rewrite their configuration, passwords included, with 0644 less the umask.
umask 077

node_dir=$1
# shellcheck source=/dev/null
[ ! -e "$node_dir/start.env" ] || . "$node_dir/start.env"
# Where the others are by now: they may have moved since this container was made.
# shellcheck source=/dev/null
[ ! -s "${PLACES_FILE:-}" ] || . "$PLACES_FILE"
secret_file=${SECRET_FILE:-$node_dir/secret}
clean_stop_file=${CLEAN_STOP_FILE:-$node_dir/clean-stop}

# ---------------------------------------------------------------------------------------------- small tools

log_message() { printf '%s vedette[%s]: %s\n' "$(LC_ALL=C date '+%d %b %Y %H:%M:%S')" "$NODE" "$*"; }

# A Sentinel that hangs must not hold us back for longer than this many seconds.
if timeout_prefix=$(command -v timeout); then timeout_prefix="$timeout_prefix 2"; else timeout_prefix=''; fi

# Any local user can listen on the port of a stopped node and would receive the password. At a local address, connect only if the listener
# belongs to root, to this user or to the owner of the node directory. TLS does not replace this check: redis-cli accepts every
# certificate that the CA has issued.
proc_net=${KERNEL_NET:-/proc/net}
if [ -s "$secret_file" ] && [ -r "$proc_net/tcp" ]; then
  # shellcheck disable=SC2012 # stat differs between platforms
  trusted_uids=" 0 $(id -u) $(ls -ldn "$node_dir" | awk '{ print $3 }') "
  # shellcheck disable=SC2046,SC2005 # echo joins the lines with spaces
  local_addresses=" $(echo $(awk '$1 == "|--" { address = $2 } /host LOCAL/ { print address }' "$proc_net/fib_trie" 2>/dev/null)) "
else
  trusted_uids=''
fi

# note_listeners: sets `listening`, "HOST:PORT" of each such server. Once a look, for it is a process. Processors differ in which byte of
# a number comes first, so each address is there both ways.
scan_listeners() {
  [ -z "$trusted_uids" ] || trusted_listeners=" $(awk -v owners="$trusted_uids" '
    function number(hex, n, i) {
      for (i = 1; i <= length(hex); i++) n = n * 16 + index("0123456789ABCDEF", substr(hex, i, 1)) - 1
      return n
    }
    function byte(at) { return number(substr($2, at, 2)) }
    $4 == "0A" && index(owners, " " $8 " ") {
      split($2, end, ":")
      port = number(end[2])
      if (length(end[1]) > 8) printf "%s:%d ", end[1] ~ /^0*$/ ? "::" : end[1] ~ /^0*10*$/ ? "::1" : "-", port
      else printf "%d.%d.%d.%d:%d %d.%d.%d.%d:%d ", byte(7), byte(5), byte(3), byte(1), port, byte(1), byte(3), byte(5), byte(7), port
    }' "$proc_net/tcp" "$proc_net/tcp6" 2>/dev/null)"
}

# is_ours HOST PORT: may it be told the password?
is_trusted_listener() {
  [ -n "$trusted_uids" ] || return 0
  wildcard=0.0.0.0
  case $1 in
    localhost) set -- 127.0.0.1 "$2" ;;
    ::1) wildcard=:: ;; # which leaves IPv4 alone, as Redis listens
    127.*) ;;
    *)
      case $local_addresses in
        *" $1 "*) ;;
        *)
          # A host name, an IPv6 address or a remote address. If all nodes share this host, compare the port alone.
          [ -n "${SINGLE_HOST:-}" ] || return 0
          case $trusted_listeners in *":$2 "*) return 0 ;; *) return 1 ;; esac
          ;;
      esac
      ;;
  esac
  case $trusted_listeners in *" $1:$2 "* | *" $wildcard:$2 "*) ;; *) return 1 ;; esac
}

# ask HOST PORT [COMMAND...]: the reply's lines; nothing on any failure. Without a command there is one on each line of the input.
# The password travels in the environment. Only in a subshell, which becomes redis-cli.
query_server() {
  is_trusted_listener "$1" "$2" || return 1
  query_host=$1 query_port=$2
  shift 2
  if [ -n "${TLS_CA:-}" ]; then set -- --tls --cacert "$TLS_CA" --cert "$TLS_CERT" --key "$TLS_KEY" "$@"; fi
  if [ -n "${CLI_USER:-}" ]; then set -- --user "$CLI_USER" "$@"; fi
  if [ -s "$secret_file" ]; then
    IFS= read -r REDISCLI_AUTH <"$secret_file"
    export REDISCLI_AUTH
    set -- --no-auth-warning "$@"
  fi
  exec $timeout_prefix "$REDIS_CLI" -h "$query_host" -p "$query_port" "$@" 2>/dev/null
}

query_self() { query_server "$LOCAL_HOST" "$PORT" "$@"; }

# tell_self COMMAND...: one setting a command, for CONFIG SET takes several only since Redis 7.
send_to_self() { printf '%s\n' "$@" | query_self >/dev/null; }

# commit FILE...: renames FILE.tmp.PID to FILE. Syncs first, or a power cut could leave an empty file under the new name.
commit_files() {
  (
    for staged; do
      shift
      set -- "$@" "$staged.tmp.$$"
    done
    exec sync "$@"
  ) || return 1
  for staged; do mv -f "$staged.tmp.$$" "$staged" || return 1; done
}

replace_file() { # replace FILE < content: readers see the old file or the new one, also after a power cut
  cat >"$1.tmp.$$" && commit_files "$1"
}

# stage FILE LINE...: writes FILE.tmp.PID. Some shells do not report a full disk; the file is empty then.
stage_file() {
  staged=$1
  shift
  printf '%s\n' "$@" >"$staged.tmp.$$" && [ -s "$staged.tmp.$$" ]
}

# write FILE LINE...: replaces a file atomically without syncing it. Only for files that may be lost in a power cut.
write_file() { stage_file "$@" && mv -f "$1.tmp.$$" "$1"; }

remove_files() { # remove FILE...: those that are there
  for old_file; do [ ! -e "$old_file" ] || rm -f "$old_file"; done
}

has_files() { # holds_files DIR
  for dir_entry in "$1"/*; do [ ! -e "$dir_entry" ] || return 0; done
  return 1
}

# identify PID: sets `identity`, what tells this process from a later one with the same pid; empty for a dead one. A
# zombie is dead, though kill -0 finds it: only its parent can reap it. Without processes, for the reason given below.
read_identity() {
  identity=''
  if [ -r "/proc/$1/stat" ]; then
    stat=''
    read -r stat 2>/dev/null <"/proc/$1/stat"
    # shellcheck disable=SC2086 # its words, from the third on: before them is a name that may hold anything
    set -- ${stat##*') '}
    case ${1:-X} in
      Z | X) ;;
      *) identity=${20:-} ;;
    esac
  elif [ ! -r /proc/self/stat ]; then
    identity=$(LC_ALL=C ps -o lstart= -p "$1" 2>/dev/null | awk '{ $1 = $1; gsub(/ /, "_"); print }')
  fi
}

read -r boot_id 2>/dev/null </proc/sys/kernel/random/boot_id || boot_id=none

# ------------------------------------------------------------------------------------------------- one at a time

# lives FILE: is the process that FILE names (`other`) alive, and still the same one? No kill -0: it says no to a
# process of another user.
is_owner_alive() {
  owner_pid='' owner_identity='' owner_boot_id=''
  read -r owner_pid owner_identity owner_boot_id 2>/dev/null <"$1"
  [ -n "$owner_identity" ] && [ "$owner_boot_id" = "$boot_id" ] && read_identity "$owner_pid" && [ "$identity" = "$owner_identity" ]
}

# dead FILE: does it name a process that is gone, or none at all (it was written on a full disk)? Not where there is
# no file: somebody may have just made his.
is_stale_pid_file() {
  ! is_owner_alive "$1" && { [ -n "$owner_pid" ] || { [ -e "$1" ] && ! grep -q '[^[:space:]]' "$1" 2>/dev/null; }; }
}

# The pid file is made with link(2), which fails if it exists: of two starters one wins. Nor may two of them clear a
# dead one away, for the slower would take away what the faster has made meanwhile.
acquire_pid_file() {
  read_identity $$
  printf '%s %s %s\n' "$$" "$identity" "$boot_id" >"$PID_FILE.$$" || {
    log_message "cannot write $PID_FILE.$$"
    exit 1
  }
  until ln "$PID_FILE.$$" "$PID_FILE" 2>/dev/null; do
    if is_owner_alive "$PID_FILE"; then
      rm -f "$PID_FILE.$$"
      log_message "is running already as pid $owner_pid"
      exit 0
    elif ln "$PID_FILE.$$" "$PID_FILE.clear" 2>/dev/null; then
      if is_stale_pid_file "$PID_FILE"; then rm -f "$PID_FILE"; fi
      rm -f "$PID_FILE.clear"
    elif is_stale_pid_file "$PID_FILE.clear"; then
      rm -f "$PID_FILE.clear"
    fi
  done
  rm -f "$PID_FILE.$$"
}

# Waits are written down for `vedette status`; the log gets a line only when the reason changes.
last_reason='' wait_count=0
wait_with_reason() {
  if [ "$1" != "$last_reason" ]; then
    last_reason=$1
    log_message "waits: $1"
    # Outside its container the cluster's owner reads it, who is another user there.
    write_file "$WAIT_FILE" "$1" && chmod 644 "$WAIT_FILE"
  fi
  wait_count=$((wait_count + 1))
  if [ "$wait_count" -lt 100 ]; then sleep 0.2; else sleep 0.5; fi
}

# ----------------------------------------------------------------------------------------------- the Sentinels

# What each Sentinel is asked. In this order: one that does not know the master answers with an error, after which a new answer begins.
sentinel_queries="SENTINEL MYID
SENTINEL GET-MASTER-ADDR-BY-NAME $MASTER_NAME
SENTINEL MASTER $MASTER_NAME"

# one_by_one: the answers of all Sentinels, through one redis-cli, which goes from one to the next: a process costs more than all that it
# asks, and while a cluster starts its nodes ask five times a second. Ends with 124 when one hangs, or its machine is gone.
query_sentinels_serially() {
  first_sentinel='' batch=''
  while read -r sentinel_host sentinel_port; do
    [ -n "$sentinel_host" ] && is_trusted_listener "$sentinel_host" "$sentinel_port" || continue
    if [ -z "$first_sentinel" ]; then first_sentinel="$sentinel_host $sentinel_port"; else batch="$batch${nl}connect $sentinel_host $sentinel_port$nl"; fi
    batch="$batch$sentinel_queries"
  done <<SENTINELS
$SENTINELS
SENTINELS
  # shellcheck disable=SC2086 # a host and a port
  [ -z "$first_sentinel" ] || query_server $first_sentinel <<QUESTIONS
$batch
QUESTIONS
}

# side_by_side: the same, each by a redis-cli of its own: nobody waits for one that hangs.
query_sentinels_in_parallel() {
  while read -r sentinel_host sentinel_port; do
    [ -z "$sentinel_host" ] || {
      reply=$(query_server "$sentinel_host" "$sentinel_port" <<QUESTIONS
$sentinel_queries
QUESTIONS
      )
      [ -z "$reply" ] || printf '%s\n' "$reply"
    } &
  done <<SENTINELS
$SENTINELS
SENTINELS
  wait
}

nl='
'
sentinel_hangs=no # one of them does, as far as we know

# field NAME: sets `value`, what stands in `table` below a name. The shell's own means, for it reads lines byte by byte.
read_field() {
  value=${master_fields#*"$nl$1$nl"}
  value=${value%%"$nl"*}
}

reported_master='' # by the look before the first

# ask_sentinels: sets answers, epoch, named ("host port" at the highest epoch), votes (Sentinels that name it at
# that epoch), latest (Sentinels at that epoch), busy (one is failing over and nobody is promoted yet), ending (one is
# failing over and waits until the promoted node and its replicas are up), troubled (one takes the master for down), followed (one knows
# of replicas, so that there has been a master), ids (of those that answered).
poll_sentinels() {
  reply_count=0 epoch=-1 candidates='' latest_epoch_count=0 failover_pending=no ending=no sdown_count=0 master_down=no has_replicas=no sentinel_ids=''
  scan_listeners
  if [ "$sentinel_hangs" = no ]; then
    remaining=$(query_sentinels_serially)
    [ $? -lt 124 ] || sentinel_hangs=yes # 124, or 143 where timeout is BusyBox'
  fi
  [ "$sentinel_hangs" = no ] || remaining=$(query_sentinels_in_parallel)
  # The master's table, names and values in turn, is behind an id and the address that the Sentinel tells to clients.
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
    # In a failover the table still holds the old address: when the two differ the new master was promoted already.
    promoted=no
    read_field ip
    [ "$value" = "$reply_host" ] || promoted=yes
    read_field port
    [ "$value" = "$reply_port" ] || promoted=yes
    read_field flags
    case ",$value,$promoted" in
      *,failover_in_progress,*yes) ending=yes ;;
      *,failover_in_progress,*) failover_pending=yes ;;
    esac
    case ",$value," in *,s_down,*) sdown_count=$((sdown_count + 1)) ;; esac
    case ",$value," in *,o_down,*) master_down=yes ;; esac
    read_field num-slaves
    [ "$value" = 0 ] || has_replicas=yes
    read_field config-epoch
    if [ "$value" -gt "$epoch" ]; then epoch=$value candidates='' latest_epoch_count=0; fi
    if [ "$value" -eq "$epoch" ]; then candidates="$candidates$reply_host $reply_port;" latest_epoch_count=$((latest_epoch_count + 1)); fi
  done
  [ "$reply_count" -lt "$SENTINEL_COUNT" ] || sentinel_hangs=no # it was busy
  # One Sentinel that cannot reach the master can do nothing alone; as many as the quorum can begin a failover.
  if [ "$sdown_count" -ge "$QUORUM" ]; then master_down=yes; fi
  tally_votes
}

# Which of those that were said at the highest epoch most often; of two as often the one of the last time, so that what
# is said of it does not change with who answers first.
tally_votes() {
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

# trusted "HOST PORT": may this node follow that master? It would say its password there. Whoever copies a master is a replica to the
# Sentinels, and may have been promoted.
is_trusted_master() {
  [ -s "$secret_file" ] || return 0
  case "$REDIS_NODES
" in *" $1
"*) return 0 ;; esac
  # One that is adopted (`vedette adopt`) has our users. Nobody tells a container of it: that goes on with the one that it has copied.
  [ "$1" = "${GUEST:-}" ] || { [ -n "${COPIES_ON:-}" ] && [ "$1" = "$(read_configured_master)" ]; }
}

# --------------------------------------------------------------------------------------------- our own records

# The master that our configuration file follows, "host port", or nothing if it says that we are one.
read_configured_master() {
  # shellcheck disable=SC2016 # $ addresses sed's last line
  sed -n -e 's/"//g' -e '/^replicaof /{s///;h;}' -e '/^slaveof /{s///;h;}' -e '${x;p;}' "$CONF"
}

# record ROLE "HOST PORT" EPOCH: what we are started as, to be compared at the next start. Fails when the disk does
# not take it: with the old configuration the server would start in another role.
record_start() {
  if [ "$1" = replica ]; then line="replicaof $2"; else line=''; fi
  # cat reports a failed write. The status of the group would hide it, and a truncated configuration would replace the complete one.
  # shellcheck disable=SC2086 # ids is a list of words
  [ -r "$CONF" ] &&
    { grep -v -e '^replicaof ' -e '^slaveof ' "$CONF"; [ -z "$line" ] || printf '%s\n' "$line"; } | cat >"$CONF.tmp.$$" &&
    stage_file "$node_dir/started" "$3 $1 $2" &&
    stage_file "$node_dir/sentinels" $sentinel_ids &&
    commit_files "$CONF" "$node_dir/started" "$node_dir/sentinels"
}

# sync_directories: makes renames and deletions durable before the server starts. A force or clean-stop file that reappeared after a power
# cut would apply to the next start. Errors are ignored, because some file systems cannot sync a directory.
sync_directories() { sync "$node_dir" "$DATA_DIR" "${FORCE_FILE%/*}" "${clean_stop_file%/*}" 2>/dev/null; }

wait_after_record_failure() { wait_with_reason "cannot write its records into $node_dir: is the disk full, or not ours to write?"; }

# acquainted: are a majority of the Sentinels the same that this node met at its last start? A Sentinel that lost its
# state comes back with another id.
has_known_sentinels() {
  [ -s "$node_dir/sentinels" ] || return 1
  known_count=0 known_ids=' '
  while read -r id; do known_ids="$known_ids$id "; done <"$node_dir/sentinels"
  for id in $sentinel_ids; do
    case $known_ids in *" $id "*) known_count=$((known_count + 1)) ;; esac
  done
  [ "$known_count" -ge "$MAJORITY" ]
}

# The lowest config epoch that the Sentinels must have if they know at least what this node has lived through. A
# configuration that says something else than we were started with was rewritten by a failover in between.
# Prints nothing if the record is empty or damaged: the epoch is unknown then.
lived_epoch() {
  [ -e "$node_dir/started" ] || { echo 0; return; }
  read -r start_epoch role start_master <"$node_dir/started" || return # fails without the final newline
  case $start_epoch in '' | *[!0-9]* | 0?*) return ;; esac
  now=$(read_configured_master)
  case $role in
    master) [ -z "$now" ] && echo "$start_epoch" || echo $((start_epoch + 1)) ;;
    # No Sentinel decided that: if they turned us back into a replica, it shows no later epoch than theirs.
    forced) echo "$start_epoch" ;;
    replica) [ "$now" = "$start_master" ] && echo "$start_epoch" || echo $((start_epoch + 1)) ;;
  esac
}

has_data() {
  if [ "$APPEND_ONLY" = yes ]; then
    # With appendonly on Redis reads the append-only directory alone: a dump.rdb beside it is not data.
    # (Redis before 7 kept a single file.)
    [ -s "$DATA_DIR/$AOF_FILE" ] || has_files "$DATA_DIR/$AOF_DIR"
  else
    [ -s "$DATA_DIR/$RDB_FILE" ]
  fi
}

# A data set has a name, so that records of what this node held are not taken for what it holds after a wipe.
assign_data_id() {
  if ! has_data || [ ! -s "$DATA_DIR/vedette-data-id" ]; then
    read -r name 2>/dev/null </proc/sys/kernel/random/uuid || name=$(date +%s)-$$
    stage_file "$DATA_DIR/vedette-data-id" "$name" && commit_files "$DATA_DIR/vedette-data-id"
  fi
}

# keep_writes: sets the append-only files of a master aside that comes back as a replica: it empties them for the data of the new
# master, who may never have got the last writes. A second name costs nothing; `vedette lost-writes` reads them from there. The epoch
# before it tells them from what the node left when it was master before.
preserve_aof() {
  [ -z "$(read_configured_master)" ] || return 0
  lost_writes_dir=$DATA_DIR/held/lost-writes
  for file in "$DATA_DIR/$AOF_DIR"/*; do
    name=$epoch.${file##*/}
    # The supervisor may create the same link concurrently, so a separate rm and ln could fail.
    [ ! -f "$file" ] || { (umask 077 && mkdir -p "$lost_writes_dir") && ln -f "$file" "$lost_writes_dir/$name"; } ||
      log_message "cannot set $file aside: what it wrote last and $reported_master never got is lost"
  done
}

# only_unread_data: is there nothing but an RDB that Redis will not read? Sets `unread` to say so.
has_only_ignored_rdb() {
  ignored_rdb_reason="its data is in $RDB_FILE alone, which Redis does not read with an append-only file switched on: it would start empty; switch that off, start, and switch it on while the cluster runs"
  [ "$APPEND_ONLY" = yes ] && ! has_data && [ -s "$DATA_DIR/$RDB_FILE" ]
}

# peer_says NAME HOST PORT: "NAME keys role priority"; nothing if it does not answer or still loads.
query_peer() {
  query_server "$2" "$3" INFO </dev/null | awk -F: -v name="$1" '
    { sub(/\r$/, "") }
    $1 == "loading" { loading = $2 }
    $1 == "role" { role = $2 }
    $1 == "slave_priority" { priority = $2 }
    $1 ~ /^db[0-9]+$/ { split($2, part, /[=,]/); keys += part[2] }
    END { if (loading == "0") print name, keys + 0, role, priority + 0 }'
}

query_all_peers() {
  scan_listeners
  while read -r peer_name peer_host peer_port; do
    [ -z "$peer_name" ] || [ "$peer_name" = "$NODE" ] || query_peer "$peer_name" "$peer_host" "$peer_port" &
  done <<NODES
$REDIS_NODES
NODES
  wait
}

# ask_peers: sets peers, heard (finished loading and answered), with_data (one that holds keys, and how many),
# promotable (one that was synced with us in this life and may be promoted).
poll_peers() {
  peer_count=$(printf '%s\n' "$REDIS_NODES" | awk -v own="$NODE" '$1 != "" && $1 != own { n++ } END { print n + 0 }')
  peer_replies=0 peer_with_data='' promotable_peer=''
  while read -r peer_name peer_keys peer_role peer_priority; do
    [ -n "$peer_name" ] || continue
    peer_replies=$((peer_replies + 1))
    [ "$peer_keys" -eq 0 ] || peer_with_data="$peer_name holds $peer_keys keys"
    [ "$peer_keys" -eq 0 ] || [ "$peer_role" != slave ] || [ "$peer_priority" -eq 0 ] || promotable_peer=$peer_name
  done <<REPLIES
$(query_all_peers)
REPLIES
}

# knows_better: did ask_peers find a node that has data which this one lacks? Sets better, its "host port".
find_peer_with_data() {
  data_peer_name=${peer_with_data%% *}
  data_peer_name=${data_peer_name:-$promotable_peer}
  data_peer_address=$(printf '%s\n' "$REDIS_NODES" | awk -v name="$data_peer_name" 'name != "" && $1 == name { print $2, $3 }')
  [ -n "$data_peer_address" ]
}

# held: has somebody asked the Sentinels for a failover of this node, and not said yet that it is over?
held() {
  [ -s "$HOLD_FILE" ] || return 1
  hold_until=0
  read -r hold_until hold_reason <"$HOLD_FILE"
  # For an hour or more nobody asks: the clock has been set back since.
  hold_remaining=$((${hold_until:-0} - $(date +%s)))
  [ "$hold_remaining" -gt 0 ] && [ "$hold_remaining" -lt 3600 ]
}

# May it have lost what it had acknowledged?
may_have_lost_writes() { [ "$APPEND_ONLY" != yes ] && [ ! -e "$clean_stop_file" ]; }

# last_resort: is this the node that was promoted last, by the word of every Sentinel that has heard of it, with all others
# down? Sentinels speak with one another through the nodes: without one that is up they would never agree.
is_last_resort_master() {
  [ "$reported_master" = "$ADDRESS" ] && [ "$votes" -eq "$latest_epoch_count" ] && poll_peers && [ "$peer_replies" -eq 0 ]
}

# newborn: has `vedette up` seen just now that no node of this cluster holds any data? Then nobody has to be up to say so.
newborn() {
  [ "$epoch" -eq 0 ] && [ "$has_replicas" = no ] && [ -s "$node_dir/newborn" ] || return 1
  read -r bootstrap_until <"$node_dir/newborn"
  [ "${bootstrap_until:-0}" -gt "$(date +%s)" ] && ! has_data && ! has_only_ignored_rdb
}

has_suspect_sentinels() { [ "$epoch" -eq 0 ] && ! has_known_sentinels; }

# may_be_master: named by the Sentinels, may we? Sets `reason` when not.
can_start_as_master() {
  reason=''
  if held; then
    reason="it is held back from starting as master: $hold_reason"
    return 1
  fi
  configured_master=$(read_configured_master)
  # A Sentinel that ends its failover has seen this node as master, whatever was written down of it.
  if [ -n "$configured_master" ] && [ "$ending" = no ]; then
    reason="the Sentinels name it master, but by its own record it followed $configured_master: the Sentinels may have lost their state"
    return 1
  fi
  if newborn; then return 0; fi
  peer_count=0 peer_replies=0 peer_with_data='' promotable_peer=''
  # Only if something below depends on what they say: peers in containers, or on machines, that are not there yet do not
  # refuse, and the master would wait.
  if ! has_data || may_have_lost_writes || has_suspect_sentinels; then poll_peers; fi
  if ! has_data; then
    if [ -n "$peer_with_data" ]; then
      reason="its data directory is empty while $peer_with_data: as master it would empty every replica; the Sentinels must promote a node that has the data"
    elif has_only_ignored_rdb; then
      reason=$ignored_rdb_reason
    elif [ "$epoch" -gt 0 ]; then
      reason="its data directory is empty although config epoch $epoch shows that there was data"
    elif [ "$peer_replies" -lt "$peer_count" ]; then
      reason="its data directory is empty, and $((peer_count - peer_replies)) of $peer_count other nodes have not said yet that they are empty too"
    fi
  elif may_have_lost_writes && [ -n "$promotable_peer" ]; then
    reason="it keeps no append-only file and did not stop cleanly, so $promotable_peer may hold newer writes: the Sentinels must decide"
  elif has_suspect_sentinels && [ $(((peer_replies + 1) * 2)) -le $((peer_count + 1)) ]; then
    # Sentinels that we have never met and that know of no failover may have lost their state. Nodes that lived
    # through a failover refuse such Sentinels and stay silent, so a majority that answers shows that there was none.
    reason="the Sentinels know of no failover (config epoch 0) and are not the ones this node knew, and only $peer_replies of $peer_count other nodes are up to confirm that there was none"
  fi
  [ -z "$reason" ]
}

# --------------------------------------------------------------------------------------------------- after start

is_server_alive() { kill -0 "$server_pid" 2>/dev/null && read_identity "$server_pid" && [ "$identity" = "$server_identity" ]; }

# own_state: sets `state`, our role and link as Redis tells them: master, "slave up", slave; empty while it loads.
read_own_state() {
  state=''
  scan_listeners
  # Each line with an end before it: there are names that end with another (async_loading).
  info="
$(query_self INFO)"
  case $info in
    *"
loading:0"*) ;;
    *) return ;;
  esac
  case $info in
    *"
role:master"*) state=master ;;
    *"
role:slave"*) state=slave ;;
  esac
  case $info in
    *"
master_sync_in_progress:1"*) ;;
    *"
master_link_status:up"*) state="$state up" ;;
  esac
}

# lift_fence [COMMAND...]: and what else the server is to be told.
lift_fence() {
  send_to_self "CONFIG SET min-replicas-max-lag $MIN_REPLICAS_MAX_LAG" "CONFIG SET min-replicas-to-write $MIN_REPLICAS" "$@"
}

# note_time: sets `now`, in centiseconds since the machine's start; where that is not told, of the wall clock and in whole seconds.
read_clock() {
  if read -r now _ 2>/dev/null </proc/uptime; then now=${now%.*}${now#*.}; else now=$(date +%s)00; fi
  # In its first second, which a container may have as well, that begins with a 0 and would be an octal number.
  case $now in 0*) now=$((1$now - 1000)) ;; esac
}

# settle: runs beside the server until the node may take writes (as master) or be promoted (as replica).
# The steward does the same from outside, so nothing stays behind if this process dies.
settle() {
  trap '' HUP
  sentinel_hangs=no
  confirmations=0 confirmed_since=0 poll_count=0
  sleep 0.1 # the server has only just been started
  while is_server_alive; do
    read_own_state
    case $state in
      'slave up')
        # Demoted behind the fence or started as a replica: both settings are its own again now.
        lift_fence "CONFIG SET replica-priority $PRIORITY"
        log_message "is in sync with its master; replica-priority $PRIORITY"
        return
        ;;
      master)
        read_clock
        polled_at=$now
        poll_sentinels
        if [ "$reported_master" = "$ADDRESS" ] && [ "$votes" -ge "$MAJORITY" ] && [ "$failover_pending$ending$master_down" = nonono ] && ! held; then
          if [ "$confirmations" -eq 0 ]; then read_clock; confirmed_since=$now; fi
          confirmations=$((confirmations + 1))
          # More than the second that a forced failover needs to show itself. By the clock: looks take longer on a machine
          # where everything starts at once, and clients wait. Who neither answers nor refuses may be cut off from us alone, and be
          # replacing us: the others hear of that when he next says hello, every two seconds, and once he has seen the new master.
          if [ "$sentinel_hangs" = no ]; then stable_period=120; else stable_period=500; fi
          if [ "$confirmations" -ge 3 ] && [ $((polled_at - confirmed_since)) -ge "$stable_period" ]; then
            lift_fence
            log_message "is confirmed as master at config epoch $epoch; takes writes"
            return
          fi
        else
          confirmations=0
          if [ -n "$reported_master" ] && [ "$reported_master" != "$ADDRESS" ] && [ "$votes" -ge "$MAJORITY" ] && [ "$failover_pending" = no ] && is_trusted_master "$reported_master"; then
            log_message "the Sentinels moved the master to $reported_master while this node started; follows it"
            send_to_self "REPLICAOF $reported_master" 'CONFIG SET replica-priority 0' 'CONFIG REWRITE'
          fi
        fi
        ;;
    esac
    # A master that is away for long need not be asked for so often. Three looks at this distance are as long as a confirmation takes.
    poll_count=$((poll_count + 1))
    if [ "$confirmations" -gt 0 ]; then sleep 0.6; elif [ "$poll_count" -lt 50 ]; then sleep 0.4; else sleep 1; fi
  done
}

exec_redis() { # become ROLE "HOST PORT" EPOCH ARGS...: replaces this shell by the server
  role=$1 master_address=$2 start_epoch=$3
  shift 3
  record_start "$role" "$master_address" "$start_epoch" || { wait_after_record_failure; return; }
  assign_data_id
  remove_files "$WAIT_FILE" "$FORCE_FILE" "$clean_stop_file" "$node_dir/newborn"
  sync_directories
  read_identity $$
  server_pid=$$ server_identity=$identity
  # Not a child of the server, which would leave it a zombie.
  (settle &)
  exec "$REDIS_SERVER" "$CONF" "$@"
}

start_redis() {
  remove_files "$WAIT_FILE"
  restart_grace=${RESTART_GRACE:-}
  # shellcheck disable=SC2153 # FENCE comes from the environment
  fence_options="--min-replicas-to-write $FENCE --min-replicas-max-lag 10"
  while :; do
    if [ -e "$FORCE_FILE" ] && has_only_ignored_rdb; then
      wait_with_reason "$ignored_rdb_reason"
      continue
    elif [ -e "$FORCE_FILE" ]; then
      poll_sentinels
      if [ "$epoch" -lt 0 ]; then epoch=$(lived_epoch); fi
      record_start forced '' "${epoch:-0}" || { wait_after_record_failure; continue; }
      log_message 'starts as master because it was told to (--force-master), whatever the Sentinels say'
      rm -f "$WAIT_FILE" "$FORCE_FILE" "$clean_stop_file"
      assign_data_id
      sync_directories
      exec "$REDIS_SERVER" "$CONF" --replica-priority "$PRIORITY" --min-replicas-to-write "$MIN_REPLICAS" --min-replicas-max-lag "$MIN_REPLICAS_MAX_LAG"
    fi
    poll_sentinels
    min_epoch=$(lived_epoch)
    if [ "$reply_count" -lt "$MAJORITY" ]; then
      wait_with_reason "only $reply_count of $SENTINEL_COUNT Sentinels answer, and $MAJORITY must name the master"
    elif [ "$votes" -lt "$MAJORITY" ] && ! is_last_resort_master; then
      wait_with_reason "the Sentinels do not agree on the master yet (config epoch $epoch: $votes of $SENTINEL_COUNT name $reported_master)"
    elif [ -z "$min_epoch" ] && [ "$reported_master" != "$(read_configured_master)" ]; then
      wait_with_reason "its start record $node_dir/started is empty or damaged, so it cannot check whether the Sentinels have lost their state; if $reported_master has the newest data, delete that file or run vedette up --force-master with that node"
    elif [ -n "$min_epoch" ] && [ "$epoch" -lt "$min_epoch" ] && [ "$reported_master" != "$(read_configured_master)" ]; then
      wait_with_reason "the Sentinels are at config epoch $epoch, but this node has lived through epoch $min_epoch: they lost their state, and what they say is older than this node's data"
    elif ! is_trusted_master "$reported_master"; then
      wait_with_reason "the Sentinels name $reported_master as master, which is no node of this cluster: it would be told the password"
    elif [ "$reported_master" != "$ADDRESS" ]; then
      log_message "starts as a replica of $reported_master (config epoch $epoch), not to be promoted before it is in sync"
      preserve_aof
      # shellcheck disable=SC2086 # three options with a value each
      exec_redis replica "$reported_master" "$epoch" --replica-priority 0 --min-replicas-to-write "$MIN_REPLICAS" --min-replicas-max-lag "$MIN_REPLICAS_MAX_LAG"
    elif [ "$failover_pending" = yes ]; then
      wait_with_reason 'a failover is in progress; the Sentinels will name the new master'
    elif can_start_as_master && [ -n "$restart_grace" ]; then
      # Whoever restarts us (Docker's engine does, within half a second) asks nobody. A steward that asks for a failover of a
      # master that has died must be able to hold us back first.
      sleep "$restart_grace"
      restart_grace=''
    elif [ -z "$reason" ]; then
      log_message "starts as master (config epoch $epoch), refusing writes until the Sentinels confirm it"
      # shellcheck disable=SC2086 # two options with a value each
      exec_redis master '' "$epoch" --replica-priority "$PRIORITY" $fence_options
    elif [ "$ending" = yes ] && find_peer_with_data; then
      # The Sentinel that ends its failover can be asked for nothing before this node is up. As a replica it does no harm,
      # and the Sentinels, who find no master in it, choose one that has the data.
      log_message "$reason; starts as a replica of $data_peer_address, so that they can"
      preserve_aof
      # shellcheck disable=SC2086 # three options with a value each
      exec_redis replica "$data_peer_address" "$epoch" --replica-priority 0 --min-replicas-to-write "$MIN_REPLICAS" --min-replicas-max-lag "$MIN_REPLICAS_MAX_LAG"
    else
      wait_with_reason "$reason"
    fi
  done
}

# --------------------------------------------------------------------------------------------- the first start

# A container that nobody has prepared makes its working copy itself: the template and the passwords. Later it is left
# as Redis and Sentinel have rewritten it; `vedette up` carries over what a new template changes.
create_working_config() {
  if [ -s "$CONF" ] || [ -z "${TEMPLATE:-}" ]; then return 0; fi
  if ! [ -r "$TEMPLATE" ]; then
    log_message "cannot read $TEMPLATE: user $(id -u) needs to read it, and to enter its directory"
    exit 1
  fi
  mkdir -p "$node_dir" && render_template | replace_file "$CONF.rendered" && replace_file "$CONF" <"$CONF.rendered" || {
    log_message "cannot write $CONF: is the disk full, or the volume not ours to write?"
    exit 1
  }
}

render_template() {
  cat "$TEMPLATE"
  if [ -n "${USERS_FILE:-}" ]; then
    cat "$USERS_FILE"
    return
  fi
  [ -s "$secret_file" ] || return 0
  password=$(cat "$secret_file")
  case $KIND in
    redis) printf 'requirepass %s\nmasterauth %s\n' "$password" "$password" ;;
    sentinel)
      printf 'requirepass %s\nsentinel sentinel-pass %s\nsentinel auth-pass %s %s\n' \
        "$password" "$password" "$MASTER_NAME" "$password"
      ;;
  esac
}

# ------------------------------------------------------------------------------------------------------- Sentinel

# A running Sentinel may have been given a down-after that is safe only with shorter periods than it starts with, and
# SENTINEL SET has written it down (SENTINEL DEBUG, which sets the periods, writes nothing). At the stock ping period of
# 1 s it would take a healthy new master for down, and fail over a second time.
raise_down_after() {
  min_down_after=${START_DOWN_AFTER:-1500}
  awk -v least="$min_down_after" -v name="$MASTER_NAME" '
    { for (i = 1; i <= 3; i++) { word[i] = $i; gsub(/"/, "", word[i]) } }
    tolower(word[1]) == "sentinel" && tolower(word[2]) == "down-after-milliseconds" && word[3] == name && $4 + 0 < least {
      $4 = least
      short = 1
    }
    { print }
    END { exit !short }' "$CONF" >"$CONF.tmp.$$"
  case $? in
    0) commit_files "$CONF" ;;
    1) rm -f "$CONF.tmp.$$" ;;
    *) false ;;
  esac || {
    rm -f "$CONF.tmp.$$"
    log_message "cannot read or write $CONF: is the disk full, or is it not ours to write?"
    exit 1
  }
}

# A container costs half a second to end and to start, and until its Sentinel is back nobody replaces a master that dies. So this shell stays
# beside it there: told SIGHUP it ends the Sentinel alone, and starts another one when it may.
start_sentinel() {
  raise_down_after
  [ -n "${REST_FILE:-}" ] || exec "$REDIS_SERVER" "$CONF" --sentinel
  remove_files "$REST_FILE" "$REST_FILE.rendered" "$REST_FILE.next" "$REST_FILE.next.rendered"
  server_pid='' ending='' suspending=''
  trap 'ending=yes; [ -z "$server_pid" ] || kill -TERM "$server_pid"' TERM INT
  trap 'suspending=yes; [ -z "$server_pid" ] || kill -TERM "$server_pid"' HUP
  while :; do
    "$REDIS_SERVER" "$CONF" --sentinel &
    server_pid=$!
    read_identity "$server_pid"
    write_file "$PID_FILE" "$server_pid $identity $boot_id"
    # Told in between, when there was none to tell.
    [ -z "$ending$suspending" ] || kill -TERM "$server_pid"
    # A signal ends the wait, not the server.
    while wait "$server_pid"; exit_code=$?; kill -0 "$server_pid" 2>/dev/null; do :; done
    server_pid=''
    [ -n "$suspending" ] && [ -z "$ending" ] || exit "$exit_code"
    rest
    suspending=''
    raise_down_after
  done
}

# rest: hands out what the Sentinel has written down, which its owner reads as another user; waits until that file is gone, and takes what was
# put beside it.
rest() {
  (umask 022 && cat "$CONF.rendered" >"$REST_FILE.rendered" && cat "$CONF" >"$REST_FILE.now" && mv -f "$REST_FILE.now" "$REST_FILE")
  while [ -e "$REST_FILE" ] && [ -z "$ending" ]; do
    sleep 0.02 &
    wait $!
  done
  [ -z "$ending" ] || exit 0
  for suffix in '' .rendered; do
    [ ! -s "$REST_FILE.next$suffix" ] || replace_file "$CONF$suffix" <"$REST_FILE.next$suffix" || {
      log_message "cannot write $CONF: is the disk full, or the volume not ours to write?"
      exit 1
    }
  done
  remove_files "$REST_FILE.rendered" "$REST_FILE.next" "$REST_FILE.next.rendered"
}

acquire_pid_file
create_working_config
# With an empty configuration the server would start as a master on the default port, without a password.
if [ -e "$CONF" ] && [ ! -s "$CONF" ]; then
  log_message "$CONF is empty; run vedette up to regenerate it"
  exit 1
fi
case $KIND in
  sentinel) start_sentinel ;;
  redis) start_redis ;;
esac
