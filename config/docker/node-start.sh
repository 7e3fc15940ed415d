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
clean_stop=${CLEAN_STOP_FILE:-$node_dir/clean-stop}

# ---------------------------------------------------------------------------------------------- small tools

say() { printf '%s vedette[%s]: %s\n' "$(LC_ALL=C date '+%d %b %Y %H:%M:%S')" "$NODE" "$*"; }

# A Sentinel that hangs must not hold us back for longer than this many seconds.
if limit=$(command -v timeout); then limit="$limit 2"; else limit=''; fi

# Any local user can listen on the port of a stopped node and would receive the password. At a local address, connect only if the listener
# belongs to root, to this user or to the owner of the node directory. TLS does not replace this check: redis-cli accepts every
# certificate that the CA has issued.
kernel=${KERNEL_NET:-/proc/net}
if [ -s "$secret_file" ] && [ -r "$kernel/tcp" ]; then
  # shellcheck disable=SC2012 # stat differs between platforms
  owners=" 0 $(id -u) $(ls -ldn "$node_dir" | awk '{ print $3 }') "
  # shellcheck disable=SC2046,SC2005 # echo joins the lines with spaces
  here=" $(echo $(awk '$1 == "|--" { address = $2 } /host LOCAL/ { print address }' "$kernel/fib_trie" 2>/dev/null)) "
else
  owners=''
fi

# note_listeners: sets `listening`, "HOST:PORT" of each such server. Once a look, for it is a process. Processors differ in which byte of
# a number comes first, so each address is there both ways.
note_listeners() {
  [ -z "$owners" ] || listening=" $(awk -v owners="$owners" '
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
    }' "$kernel/tcp" "$kernel/tcp6" 2>/dev/null)"
}

# is_ours HOST PORT: may it be told the password?
is_ours() {
  [ -n "$owners" ] || return 0
  any=0.0.0.0
  case $1 in
    localhost) set -- 127.0.0.1 "$2" ;;
    ::1) any=:: ;; # which leaves IPv4 alone, as Redis listens
    127.*) ;;
    *)
      case $here in
        *" $1 "*) ;;
        *)
          # A host name, an IPv6 address or a remote address. If all nodes share this host, compare the port alone.
          [ -n "${SINGLE_HOST:-}" ] || return 0
          case $listening in *":$2 "*) return 0 ;; *) return 1 ;; esac
          ;;
      esac
      ;;
  esac
  case $listening in *" $1:$2 "* | *" $any:$2 "*) ;; *) return 1 ;; esac
}

# ask HOST PORT [COMMAND...]: the reply's lines; nothing on any failure. Without a command there is one on each line of the input.
# The password travels in the environment. Only in a subshell, which becomes redis-cli.
ask() {
  is_ours "$1" "$2" || return 1
  ask_host=$1 ask_port=$2
  shift 2
  if [ -n "${TLS_CA:-}" ]; then set -- --tls --cacert "$TLS_CA" --cert "$TLS_CERT" --key "$TLS_KEY" "$@"; fi
  if [ -n "${CLI_USER:-}" ]; then set -- --user "$CLI_USER" "$@"; fi
  if [ -s "$secret_file" ]; then
    IFS= read -r REDISCLI_AUTH <"$secret_file"
    export REDISCLI_AUTH
    set -- --no-auth-warning "$@"
  fi
  exec $limit "$REDIS_CLI" -h "$ask_host" -p "$ask_port" "$@" 2>/dev/null
}

ask_self() { ask "$LOCAL_HOST" "$PORT" "$@"; }

# tell_self COMMAND...: one setting a command, for CONFIG SET takes several only since Redis 7.
tell_self() { printf '%s\n' "$@" | ask_self >/dev/null; }

# commit FILE...: renames FILE.tmp.PID to FILE. Syncs first, or a power cut could leave an empty file under the new name.
commit() {
  (
    for staged; do
      shift
      set -- "$@" "$staged.tmp.$$"
    done
    exec sync "$@"
  ) || return 1
  for staged; do mv -f "$staged.tmp.$$" "$staged" || return 1; done
}

replace() { # replace FILE < content: readers see the old file or the new one, also after a power cut
  cat >"$1.tmp.$$" && commit "$1"
}

# stage FILE LINE...: writes FILE.tmp.PID. Some shells do not report a full disk; the file is empty then.
stage() {
  staged=$1
  shift
  printf '%s\n' "$@" >"$staged.tmp.$$" && [ -s "$staged.tmp.$$" ]
}

