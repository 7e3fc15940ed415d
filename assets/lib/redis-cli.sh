# Sends commands to Redis nodes and Sentinels, and keeps the password from untrusted listeners.
#
# Reads: node_dir, secret_file, REDIS_CLI, CLI_USER, TLS_CA, TLS_CERT, TLS_KEY, LOCAL_HOST, PORT, SINGLE_HOST,
#        SEPARATE_HOSTS, IN_POD, ADDRESS, KERNEL_NET, MIN_REPLICAS, MIN_REPLICAS_MAX_LAG, FENCE, HOLD_FILE
# Sets:  query_timeout (which callers may change), trusted_uids, local_addresses, trusted_listeners,
#        foreign_listeners

# The limit for each redis-cli call in seconds, so that an unresponsive server cannot block the script.
query_timeout=2
timeout_command=$(command -v timeout)

# From Redis 8.12, redis-cli also verifies the address that it dials, which a certificate for pods or for a renewal need not list.
# Like the nodes' replication, the scripts verify only the CA. Earlier versions reject this option.
cli_tls_option=''
if [ -n "${TLS_CA:-}" ] && "${REDIS_CLI:-false}" --no-verify-hostname --version >/dev/null 2>&1; then cli_tls_option=--no-verify-hostname; fi

proc_net=${KERNEL_NET:-/proc/net}
trusted_uids='' # empty while the listener check is disabled
scans_each_query='' # if set, query_server calls scan_listeners itself

# enable_listener_check: makes query_server connect to a local address only if the listener belongs to root, to this
# user, to SERVER_UID or to the owner of the node directory. Any local user can listen on the port of a stopped node and would receive
# the password. TLS does not replace this check, because redis-cli accepts every certificate that the CA has issued.
# Does nothing without a password, or on a system other than Linux. Exits with 1 if Linux hides its socket table.
enable_listener_check() {
  [ -s "$secret_file" ] || return 0
  if [ ! -r "$proc_net/tcp" ]; then
    [ "$(uname)" = Linux ] || return 0
    log_event fatal "cannot read $proc_net/tcp, which shows whether a local port may receive the password; make it readable for user $(id -u)"
    exit 1
  fi
  # shellcheck disable=SC2012 # stat differs between platforms
  trusted_uids=" 0 $(id -u) ${SERVER_UID:-0} $(ls -ldn "$node_dir" | awk '{ print $3 }') "
  # shellcheck disable=SC2046,SC2005 # echo joins the lines with spaces
  local_addresses=" $(echo $(awk '$1 == "|--" { address = $2 } /host LOCAL/ { print address }' "$proc_net/fib_trie" 2>/dev/null)) "
}

