#!/bin/sh
# Starts servers with configurations that nobody has used yet, and shows what they make of them.
#
#   sh rehearse.sh REDIS_SERVER REDIS_CLI DIR
#
# Each directory DIR/N has `conf`, and in `first` and `again` the commands to send before and after a restart from the
# configuration that the server has written back. `sentinel` makes it a Sentinel, `secret` holds its password, `user` who has it, `scripts`
# lists files that must be there and may not run, `check` is a configuration that is only read. The configuration
# names a socket `s` in its own directory and no port; a data node opens a loopback port only while a replica syncs from it. It needs no more than a POSIX shell, so that an image's own
# server can be asked, too. It deletes DIR at its end, which comes within moments.
set -u
umask 077

server=$1 cli=$2 dir=$3
if command -v timeout >/dev/null 2>&1; then timeout_prefix='timeout 10'; else timeout_prefix=''; fi
noop_binary=/bin/true
[ -x "$noop_binary" ] || noop_binary=/usr/bin/true

# begin FILE: starts the server, and returns 0 once it answers, 1 if it has ended. Sets `stranger` to what it tells who
# gives no password.
start_server() {
  rm -f s pid ended
  # A shell of its own writes the pid that the server will have, and another one sees it end.
  # shellcheck disable=SC2016 # they are the inner shell's
  (
    sh -c 'echo $$ >pid; exec "$0" "$@"' "$server" conf $mode >"$1" 2>&1 </dev/null
    echo >ended
  ) &
  tries=0
  while [ ! -e ended ]; do
    if [ -S s ]; then
      unauthenticated_reply=$($timeout_prefix "$cli" -s s PING 2>&1 </dev/null)
      # A server that refuses its users ends when it listens already: `Error: Server closed the connection`.
      case $unauthenticated_reply in *'Could not connect'* | 'Error: '*) ;; *) return 0 ;; esac
    fi
    tries=$((tries + 1))
    if [ "$tries" -gt 1000 ]; then
      echo 'It does not answer on its socket' >>"$1"
      stop_server KILL
    fi
    sleep 0.01
  done
  return 1
}

# finish SIGNAL: ends the server, and has the last word if it will not go.
stop_server() {
  read -r pid <./pid
  kill "-$1" "$pid" 2>/dev/null
  tries=0
  while [ ! -e ended ]; do
    tries=$((tries + 1))
    [ "$tries" -le 1000 ] || kill -KILL "$pid" 2>/dev/null
    sleep 0.005
  done
}

# send: the replies to the commands on stdin, as its owner.
send_commands() {
  if [ -n "$secret" ]; then
    REDISCLI_AUTH=$secret $timeout_prefix "$cli" -s s ${user:+--user "$user"} --no-raw 2>&1
  else
    $timeout_prefix "$cli" -s s --no-raw 2>&1
  fi
}

# query COMMAND...: sends one command. It goes through stdin because it may contain a password.
query_server() { printf '%s\n' "$*" | send_commands; }

# open_port: makes the server listen on a free loopback port, and sets `port`. Replication cannot use a Unix socket.
open_port() {
  for _ in 1 2 3 4 5 6 7 8 9 10; do
    port=$((49152 + $(od -An -N2 -tu2 /dev/urandom) % 16384))
    [ "$(query_server CONFIG SET bind 127.0.0.1 port "$port" repl-diskless-sync-delay 0)" != OK ] || return 0
  done
  return 1
}

# await_sync: returns 0 once the replica has synced, and 1 at its third attempt or after about 15 seconds.
await_sync() {
  polls=0
  until query_server INFO replication | grep -q master_link_status:up; do
    polls=$((polls + 1))
    [ "$polls" -le 300 ] && [ "$(grep -Ec 'Connecting to (MASTER|PRIMARY)' started)" -lt 3 ] || return 1
    sleep 0.05
  done
}

# replicate: syncs a replica with the original configuration from the running server. Prints `synced`, or else the replica's log.
test_replication() (
  password=''
  if [ -z "$secret" ]; then
    # Other local users can reach the port, so it needs a password even if the cluster has none.
    password=$(od -An -N16 -tx1 /dev/urandom | tr -d ' \n')
    [ "$(query_server CONFIG SET requirepass "$password")" = OK ] || { echo 'cannot set a password for the test'; exit; }
  fi
  secret=${password:-$secret}
  open_port || { echo 'cannot open a loopback port for the test'; exit; }
  [ -z "$password" ] || secret=''
  cd replica || exit
  start_server started || { cat started; exit; }
  query_server CONFIG SET tls-replication no >/dev/null
  query_server CONFIG SET bind-source-addr '""' ${password:+masterauth "$password"} >/dev/null
  query_server REPLICAOF 127.0.0.1 "$port" >>started
  if await_sync; then echo synced; else cat started; fi
  stop_server KILL
)

test_config() {
  cd "$1" || return
  mode='' stop_signal=TERM secret='' user=''
  [ ! -s secret ] || read -r secret <./secret
  [ ! -s user ] || read -r user <./user
  # What a Sentinel knows is on its disk already, and it would take its time to leave.
  if [ -e sentinel ]; then mode=--sentinel stop_signal=KILL; fi
  if [ -e scripts ]; then
    while IFS= read -r script; do
      mkdir -p "${script%/*}" && ln -s "$noop_binary" "$script"
    done <scripts
  fi
  [ ! -e check ] || "$server" check $mode >checked 2>&1 </dev/null
  [ -n "$mode" ] || { mkdir replica && cp conf replica/conf; }
  start_server started || return
  printf '%s\n' "$unauthenticated_reply" >stranger
  send_commands <first >replies
  stop_server "$stop_signal"
  start_server restarted || return
  send_commands <again >kept
  [ -n "$mode" ] || test_replication >replicated
  stop_server KILL
}

for test_dir in "$dir"/*/; do
  (test_config "$test_dir") &
done
wait

# Every line of theirs is indented, so that none is taken for one of ours.
cd "$dir" || exit
set --
for output_file in */checked */started */stranger */replies */restarted */kept */replicated; do
  [ ! -e "$output_file" ] || set -- "$@" "$output_file"
done
awk 'FNR == 1 { split(FILENAME, part, "/"); print part[1], part[2] } { print "  " $0 }' "$@" </dev/null
cd / && rm -rf "$dir"