# write FILE LINE...: replaces a file atomically without syncing it. Only for files that may be lost in a power cut.
write() { stage "$@" && mv -f "$1.tmp.$$" "$1"; }

remove() { # remove FILE...: those that are there
  for old; do [ ! -e "$old" ] || rm -f "$old"; done
}

holds_files() { # holds_files DIR
  for held_file in "$1"/*; do [ ! -e "$held_file" ] || return 0; done
  return 1
}

# identify PID: sets `identity`, what tells this process from a later one with the same pid; empty for a dead one. A
# zombie is dead, though kill -0 finds it: only its parent can reap it. Without processes, for the reason given below.
identify() {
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

read -r boot 2>/dev/null </proc/sys/kernel/random/boot_id || boot=none

# ------------------------------------------------------------------------------------------------- one at a time

# lives FILE: is the process that FILE names (`other`) alive, and still the same one? No kill -0: it says no to a
# process of another user.
lives() {
  other='' other_identity='' other_boot=''
  read -r other other_identity other_boot 2>/dev/null <"$1"
  [ -n "$other_identity" ] && [ "$other_boot" = "$boot" ] && identify "$other" && [ "$identity" = "$other_identity" ]
}

# dead FILE: does it name a process that is gone, or none at all (it was written on a full disk)? Not where there is
# no file: somebody may have just made his.
dead() {
  ! lives "$1" && { [ -n "$other" ] || { [ -e "$1" ] && ! grep -q '[^[:space:]]' "$1" 2>/dev/null; }; }
}

# The pid file is made with link(2), which fails if it exists: of two starters one wins. Nor may two of them clear a
# dead one away, for the slower would take away what the faster has made meanwhile.
claim_pid_file() {
  identify $$
  printf '%s %s %s\n' "$$" "$identity" "$boot" >"$PID_FILE.$$" || {
    say "cannot write $PID_FILE.$$"
    exit 1
  }
  until ln "$PID_FILE.$$" "$PID_FILE" 2>/dev/null; do
    if lives "$PID_FILE"; then
      rm -f "$PID_FILE.$$"
      say "is running already as pid $other"
      exit 0
    elif ln "$PID_FILE.$$" "$PID_FILE.clear" 2>/dev/null; then
      if dead "$PID_FILE"; then rm -f "$PID_FILE"; fi
      rm -f "$PID_FILE.clear"
    elif dead "$PID_FILE.clear"; then
      rm -f "$PID_FILE.clear"
    fi
  done
  rm -f "$PID_FILE.$$"
}

# Waits are written down for `vedette status`; the log gets a line only when the reason changes.
last_reason='' waits=0
wait_because() {
  if [ "$1" != "$last_reason" ]; then
    last_reason=$1
    say "waits: $1"
    # Outside its container the cluster's owner reads it, who is another user there.
    write "$WAIT_FILE" "$1" && chmod 644 "$WAIT_FILE"
  fi
  waits=$((waits + 1))
  if [ "$waits" -lt 100 ]; then sleep 0.2; else sleep 0.5; fi
}

# ----------------------------------------------------------------------------------------------- the Sentinels

# What each Sentinel is asked. In this order: one that does not know the master answers with an error, after which a new answer begins.
questions="SENTINEL MYID
SENTINEL GET-MASTER-ADDR-BY-NAME $MASTER_NAME
SENTINEL MASTER $MASTER_NAME"

# one_by_one: the answers of all Sentinels, through one redis-cli, which goes from one to the next: a process costs more than all that it
# asks, and while a cluster starts its nodes ask five times a second. Ends with 124 when one hangs, or its machine is gone.
one_by_one() {
  first='' all=''
  while read -r s_host s_port; do
    [ -n "$s_host" ] && is_ours "$s_host" "$s_port" || continue
    if [ -z "$first" ]; then first="$s_host $s_port"; else all="$all${nl}connect $s_host $s_port$nl"; fi
    all="$all$questions"
  done <<SENTINELS
$SENTINELS
SENTINELS
  # shellcheck disable=SC2086 # a host and a port
  [ -z "$first" ] || ask $first <<QUESTIONS
$all
QUESTIONS
}

# side_by_side: the same, each by a redis-cli of its own: nobody waits for one that hangs.
side_by_side() {
  while read -r s_host s_port; do
    [ -z "$s_host" ] || {
      answer=$(ask "$s_host" "$s_port" <<QUESTIONS
$questions
QUESTIONS
      )
      [ -z "$answer" ] || printf '%s\n' "$answer"
    } &
  done <<SENTINELS
$SENTINELS
SENTINELS
  wait
}

nl='
'
hangs=no # one of them does, as far as we know

# field NAME: sets `value`, what stands in `table` below a name. The shell's own means, for it reads lines byte by byte.
field() {
  value=${table#*"$nl$1$nl"}
  value=${value%%"$nl"*}
}

named='' # by the look before the first

# ask_sentinels: sets answers, epoch, named ("host port" at the highest epoch), votes (Sentinels that name it at
# that epoch), latest (Sentinels at that epoch), busy (one is failing over and nobody is promoted yet), ending (one is
# failing over and waits until the promoted node and its replicas are up), troubled (one takes the master for down), followed (one knows
# of replicas, so that there has been a master), ids (of those that answered).
ask_sentinels() {
  answers=0 epoch=-1 said='' latest=0 busy=no ending=no down=0 troubled=no followed=no ids=''
  note_listeners
  if [ "$hangs" = no ]; then
    left=$(one_by_one)
    [ $? -lt 124 ] || hangs=yes # 124, or 143 where timeout is BusyBox'
  fi
  [ "$hangs" = no ] || left=$(side_by_side)
  # The master's table, names and values in turn, is behind an id and the address that the Sentinel tells to clients.
  begins="${nl}name$nl$MASTER_NAME${nl}ip$nl"
  left=$nl$left$nl
  while :; do
    case $left in *"$begins"*) ;; *) break ;; esac
    before=${left%%"$begins"*} left=${left#*"$begins"}
    table="${nl}ip$nl$left"
    r_port=${before##*"$nl"} before=${before%"$nl"*}
    r_host=${before##*"$nl"} before=${before%"$nl"*}
    r_id=${before##*"$nl"}
    answers=$((answers + 1)) ids="$ids $r_id"
    # In a failover the table still holds the old address: when the two differ the new master was promoted already.
    moved=no
    field ip
    [ "$value" = "$r_host" ] || moved=yes
    field port
    [ "$value" = "$r_port" ] || moved=yes
    field flags
    case ",$value,$moved" in
      *,failover_in_progress,*yes) ending=yes ;;
      *,failover_in_progress,*) busy=yes ;;
    esac
    case ",$value," in *,s_down,*) down=$((down + 1)) ;; esac
    case ",$value," in *,o_down,*) troubled=yes ;; esac
    field num-slaves
    [ "$value" = 0 ] || followed=yes
    field config-epoch
    if [ "$value" -gt "$epoch" ]; then epoch=$value said='' latest=0; fi
    if [ "$value" -eq "$epoch" ]; then said="$said$r_host $r_port;" latest=$((latest + 1)); fi
  done
  [ "$answers" -lt "$SENTINEL_COUNT" ] || hangs=no # it was busy
  # One Sentinel that cannot reach the master can do nothing alone; as many as the quorum can begin a failover.
  if [ "$down" -ge "$QUORUM" ]; then troubled=yes; fi
  most_said
}

# Which of those that were said at the highest epoch most often; of two as often the one of the last time, so that what
# is said of it does not change with who answers first.
most_said() {
  votes=0 before=$named named='' left=$said
  while [ -n "$left" ]; do
    one=${left%%;*} left=${left#*;} times=0 others=$said
    while [ -n "$others" ]; do
      [ "${others%%;*}" != "$one" ] || times=$((times + 1))
      others=${others#*;}
    done
    if [ "$times" -gt "$votes" ] || { [ "$times" -eq "$votes" ] && [ "$one" = "$before" ]; }; then
      votes=$times named=$one
    fi
  done
}

# trusted "HOST PORT": may this node follow that master? It would say its password there. Whoever copies a master is a replica to the
# Sentinels, and may have been promoted.
trusted() {
  [ -s "$secret_file" ] || return 0
  case "$REDIS_NODES
" in *" $1
"*) return 0 ;; esac
  # One that is adopted (`vedette adopt`) has our users. Nobody tells a container of it: that goes on with the one that it has copied.
  [ "$1" = "${GUEST:-}" ] || { [ -n "${COPIES_ON:-}" ] && [ "$1" = "$(recorded_master)" ]; }
}

# --------------------------------------------------------------------------------------------- our own records

# The master that our configuration file follows, "host port", or nothing if it says that we are one.
recorded_master() {
  # shellcheck disable=SC2016 # $ addresses sed's last line
  sed -n -e 's/"//g' -e '/^replicaof /{s///;h;}' -e '/^slaveof /{s///;h;}' -e '${x;p;}' "$CONF"
}

# record ROLE "HOST PORT" EPOCH: what we are started as, to be compared at the next start. Fails when the disk does
# not take it: with the old configuration the server would start in another role.
record() {
  if [ "$1" = replica ]; then line="replicaof $2"; else line=''; fi
  # cat reports a failed write. The status of the group would hide it, and a truncated configuration would replace the complete one.
  # shellcheck disable=SC2086 # ids is a list of words
  [ -r "$CONF" ] &&
    { grep -v -e '^replicaof ' -e '^slaveof ' "$CONF"; [ -z "$line" ] || printf '%s\n' "$line"; } | cat >"$CONF.tmp.$$" &&
    stage "$node_dir/started" "$3 $1 $2" &&
    stage "$node_dir/sentinels" $ids &&
    commit "$CONF" "$node_dir/started" "$node_dir/sentinels"
}

# sync_directories: makes renames and deletions durable before the server starts. A force or clean-stop file that reappeared after a power
# cut would apply to the next start. Errors are ignored, because some file systems cannot sync a directory.
sync_directories() { sync "$node_dir" "$DATA_DIR" "${FORCE_FILE%/*}" "${clean_stop%/*}" 2>/dev/null; }

unrecorded() { wait_because "cannot write its records into $node_dir: is the disk full, or not ours to write?"; }

# acquainted: are a majority of the Sentinels the same that this node met at its last start? A Sentinel that lost its
# state comes back with another id.
acquainted() {
  [ -s "$node_dir/sentinels" ] || return 1
  same=0 met=' '
  while read -r id; do met="$met$id "; done <"$node_dir/sentinels"
  for id in $ids; do
    case $met in *" $id "*) same=$((same + 1)) ;; esac
  done
  [ "$same" -ge "$MAJORITY" ]
}

# The lowest config epoch that the Sentinels must have if they know at least what this node has lived through. A
# configuration that says something else than we were started with was rewritten by a failover in between.
# Prints nothing if the record is empty or damaged: the epoch is unknown then.
lived_epoch() {
  [ -e "$node_dir/started" ] || { echo 0; return; }
  read -r at role rest <"$node_dir/started" || return # fails without the final newline
  case $at in '' | *[!0-9]* | 0?*) return ;; esac
  now=$(recorded_master)
  case $role in
    master) [ -z "$now" ] && echo "$at" || echo $((at + 1)) ;;
    # No Sentinel decided that: if they turned us back into a replica, it shows no later epoch than theirs.
    forced) echo "$at" ;;
    replica) [ "$now" = "$rest" ] && echo "$at" || echo $((at + 1)) ;;
  esac
}

has_data() {
  if [ "$APPEND_ONLY" = yes ]; then
    # With appendonly on Redis reads the append-only directory alone: a dump.rdb beside it is not data.
    # (Redis before 7 kept a single file.)
    [ -s "$DATA_DIR/$AOF_FILE" ] || holds_files "$DATA_DIR/$AOF_DIR"
  else
    [ -s "$DATA_DIR/$RDB_FILE" ]
  fi
}

# A data set has a name, so that records of what this node held are not taken for what it holds after a wipe.
name_data() {
  if ! has_data || [ ! -s "$DATA_DIR/vedette-data-id" ]; then
    read -r name 2>/dev/null </proc/sys/kernel/random/uuid || name=$(date +%s)-$$
    stage "$DATA_DIR/vedette-data-id" "$name" && commit "$DATA_DIR/vedette-data-id"
  fi
}

# keep_writes: sets the append-only files of a master aside that comes back as a replica: it empties them for the data of the new
# master, who may never have got the last writes. A second name costs nothing; `vedette lost-writes` reads them from there. The epoch
# before it tells them from what the node left when it was master before.
keep_writes() {
  [ -z "$(recorded_master)" ] || return 0
  kept=$DATA_DIR/held/lost-writes
  for file in "$DATA_DIR/$AOF_DIR"/*; do
    name=$epoch.${file##*/}
    # The supervisor may create the same link concurrently, so a separate rm and ln could fail.
    [ ! -f "$file" ] || { (umask 077 && mkdir -p "$kept") && ln -f "$file" "$kept/$name"; } ||
      say "cannot set $file aside: what it wrote last and $named never got is lost"
  done
}