# scan_listeners: sets `trusted_listeners` and `foreign_listeners` to the "HOST:PORT" of each listening socket that a
# trusted user or another user owns. Runs once per poll, not per query, because it starts a subprocess. The kernel prints
# addresses in the CPU's byte order, so each IPv4 address is listed in both orders.
scan_listeners() {
  [ -n "$trusted_uids" ] || return 0
  trusted_listeners=$(awk -v owners="$trusted_uids" '
    function number(hex, n, i) {
      for (i = 1; i <= length(hex); i++) n = n * 16 + index("0123456789ABCDEF", substr(hex, i, 1)) - 1
      return n
    }
    function byte(at) { return number(substr($2, at, 2)) }
    function add_listener() {
      split($2, end, ":")
      port = number(end[2])
      if (length(end[1]) > 8) entry = sprintf("%s:%d ", end[1] ~ /^0*$/ ? "::" : end[1] ~ /^0*(01000000|00000001)$/ ? "::1" : "-", port)
      else entry = sprintf("%d.%d.%d.%d:%d %d.%d.%d.%d:%d ", byte(7), byte(5), byte(3), byte(1), port, byte(1), byte(3), byte(5), byte(7), port)
      if (index(owners, " " $8 " ")) trusted = trusted entry
      else foreign = foreign entry
    }
    BEGIN {
      # Linux lists all listening sockets before the first connection.
      for (table = 1; table < ARGC; table++)
        while ((getline <ARGV[table]) > 0 && ($1 == "sl" || $4 == "0A")) if ($4 == "0A") add_listener()
      print " " trusted "| " foreign
    }' "$proc_net/tcp" "$proc_net/tcp6" 2>/dev/null)
  foreign_listeners=${trusted_listeners#*|} trusted_listeners=${trusted_listeners%|*}
}

# is_local_name HOST: succeeds if a host name or IPv6 address stands for this host: all nodes share the host, the node
# binds to it, or it is the address of this plain host. Containers and pods may share an announced address.
is_local_name() {
  if [ -n "${SINGLE_HOST:-}" ] || [ "$1" = "${LOCAL_HOST:-}" ]; then return 0; fi
  [ -n "${SEPARATE_HOSTS:-}" ] && [ -z "${IN_POD:-}" ] && [ "${ADDRESS:-}" = "$1 ${PORT:-}" ]
}

# is_trusted_listener HOST PORT: succeeds if the password may be sent to this address. Call scan_listeners first.
is_trusted_listener() {
  local wildcard listener
  [ -n "$trusted_uids" ] || return 0
  wildcard=0.0.0.0
  case $1 in
    localhost)
      case $foreign_listeners in *" ::1:$2 "* | *" :::$2 "*) return 1 ;; esac # redis-cli may prefer IPv6
      set -- 127.0.0.1 "$2"
      ;;
    ::1) wildcard=:: ;; # Redis listens with IPV6_V6ONLY, so :: covers IPv6 addresses only
    127.*) ;;
    *)
      case $local_addresses in
        *" $1 "*) ;;
        *)
          is_local_name "$1" || return 0
          # The name may stand for any address of this host, so no other user may listen on the port. The exceptions are
          # 127.0.0.1 and ::1, where an unrelated Redis listens by default.
          for listener in $foreign_listeners; do
            case $listener in 127.0.0.1:* | 1.0.0.127:* | ::1:*) ;; *":$2") return 1 ;; esac
          done
          case $trusted_listeners in *":$2 "*) return 0 ;; *) return 1 ;; esac
          ;;
      esac
      ;;
  esac
  case $trusted_listeners in *" $1:$2 "* | *" $wildcard:$2 "*) ;; *) return 1 ;; esac
}

# query_server HOST PORT [COMMAND...]: runs a command with redis-cli and prints the reply. Prints nothing if the
# listener is untrusted or unreachable. Without COMMAND, reads one command per line from stdin. The password is passed
# in the environment.
# Call this function only in a subshell: it replaces the shell with redis-cli.
query_server() {
  local query_host query_port
  [ -z "$scans_each_query" ] || scan_listeners
  is_trusted_listener "$1" "$2" || return 1
  query_host=$1 query_port=$2
  shift 2
  if [ -n "${TLS_CA:-}" ]; then set -- --tls ${cli_tls_option:+"$cli_tls_option"} --cacert "$TLS_CA" --cert "$TLS_CERT" --key "$TLS_KEY" "$@"; fi
  if [ -n "${CLI_USER:-}" ]; then set -- --user "$CLI_USER" "$@"; fi
  if [ -s "$secret_file" ]; then
    IFS= read -r REDISCLI_AUTH <"$secret_file" # reread each time, because the password can be rotated
    export REDISCLI_AUTH
    set -- --no-auth-warning "$@"
  fi
  if [ -n "${prints_errors:-}" ]; then exec 2>&1; else exec 2>/dev/null; fi
  # Close descriptor 4, or BusyBox's `timeout` would keep the command pipe of connect_to_leader open.
  exec ${timeout_command:+"$timeout_command" "$query_timeout"} "$REDIS_CLI" -h "$query_host" -p "$query_port" "$@" 4>&-
}

