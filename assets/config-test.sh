#!/bin/sh
# Runs a config dry run: starts temporary servers with new configurations and prints their logs and replies.
#
#   sh config-test.sh REDIS_SERVER REDIS_CLI DIR
#
# Each directory DIR/N describes one test, with these files:
#   conf      the configuration
#   first     the commands to send after the first start
#   again     the commands to send after a restart from the configuration that the server has rewritten
#   sentinel  optional: if it exists, the server runs as a Sentinel
#   secret    optional: the password
#   user      optional: the ACL user for that password
#   scripts   optional: paths of scripts that must exist but must not run; each becomes a link to `true`
#   check     optional: a second configuration that the server only parses
#
# The configuration specifies the Unix socket `s` in its own directory, and no port. A Redis node opens a loopback port
# only while a test replica syncs from it. The script needs only a POSIX shell, so it can also test the server in a
# container image. It deletes DIR when it finishes.
set -u
umask 077

server=$1 cli=$2 dir=$3
if command -v timeout >/dev/null 2>&1; then timeout_prefix='timeout 10'; else timeout_prefix=''; fi
noop_binary=/bin/true
[ -x "$noop_binary" ] || noop_binary=/usr/bin/true

# start_server LOG_FILE: starts the server in the current directory. Returns 0 once it replies, or 1 if it exits or
# never replies. Sets `unauthenticated_reply` to its reply to a PING without a password.
start_server() {
  local tries
  rm -f s pid exited
  # The inner shell writes its PID and becomes the server. The outer subshell creates `exited` when the server exits.
  # shellcheck disable=SC2016 # the inner shell expands these variables
  (
    sh -c 'echo $$ >pid; exec "$0" "$@"' "$server" conf $mode >"$1" 2>&1 </dev/null
    echo >exited
  ) &
  tries=0
  while [ ! -e exited ]; do
    if [ -S s ]; then
      unauthenticated_reply=$($timeout_prefix "$cli" -s s PING 2>&1 </dev/null)
      # A server that rejects its ACL users exits after it has started listening: `Error: Server closed the connection`.
      case $unauthenticated_reply in *'Could not connect'* | 'Error: '*) ;; *) return 0 ;; esac
    fi
    tries=$((tries + 1))
    if [ "$tries" -gt 1000 ]; then
      echo 'The server is not responding on its Unix socket' >>"$1"
      stop_server KILL
    fi
    sleep 0.01
  done
  return 1
}

# stop_server SIGNAL: signals the server and waits for it to exit. Sends SIGKILL after about 5 s.
stop_server() {
  local tries
  read -r pid <./pid
  kill "-$1" "$pid" 2>/dev/null
  tries=0
  while [ ! -e exited ]; do
    tries=$((tries + 1))
    [ "$tries" -le 1000 ] || kill -KILL "$pid" 2>/dev/null
    sleep 0.005
  done
}

# send_commands: sends the commands on stdin to the server and prints the replies. Authenticates with `user` and
# `secret` if there is a password.
send_commands() {
  if [ -n "$secret" ]; then
    REDISCLI_AUTH=$secret $timeout_prefix "$cli" -s s ${user:+--user "$user"} --no-raw 2>&1
  else
    $timeout_prefix "$cli" -s s --no-raw 2>&1
  fi
}

# query_server COMMAND...: sends one command and prints the reply. Uses stdin, because the command may contain a
# password.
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
  local polls
  polls=0
  until query_server INFO replication | grep -q master_link_status:up; do
    polls=$((polls + 1))
    [ "$polls" -le 300 ] && [ "$(grep -Ec 'Connecting to (MASTER|PRIMARY)' started)" -lt 3 ] || return 1
    sleep 0.05
  done
}

# test_replication: syncs a replica with the original configuration from the running server. Prints `synced` on success,
# and otherwise an error or the replica's log. Runs in a subshell.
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

# has_required_checker: fails with a message if the server is Valkey and lacks the checker that lib/aof-base.sh runs.
has_required_checker() {
  case $("$server" --version 2>/dev/null) in 'Valkey '*) ;; *) return 0 ;; esac
  command -v "${server%server}check-rdb" >/dev/null && return
  echo "${server%server}check-rdb is missing, and a Valkey node needs it to restart; install it next to the server"
  return 1
}

# test_config TEST_DIR: starts the server, sends `first`, restarts it, sends `again` and, for a Redis node, tests
# replication. Writes the output of each step to a file in TEST_DIR.
# Sets `mode`, `secret` and `user` for the functions above. Changes the directory, so call it in a subshell.
test_config() {
  local stop_signal script
  cd "$1" || return
  mode='' stop_signal=TERM secret='' user=''
  [ ! -s secret ] || read -r secret <./secret
  [ ! -s user ] || read -r user <./user
  # Kill a Sentinel: its state is already on disk, and a clean shutdown is slow.
  if [ -e sentinel ]; then mode=--sentinel stop_signal=KILL; fi
  if [ -e scripts ]; then
    while IFS= read -r script; do
      mkdir -p "${script%/*}" && ln -s "$noop_binary" "$script"
    done <scripts
  fi
  [ ! -e check ] || "$server" check $mode >checked 2>&1 </dev/null
  [ -n "$mode" ] || has_required_checker >started || return
  [ -n "$mode" ] || { mkdir replica && cp conf replica/conf; }
  start_server started || return
  printf '%s\n' "$unauthenticated_reply" >unauthenticated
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

# Print each output file under the header "N NAME". Indent its lines, so that they cannot be mistaken for a header.
cd "$dir" || exit
set --
for output_file in */checked */started */unauthenticated */replies */restarted */kept */replicated; do
  [ ! -e "$output_file" ] || set -- "$@" "$output_file"
done
awk 'FNR == 1 { split(FILENAME, part, "/"); print part[1], part[2] } { print "  " $0 }' "$@" </dev/null
cd / && rm -rf "$dir"