# only_unread_data: is there nothing but an RDB that Redis will not read? Sets `unread` to say so.
only_unread_data() {
  unread="its data is in $RDB_FILE alone, which Redis does not read with an append-only file switched on: it would start empty; switch that off, start, and switch it on while the cluster runs"
  [ "$APPEND_ONLY" = yes ] && ! has_data && [ -s "$DATA_DIR/$RDB_FILE" ]
}

# peer_says NAME HOST PORT: "NAME keys role priority"; nothing if it does not answer or still loads.
peer_says() {
  ask "$2" "$3" INFO </dev/null | awk -F: -v name="$1" '
    { sub(/\r$/, "") }
    $1 == "loading" { loading = $2 }
    $1 == "role" { role = $2 }
    $1 == "slave_priority" { priority = $2 }
    $1 ~ /^db[0-9]+$/ { split($2, part, /[=,]/); keys += part[2] }
    END { if (loading == "0") print name, keys + 0, role, priority + 0 }'
}

all_peers() {
  note_listeners
  while read -r p_name p_host p_port; do
    [ -z "$p_name" ] || [ "$p_name" = "$NODE" ] || peer_says "$p_name" "$p_host" "$p_port" &
  done <<NODES
$REDIS_NODES
NODES
  wait
}

# ask_peers: sets peers, heard (finished loading and answered), with_data (one that holds keys, and how many),
# promotable (one that was synced with us in this life and may be promoted).
ask_peers() {
  peers=$(printf '%s\n' "$REDIS_NODES" | awk -v own="$NODE" '$1 != "" && $1 != own { n++ } END { print n + 0 }')
  heard=0 with_data='' promotable=''
  while read -r p_name p_keys p_role p_priority; do
    [ -n "$p_name" ] || continue
    heard=$((heard + 1))
    [ "$p_keys" -eq 0 ] || with_data="$p_name holds $p_keys keys"
    [ "$p_keys" -eq 0 ] || [ "$p_role" != slave ] || [ "$p_priority" -eq 0 ] || promotable=$p_name
  done <<REPLIES
$(all_peers)
REPLIES
}