# query_self [COMMAND...]: runs query_server against this node. Call it only in a subshell.
query_self() { query_server "${LOCAL_HOST:-127.0.0.1}" "$PORT" "$@"; }

# await_self [COMMAND...]: like query_self, but waits up to 30 s. A loop that only watches the server uses it, because each
# attempt that it gives up costs an overloaded server another TLS handshake. Call it only in a subshell.
await_self() { query_timeout=30 && query_self "$@"; }

# How long a kept connection lasts, in seconds. That bounds a wait for its reply, and its successor has the current password and
# certificate.
KEPT_SECONDS=60
has_kept_connection=''

# run_kept_client: replaces the shell with the redis-cli of keep_connection. Call it only in a subshell.
run_kept_client() { query_timeout=$KEPT_SECONDS prints_errors=yes && query_self; }

# keep_connection: starts a redis-cli that stays connected to this node for query_kept_info, because a process and a TLS handshake
# cost several times as much as the query. Call it just after the server has replied, which shows that it owns its port. Does
# nothing if the file system has no FIFOs. Uses descriptors 7 and 8; redis-cli exits when they are closed.
keep_connection() {
  local fifo_dir reply_line
  fifo_dir=$node_dir/kept-connection
  rm -rf "$fifo_dir"
  { mkdir "$fifo_dir" && mkfifo "$fifo_dir/in" "$fifo_dir/out"; } 2>/dev/null || return 0
  run_kept_client <"$fifo_dir/in" >"$fifo_dir/out" &
  exec 7<>"$fifo_dir/in" 8<"$fifo_dir/out" # 7 is read-write, to avoid SIGPIPE after redis-cli exits
  rm -rf "$fifo_dir"
  has_kept_connection=yes carriage_return=$(printf '\r') reply_line=''
  # The name tells a password rotation and an upgrade that this is not an application (see isInternalClientName).
  echo 'CLIENT SETNAME vedette-observer' >&7
  read -r reply_line <&8
  [ "$reply_line" = OK ] || close_kept_connection
}

# close_kept_connection: makes the kept redis-cli exit.
close_kept_connection() {
  has_kept_connection=''
  exec 7>&- 8<&-
}

# query_kept_info SECTIONS: sets `info` to the reply to INFO on the kept connection, or fails. Closes that connection after any
# error, because redis-cli would reconnect without the listener check.
query_kept_info() {
  local reply_line
  [ -n "$has_kept_connection" ] || return 1
  reply_line=''
  echo "INFO $1" >&7
  IFS= read -r info <&8
  case $info in '# '*)
    # Each line of INFO ends with a carriage return, so the next reply or error marks its end.
    echo 'ECHO end' >&7
    while IFS= read -r reply_line <&8; do
      case $reply_line in *"$carriage_return") info=$info$nl$reply_line ;; ?*) break ;; esac
    done
    ;;
  esac
  [ "$reply_line" != end ] || return 0
  close_kept_connection
  return 1
}

# send_to_self COMMAND...: sends each argument to this node as one command, using a single redis-cli, and prints the
# replies. Use one CONFIG SET per setting: multiple settings require Redis 7.
send_to_self() { printf '%s\n' "$@" | query_self; }

# lift_fence [COMMAND...]: restores the configured min-replicas settings, and then sends the additional commands. Fails
# unless the server replies OK to each. In a cluster that another one has replaced, it sets the fence instead (docs/decisions/takeover.md).
# shellcheck disable=SC2120 # node-runner.sh passes no commands
lift_fence() {
  if [ -e "$HOLD_FILE-fence" ]; then
    set -- 'CONFIG SET min-replicas-max-lag 10' "CONFIG SET min-replicas-to-write $FENCE" "$@"
  else
    set -- "CONFIG SET min-replicas-max-lag $MIN_REPLICAS_MAX_LAG" "CONFIG SET min-replicas-to-write $MIN_REPLICAS" "$@"
  fi
  [ "$(send_to_self "$@" | grep -cx OK)" -eq $# ]
}
