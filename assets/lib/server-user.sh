# Runs the server as an unprivileged user when root starts a local cluster. See docs/decisions/root-drops-privileges.md.
#
# Reads: node_dir, SERVER_UID, REDIS_SERVER, CONF, KIND, DATA_DIR, AOF_DIR, AOF_FILE, RDB_FILE, TLS_CA, UNIX_SOCKET
# Sets:  nothing that other files read

# The server's name for node_dir. The user may have no right to search the directories above it, such as /root.
server_node_dir=/proc/self/fd/9

# prepare_server_user: gives the server's files to SERVER_UID, and replaces the paths in CONF with ones that this user can
# open. Does nothing without SERVER_UID. Call it after the last change to those files.
prepare_server_user() {
  local work_dir server_file
  [ -n "${SERVER_UID:-}" ] || return 0
  work_dir=${DATA_DIR:-$node_dir}
  # The comment keeps the real directory for Vedette (restoreDirDirective), until the server rewrites the file.
  set -- -e '\|^dir \./$|!s|^dir .*|# &\ndir ./|' -e 's|^logfile .*|logfile ""|'
  [ -z "${TLS_CA:-}" ] || set -- "$@" -e "s#^\(tls-\(cert\|key\|ca-cert\)-file\) .*#\1 $server_node_dir/\1#"
  sed "$@" "$CONF" >"$CONF.tmp.$$" && commit_files "$CONF" || return 1
  set -- "$CONF"
  [ -z "${TLS_CA:-}" ] || set -- "$@" "$node_dir"/tls-*-file
  if [ "$KIND" = redis ]; then
    for server_file in "$DATA_DIR/$AOF_DIR" "$DATA_DIR/$AOF_FILE" "$DATA_DIR/$RDB_FILE"; do
      [ ! -e "$server_file" ] || set -- "$@" "$server_file"
    done
  fi
  # The server could not remove a socket that it had left while it ran as root.
  [ ! -S "${UNIX_SOCKET:-}" ] || rm -f "$UNIX_SOCKET"
  # With the sticky bit, the server can add files, but not replace those of root, such as start.env.
  chown -hR "$SERVER_UID:$SERVER_UID" "$@" && chgrp "$SERVER_UID" "$node_dir" "$work_dir" && chmod 1770 "$node_dir" "$work_dir"
}

# exec_server ARGS...: replaces this shell with the server. ARGS are additional server options.
exec_server() {
  [ -n "${SERVER_UID:-}" ] || exec "$REDIS_SERVER" "$CONF" "$@"
  cd "${DATA_DIR:-$node_dir}" || exit 1
  exec setpriv --reuid "$SERVER_UID" --regid "$SERVER_UID" --clear-groups --no-new-privs \
    "$REDIS_SERVER" "$server_node_dir/${CONF##*/}" "$@" 9<"$node_dir"
}