# knows_better: did ask_peers find a node that has data which this one lacks? Sets better, its "host port".
knows_better() {
  better_name=${with_data%% *}
  better_name=${better_name:-$promotable}
  better=$(printf '%s\n' "$REDIS_NODES" | awk -v name="$better_name" 'name != "" && $1 == name { print $2, $3 }')
  [ -n "$better" ]
}

# held: has somebody asked the Sentinels for a failover of this node, and not said yet that it is over?
held() {
  [ -s "$HOLD_FILE" ] || return 1
  hold_until=0
  read -r hold_until hold_reason <"$HOLD_FILE"
  # For an hour or more nobody asks: the clock has been set back since.
  hold_left=$((${hold_until:-0} - $(date +%s)))
  [ "$hold_left" -gt 0 ] && [ "$hold_left" -lt 3600 ]
}

# May it have lost what it had acknowledged?
lacks_writes() { [ "$APPEND_ONLY" != yes ] && [ ! -e "$clean_stop" ]; }

# last_resort: is this the node that was promoted last, by the word of every Sentinel that has heard of it, with all others
# down? Sentinels speak with one another through the nodes: without one that is up they would never agree.
last_resort() {
  [ "$named" = "$ADDRESS" ] && [ "$votes" -eq "$latest" ] && ask_peers && [ "$heard" -eq 0 ]
}

# newborn: has `vedette up` seen just now that no node of this cluster holds any data? Then nobody has to be up to say so.
newborn() {
  [ "$epoch" -eq 0 ] && [ "$followed" = no ] && [ -s "$node_dir/newborn" ] || return 1
  read -r newborn_until <"$node_dir/newborn"
  [ "${newborn_until:-0}" -gt "$(date +%s)" ] && ! has_data && ! only_unread_data
}

unknown_sentinels() { [ "$epoch" -eq 0 ] && ! acquainted; }

# may_be_master: named by the Sentinels, may we? Sets `reason` when not.
may_be_master() {
  reason=''
  if held; then
    reason="it is held back from starting as master: $hold_reason"
    return 1
  fi
  follows=$(recorded_master)
  # A Sentinel that ends its failover has seen this node as master, whatever was written down of it.
  if [ -n "$follows" ] && [ "$ending" = no ]; then
    reason="the Sentinels name it master, but by its own record it followed $follows: the Sentinels may have lost their state"
    return 1
  fi
  if newborn; then return 0; fi
  peers=0 heard=0 with_data='' promotable=''
  # Only if something below depends on what they say: peers in containers, or on machines, that are not there yet do not
  # refuse, and the master would wait.
  if ! has_data || lacks_writes || unknown_sentinels; then ask_peers; fi
  if ! has_data; then
    if [ -n "$with_data" ]; then
      reason="its data directory is empty while $with_data: as master it would empty every replica; the Sentinels must promote a node that has the data"
    elif only_unread_data; then
      reason=$unread
    elif [ "$epoch" -gt 0 ]; then
      reason="its data directory is empty although config epoch $epoch shows that there was data"
    elif [ "$heard" -lt "$peers" ]; then
      reason="its data directory is empty, and $((peers - heard)) of $peers other nodes have not said yet that they are empty too"
    fi
  elif lacks_writes && [ -n "$promotable" ]; then
    reason="it keeps no append-only file and did not stop cleanly, so $promotable may hold newer writes: the Sentinels must decide"
  elif unknown_sentinels && [ $(((heard + 1) * 2)) -le $((peers + 1)) ]; then
    # Sentinels that we have never met and that know of no failover may have lost their state. Nodes that lived
    # through a failover refuse such Sentinels and stay silent, so a majority that answers shows that there was none.
    reason="the Sentinels know of no failover (config epoch 0) and are not the ones this node knew, and only $heard of $peers other nodes are up to confirm that there was none"
  fi
  [ -z "$reason" ]
}

# --------------------------------------------------------------------------------------------------- after start

alive() { kill -0 "$server" 2>/dev/null && identify "$server" && [ "$identity" = "$server_identity" ]; }

# own_state: sets `state`, our role and link as Redis tells them: master, "slave up", slave; empty while it loads.
own_state() {
  state=''
  note_listeners
  # Each line with an end before it: there are names that end with another (async_loading).
  info="
$(ask_self INFO)"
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
  tell_self "CONFIG SET min-replicas-max-lag $MIN_REPLICAS_MAX_LAG" "CONFIG SET min-replicas-to-write $MIN_REPLICAS" "$@"
}

# note_time: sets `now`, in centiseconds since the machine's start; where that is not told, of the wall clock and in whole seconds.
note_time() {
  if read -r now _ 2>/dev/null </proc/uptime; then now=${now%.*}${now#*.}; else now=$(date +%s)00; fi
  # In its first second, which a container may have as well, that begins with a 0 and would be an octal number.
  case $now in 0*) now=$((1$now - 1000)) ;; esac
}

# settle: runs beside the server until the node may take writes (as master) or be promoted (as replica).
# The steward does the same from outside, so nothing stays behind if this process dies.
settle() {
  trap '' HUP
  hangs=no
  confirmed=0 since=0 looks=0
  sleep 0.1 # the server has only just been started
  while alive; do
    own_state
    case $state in
      'slave up')
        # Demoted behind the fence or started as a replica: both settings are its own again now.
        lift_fence "CONFIG SET replica-priority $PRIORITY"
        say "is in sync with its master; replica-priority $PRIORITY"
        return
        ;;
      master)
        note_time
        asked=$now
        ask_sentinels
        if [ "$named" = "$ADDRESS" ] && [ "$votes" -ge "$MAJORITY" ] && [ "$busy$ending$troubled" = nonono ] && ! held; then
          if [ "$confirmed" -eq 0 ]; then note_time; since=$now; fi
          confirmed=$((confirmed + 1))
          # More than the second that a forced failover needs to show itself. By the clock: looks take longer on a machine
          # where everything starts at once, and clients wait. Who neither answers nor refuses may be cut off from us alone, and be
          # replacing us: the others hear of that when he next says hello, every two seconds, and once he has seen the new master.
          if [ "$hangs" = no ]; then calm=120; else calm=500; fi
          if [ "$confirmed" -ge 3 ] && [ $((asked - since)) -ge "$calm" ]; then
            lift_fence
            say "is confirmed as master at config epoch $epoch; takes writes"
            return
          fi
        else
          confirmed=0
          if [ -n "$named" ] && [ "$named" != "$ADDRESS" ] && [ "$votes" -ge "$MAJORITY" ] && [ "$busy" = no ] && trusted "$named"; then
            say "the Sentinels moved the master to $named while this node started; follows it"
            tell_self "REPLICAOF $named" 'CONFIG SET replica-priority 0' 'CONFIG REWRITE'
          fi
        fi
        ;;
    esac
    # A master that is away for long need not be asked for so often. Three looks at this distance are as long as a confirmation takes.
    looks=$((looks + 1))
    if [ "$confirmed" -gt 0 ]; then sleep 0.6; elif [ "$looks" -lt 50 ]; then sleep 0.4; else sleep 1; fi
  done
}

become() { # become ROLE "HOST PORT" EPOCH ARGS...: replaces this shell by the server
  role=$1 of=$2 at=$3
  shift 3
  record "$role" "$of" "$at" || { unrecorded; return; }
  name_data
  remove "$WAIT_FILE" "$FORCE_FILE" "$clean_stop" "$node_dir/newborn"
  sync_directories
  identify $$
  server=$$ server_identity=$identity
  # Not a child of the server, which would leave it a zombie.
  (settle &)
  exec "$REDIS_SERVER" "$CONF" "$@"
}

start_redis() {
  remove "$WAIT_FILE"
  patience=${RESTART_GRACE:-}
  # shellcheck disable=SC2153 # FENCE comes from the environment
  fence="--min-replicas-to-write $FENCE --min-replicas-max-lag 10"
  while :; do
    if [ -e "$FORCE_FILE" ] && only_unread_data; then
      wait_because "$unread"
      continue
    elif [ -e "$FORCE_FILE" ]; then
      ask_sentinels
      if [ "$epoch" -lt 0 ]; then epoch=$(lived_epoch); fi
      record forced '' "${epoch:-0}" || { unrecorded; continue; }
      say 'starts as master because it was told to (--force-master), whatever the Sentinels say'
      rm -f "$WAIT_FILE" "$FORCE_FILE" "$clean_stop"
      name_data
      sync_directories
      exec "$REDIS_SERVER" "$CONF" --replica-priority "$PRIORITY" --min-replicas-to-write "$MIN_REPLICAS" --min-replicas-max-lag "$MIN_REPLICAS_MAX_LAG"
    fi
    ask_sentinels
    lived=$(lived_epoch)
    if [ "$answers" -lt "$MAJORITY" ]; then
      wait_because "only $answers of $SENTINEL_COUNT Sentinels answer, and $MAJORITY must name the master"
    elif [ "$votes" -lt "$MAJORITY" ] && ! last_resort; then
      wait_because "the Sentinels do not agree on the master yet (config epoch $epoch: $votes of $SENTINEL_COUNT name $named)"
    elif [ -z "$lived" ] && [ "$named" != "$(recorded_master)" ]; then
      wait_because "its start record $node_dir/started is empty or damaged, so it cannot check whether the Sentinels have lost their state; if $named has the newest data, delete that file or run vedette up --force-master with that node"
    elif [ -n "$lived" ] && [ "$epoch" -lt "$lived" ] && [ "$named" != "$(recorded_master)" ]; then
      wait_because "the Sentinels are at config epoch $epoch, but this node has lived through epoch $lived: they lost their state, and what they say is older than this node's data"
    elif ! trusted "$named"; then
      wait_because "the Sentinels name $named as master, which is no node of this cluster: it would be told the password"
    elif [ "$named" != "$ADDRESS" ]; then
      say "starts as a replica of $named (config epoch $epoch), not to be promoted before it is in sync"
      keep_writes
      # shellcheck disable=SC2086 # three options with a value each
      become replica "$named" "$epoch" --replica-priority 0 --min-replicas-to-write "$MIN_REPLICAS" --min-replicas-max-lag "$MIN_REPLICAS_MAX_LAG"
    elif [ "$busy" = yes ]; then
      wait_because 'a failover is in progress; the Sentinels will name the new master'
    elif may_be_master && [ -n "$patience" ]; then
      # Whoever restarts us (Docker's engine does, within half a second) asks nobody. A steward that asks for a failover of a
      # master that has died must be able to hold us back first.
      sleep "$patience"
      patience=''
    elif [ -z "$reason" ]; then
      say "starts as master (config epoch $epoch), refusing writes until the Sentinels confirm it"
      # shellcheck disable=SC2086 # two options with a value each
      become master '' "$epoch" --replica-priority "$PRIORITY" $fence
    elif [ "$ending" = yes ] && knows_better; then
      # The Sentinel that ends its failover can be asked for nothing before this node is up. As a replica it does no harm,
      # and the Sentinels, who find no master in it, choose one that has the data.
      say "$reason; starts as a replica of $better, so that they can"
      keep_writes
      # shellcheck disable=SC2086 # three options with a value each
      become replica "$better" "$epoch" --replica-priority 0 --min-replicas-to-write "$MIN_REPLICAS" --min-replicas-max-lag "$MIN_REPLICAS_MAX_LAG"
    else
      wait_because "$reason"
    fi
  done
}

# --------------------------------------------------------------------------------------------- the first start

# A container that nobody has prepared makes its working copy itself: the template and the passwords. Later it is left
# as Redis and Sentinel have rewritten it; `vedette up` carries over what a new template changes.
make_working_copy() {
  if [ -s "$CONF" ] || [ -z "${TEMPLATE:-}" ]; then return 0; fi
  if ! [ -r "$TEMPLATE" ]; then
    say "cannot read $TEMPLATE: user $(id -u) needs to read it, and to enter its directory"
    exit 1
  fi
  mkdir -p "$node_dir" && fill_template | replace "$CONF.rendered" && replace "$CONF" <"$CONF.rendered" || {
    say "cannot write $CONF: is the disk full, or the volume not ours to write?"
    exit 1
  }
}

fill_template() {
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
slow_down() {
  least=${START_DOWN_AFTER:-1500}
  awk -v least="$least" -v name="$MASTER_NAME" '
    { for (i = 1; i <= 3; i++) { word[i] = $i; gsub(/"/, "", word[i]) } }
    tolower(word[1]) == "sentinel" && tolower(word[2]) == "down-after-milliseconds" && word[3] == name && $4 + 0 < least {
      $4 = least
      short = 1
    }
    { print }
    END { exit !short }' "$CONF" >"$CONF.tmp.$$"
  case $? in
    0) commit "$CONF" ;;
    1) rm -f "$CONF.tmp.$$" ;;
    *) false ;;
  esac || {
    rm -f "$CONF.tmp.$$"
    say "cannot read or write $CONF: is the disk full, or is it not ours to write?"
    exit 1
  }
}

# A container costs half a second to end and to start, and until its Sentinel is back nobody replaces a master that dies. So this shell stays
# beside it there: told SIGHUP it ends the Sentinel alone, and starts another one when it may.
start_sentinel() {
  slow_down
  [ -n "${REST_FILE:-}" ] || exec "$REDIS_SERVER" "$CONF" --sentinel
  remove "$REST_FILE" "$REST_FILE.rendered" "$REST_FILE.next" "$REST_FILE.next.rendered"
  server='' ending='' resting=''
  trap 'ending=yes; [ -z "$server" ] || kill -TERM "$server"' TERM INT
  trap 'resting=yes; [ -z "$server" ] || kill -TERM "$server"' HUP
  while :; do
    "$REDIS_SERVER" "$CONF" --sentinel &
    server=$!
    identify "$server"
    write "$PID_FILE" "$server $identity $boot"
    # Told in between, when there was none to tell.
    [ -z "$ending$resting" ] || kill -TERM "$server"
    # A signal ends the wait, not the server.
    while wait "$server"; code=$?; kill -0 "$server" 2>/dev/null; do :; done
    server=''
    [ -n "$resting" ] && [ -z "$ending" ] || exit "$code"
    rest
    resting=''
    slow_down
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
  for taken in '' .rendered; do
    [ ! -s "$REST_FILE.next$taken" ] || replace "$CONF$taken" <"$REST_FILE.next$taken" || {
      say "cannot write $CONF: is the disk full, or the volume not ours to write?"
      exit 1
    }
  done
  remove "$REST_FILE.rendered" "$REST_FILE.next" "$REST_FILE.next.rendered"
}

claim_pid_file
make_working_copy
# With an empty configuration the server would start as a master on the default port, without a password.
if [ -e "$CONF" ] && [ ! -s "$CONF" ]; then
  say "$CONF is empty; run vedette up to regenerate it"
  exit 1
fi
case $KIND in
  sentinel) start_sentinel ;;
  redis) start_redis ;;
esac
