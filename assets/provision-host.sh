#!/bin/sh
# The functions that inspect and provision a plain host. The workstation sends this file over SSH, followed by the calls
# to make, and root runs it (src/features/hosts/host-script.ts).
#
# The print_* functions change nothing. They print one fact per line, as "KIND VALUE...", which host-facts.ts parses.
# All other functions are idempotent.
#
# The users `vedette` and `vedette-server` can replace their directories with links at any time, and can kill or control a
# process that runs as that user. So root reaches the cluster's directories only through `walk_path`, leaves their content
# to `as_owner`, and never gains a permission from the result of such a process.
set -eu
umask 022
export LC_ALL=C PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
cd /

builds_dir=/opt/vedette
unit_dir=/etc/systemd/system

die() {
  echo "$*" >&2
  exit 1
}

# Unlike `echo` in dash, this does not expand `\n`, with which any user could forge a fact through a process's name.
print_line() { printf '%s\n' "$1"; }
has_command() { command -v "$1" >/dev/null; }

# as_user USER COMMAND...: runs a command without root's environment and without the host's lock. See
# src/base/node-options.ts for NODE_OPTIONS.
as_user() {
  local user
  user=$1
  shift
  env -i "PATH=$PATH" LC_ALL=C NODE_OPTIONS=--disable-sigusr1 \
    setpriv --reuid "$user" --regid "$user" --clear-groups --no-new-privs "$@" 9>&-
}
as_vedette() { as_user vedette "$@"; }
as_owner() { if [ "$1" = vedette ]; then shift && as_vedette "$@"; else as_user "$@"; fi; }
is_cluster_user() { [ "$1" = vedette ] || [ "$1" = vedette-server ]; }
as_unprivileged() { as_user 65534 "$@"; }
get_main_pid() { systemctl show --property MainPID --value "$1"; }

# walk_path PATH [create]: enters an absolute path one name at a time, as far as it can. Call it in a subshell, and then
# act on ".", which no rename can replace. It follows a link only in a directory that only root can change. With `create`,
# it creates the missing directories that are not below one of a cluster user. Sets these variables:
#   walked        reached, missing, file, denied (as on NFS with root_squash), or link (also for a replaced directory)
#   here          the path that was entered last; `name` is the last name that was examined
#   delegate      the cluster user that owns a directory above that name, `both`, or nothing
#   link_count    the number of links that were followed
walk_path() {
  local next owner
  cd /
  rest=$1/ here='' delegate='' link_count=0
  while [ -n "$rest" ]; do
    next=${rest%%/*} rest=${rest#*/}
    case $next in '' | .) continue ;; esac
    name=$next walked=link
    owner=$(stat -c %U .) || die "cannot read the owner of $here/"
    if is_cluster_user "$owner"; then
      if [ "${delegate:-$owner}" = "$owner" ]; then delegate=$owner; else delegate=both; fi
    fi
    if [ -L "./$name" ]; then
      [ "$link_count" -lt 40 ] && [ -n "$(find . -maxdepth 0 -user "$(id -u)" ! -perm /022)" ] || return 0
      link_count=$((link_count + 1))
      rest=$(readlink "./$name")/$rest
      case $rest in /*) cd / && here='' ;; esac
      continue
    fi
    [ -e "./$name" ] || [ "${2:-}" != create ] || [ -n "$delegate" ] || mkdir "./$name"
    [ -e "./$name" ] || { walked=missing && return; }
    [ -d "./$name" ] || { walked='file' && return; }
    if [ "$name" = .. ]; then next=${here%/*}; else next=$here/$name; fi
    cd -P "./$name" 2>/dev/null || { walked=denied && return; }
    [ "$(env pwd -P)" = "${next:-/}" ] || return 0 # the shell's own `pwd` may not ask the kernel
    here=$next
  done
  walked=reached
}

is_empty_here() {
  local entry
  entry=$(find . -mindepth 1 -maxdepth 1 ! -name lost+found -print -quit) && [ -z "$entry" ]
}
die_at_link() { die "$1: $here/$name is a symbolic link that a user other than root could have created; inspect and delete it"; }

# --- Facts ------------------------------------------------------------------------------------------------------------

print_system() {
  local tool build release
  echo "time $(date +%s)"
  # shellcheck source=/dev/null
  (. /etc/os-release && echo "os ${ID:-unknown} ${VERSION_ID:-}") || true
  echo "machine $(uname -m)"
  awk '$1 == "MemTotal:" { print "memory", $2 }' /proc/meminfo
  getent passwd vedette vedette-server | awk -F: '{ print "user-shell", $1, $7 == "" ? "/bin/sh" : $7 }'
  echo "ssh-connection ${SSH_CONNECTION:-}"
  [ ! -d /run/systemd/system ] || echo 'tool systemd'
  for tool in apt-get bash flock ip setpriv ss tar; do ! has_command "$tool" || echo "tool $tool"; done
  ip -o address 2>/dev/null | awk '{ sub("/.*", "", $4); print "address", $4 }'
  ! has_command unattended-upgrade || apt-config dump Unattended-Upgrade | awk -F '"' '
    /::Automatic-Reboot "/ { is_on = tolower($2) ~ /^(true|yes|on|1)$/ }
    /::Automatic-Reboot-Time "/ { time = $2 }
    END { if (is_on) print "automatic-reboot", time == "" ? "now" : time }'
  for build in "$builds_dir"/*/node; do [ ! -s "$build" ] || echo "build $(basename "${build%/node}")"; done
  if release=$(command -v vedette) && release=$(readlink -f "$release") && [ -x "${release%/bin/*}/lib/vedette/node" ]; then
    release=${release%/bin/*}/lib/vedette
    echo "release $(sed -n 's/^  "version": "\(.*\)",$/\1/p' "$release/package.json") $release/node"
  fi
}

# print_listeners: prints the address, systemd unit and program of each listening TCP socket.
print_listeners() {
  ss -Hltnp 2>/dev/null | while read -r _ _ _ address _ users; do
    pid=${users#*pid=} program=${users#*\"}
    pid=${pid%%,*}
    case $pid in *[!0-9]*) pid=0 ;; esac # the process's name contains "pid="
    unit=$(sed -n 's|.*/\([^/]*\.service\).*|\1|p' "/proc/$pid/cgroup" 2>/dev/null | tail -n 1)
    print_line "listener $address ${unit:--} ${program%%\"*}"
  done
}

# print_cluster NAME: prints the deployed files and units of a cluster, and the resources of all clusters.
print_cluster() {
  local file pid
  # An empty configuration is a damaged one, not a sign of a new host.
  [ ! -f "/etc/vedette/$1/vedette.yaml" ] || echo "content vedette.yaml $(base64 -w0 "/etc/vedette/$1/vedette.yaml")"
  for file in this-host agent.key environment revision.json build.json; do
    [ ! -s "/etc/vedette/$1/$file" ] || echo "content $file $(base64 -w0 "/etc/vedette/$1/$file")"
  done
  for file in "/etc/vedette/$1"/* "/etc/vedette/$1"/files/* "$unit_dir"/vedette*@"$1".service "$unit_dir/vedette@$1.target" \
    "$unit_dir"/vedette*@"$1".socket "/usr/local/bin/vedette-$1" /etc/needrestart/conf.d/vedette.conf; do
    [ ! -f "$file" ] || echo "file $(sha256sum <"$file" | cut -c-64) $(stat -c '%a %U:%G' "$file") $file"
  done
  for file in /etc/vedette/*/resources; do
    [ ! -f "$file" ] || sed "s|^|resource $(basename "${file%/*}") |" "$file"
  done
  systemctl list-units --plain --no-legend --state active "vedette*@$1.service" "vedette*@$1.socket" "vedette@$1.target" 2>/dev/null | awk '{ print "active", $1 }'
  [ ! -L "$unit_dir/multi-user.target.wants/vedette@$1.target" ] || echo enabled
  pid=$(get_main_pid "vedette-agent@$1.service" 2>/dev/null) || pid=0
  [ "${pid:-0}" = 0 ] || tr '\0' '\n' <"/proc/$pid/environ" | sed -n 's/^VEDETTE_DEPLOYMENT=/deployment /p'
}

# print_directory PATH: prints a directory's owner ("-" if it is missing), its content (empty, used, or link if root cannot
# reach it safely), and its free space (KiB).
print_directory() (
  walk_path "$1"
  owner=- content=empty
  case $walked in
    reached) owner=$(stat -c %U .) && is_empty_here || content=used ;;
    file) owner=$(stat -c %U "./$name") content=used ;;
    denied) [ -n "$rest" ] || owner=$(stat -c %U "./$name") ;;
    link) content='link' ;;
  esac
  print_line "directory $owner $content $(df -Pk . | awk 'NR == 2 { print $4 }') $1"
)

# print_package PACKAGE COMMAND...: prints the package if one of its commands or libraries exists, unless dpkg was interrupted.
print_package() {
  local package command
  package=$1
  shift
  # shellcheck disable=SC2016 # dpkg-query expands the field
  case $(dpkg-query -W -f '${db:Status-Status}' "$package" 2>/dev/null) in half-* | unpacked) return ;; esac
  for command in "$@"; do
    case $command in *.so.*) ldconfig -p | grep -qF "$command " ;; *) has_command "$command" ;; esac || continue
    echo "package $package"
  done
}

# print_used_unit UNIT: prints the unit if it runs or starts at boot.
print_used_unit() {
  ! systemctl show --property ActiveState --property UnitFileState "$1" 2>/dev/null |
    grep -qxE 'ActiveState=(active|activating|reloading)|UnitFileState=enabled' || echo "used-unit $1"
}

# print_absent_unit UNIT: prints the unit if it is neither installed nor masked.
print_absent_unit() { [ "$(systemctl show --property LoadState --value "$1" 2>/dev/null)" != not-found ] || echo "absent-unit $1"; }

# print_boot_port UNIT CONFIG_FILE: prints the port of a Redis or Sentinel unit if it starts at boot.
print_boot_port() {
  [ -f "$2" ] && systemctl --quiet is-enabled "$1" 2>/dev/null || return 0
  print_line "boot-port $1 $(awk '$1 == "port" { port = $2 } END { print port }' "$2")"
}

print_group() { ! getent group "$1" >/dev/null || echo "group $1"; }

print_absent_module() { [ -f "$1" ] || echo "absent-module $1"; }

# print_redis DIRECTORY ENGINE: prints the version of the server in DIRECTORY or on PATH, or else the one that apt
# offers. DIRECTORY may be empty. The engine `redis` also accepts an installed Valkey.
print_redis() {
  local server
  # `upgrade --rollback` may select the copy of a replaced server in the launch directory, which has no redis-cli.
  if (walk_path "${1:-/}/$2-server" && [ "$delegate" = vedette ]); then
    as_vedette "$1/$2-server" --version 2>/dev/null | sed -n 's/.* v=\([0-9.]*\).*/redis-installed \1/p'
    return
  fi
  for name in "$2" valkey; do
    if has_command "${1:+$1/}$name-cli" && server=$(command -v "${1:+$1/}$name-server"); then
      as_unprivileged "$server" --version 2>/dev/null | sed -n 's/.* v=\([0-9.]*\).*/redis-installed \1/p'
      return
    fi
  done
  [ -n "${1:-}" ] || apt-cache policy "$2-server" 2>/dev/null | sed -n 's/^ *Candidate: \([0-9]*:\)\{0,1\}\([0-9][0-9.]*\).*/redis-offered \2/p'
}

# print_distribution_server ENGINE: prints the port of the distribution's ENGINE-server.service if it runs or starts at
# boot, and whether it is unused. A server that requires a password counts as used.
print_distribution_server() {
  local port usage info
  port=$(awk '$1 == "port" { port = $2 } END { print port }' "/etc/$1/$1.conf" 2>/dev/null) || return 0
  usage=unused
  if systemctl --quiet is-active "$1-server.service"; then
    info=$(as_unprivileged timeout 3 "$1-cli" -p "${port:-6379}" INFO 2>/dev/null | tr -d '\r')
    [ "$(echo "$info" | grep -cxE 'role:master|connected_slaves:0|connected_clients:1|loading:0')" = 4 ] || usage=used
    ! echo "$info" | grep -q '^db[0-9]*:keys=' || usage=used
  elif ! systemctl --quiet is-enabled "$1-server.service" 2>/dev/null; then
    return 0
  fi
  # An RDB file without keys has about 90 bytes.
  [ -z "$(find "/var/lib/$1" -type f -size +100c -print -quit 2>/dev/null)" ] || usage=used
  print_line "distribution-server $1-server.service ${port:-6379} $usage"
}

print_resolved() { echo "resolved $1 $(getent ahosts "$1" | awk '!seen[$1]++ { printf "%s ", $1 }')"; }

# print_blocked ADDRESS PORT: prints the port unless it accepts or refuses a connection. A refusal proves that packets
# arrive, so nothing has to listen yet.
print_blocked() {
  local error
  # shellcheck disable=SC2016 # bash expands the arguments
  error=$(timeout 4 bash -c ': <"/dev/tcp/$1/$2"' bash "$1" "$2" 2>&1) && return
  case $error in *refused*) ;; *) echo "blocked $1 $2 $(echo "${error:-timeout}" | sed -n '1 { s/.*: //; p }')" ;; esac
}

# --- Changes ----------------------------------------------------------------------------------------------------------

# lock_host: waits for the scripts of other clusters, and for a script that has outlived its SSH connection.
lock_host() {
  (umask 077 && true >>/run/vedette-host.lock) # any user who can read the file can lock it
  exec 9>/run/vedette-host.lock
  flock --wait 600 9 || die 'another provisioning script has been running on this host for 10 minutes'
}

create_users() {
  local new_user
  for new_user in vedette vedette-server; do
    ! id "$new_user" >/dev/null 2>&1 || continue
    useradd --system --user-group --home-dir /var/lib/vedette --no-create-home --shell /usr/sbin/nologin "$new_user"
    sync -f /etc
  done
}

# mask_units UNIT...: stops the distribution's units, and keeps apt and the next boot from starting them.
mask_units() {
  systemctl --quiet mask --now "$@"
  sync -f "$unit_dir"
}

install_packages() {
  local output
  export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
  # Collect the output, so that a lost connection cannot kill dpkg with SIGPIPE.
  output=$({
    [ -z "$(ls /var/lib/dpkg/updates)" ] || dpkg --configure --pending
    apt-get -qq update || true # an unrelated repository may be broken
    apt-get -qq -o DPkg::Lock::Timeout=300 install --no-install-recommends "$@"
  } 2>&1 9>&-) || die "apt-get install $* failed: $(echo "$output" | tail -n 5)"
  sync -f /usr
}

# allow_overcommit: lets Redis fork for a snapshot when memory is short. Containers cannot change the setting.
allow_overcommit() {
  [ "$(cat /proc/sys/vm/overcommit_memory)" = 0 ] && (echo 1 >/proc/sys/vm/overcommit_memory) 2>/dev/null || return 0
  echo 'vm.overcommit_memory = 1' | base64 | write_file /etc/sysctl.d/60-vedette.conf 644 root:root
}

# finish_build STAGING_DIR BUILD [NODE]: moves an uploaded build into place. NODE is the Node.js binary to use if none
# was uploaded.
finish_build() {
  [ -z "${3:-}" ] || case $3 in "$builds_dir"/*) ln "$3" "$1/node" ;; *) cp "$3" "$1/node" ;; esac
  chmod -R u=rwX,go=rX "$1"
  chmod 755 "$1/node"
  as_unprivileged "$1/node" "$1/dist/vedette.js" --version >/dev/null ||
    die "the Node.js of the workstation does not run on this host; install Vedette's .deb or archive on the workstation"
  sync -f "$1"
  if [ -d "$builds_dir/$2" ]; then rm -rf "$1"; else mv -T "$1" "$builds_dir/$2"; fi
  sync "$builds_dir"
}

require_build() { [ -x "$builds_dir/$1/node" ] || die "$builds_dir/$1 was deleted by another command in the meantime"; }

# create_directory PATH [USER [GROUP]]: creates a directory for a cluster user (default: vedette), or gives it an empty
# one, such as a mount point. GROUP may read the directory.
create_directory() (
  new_owner=${2:-vedette}
  walk_path "$1" create
  [ "$walked" != link ] || die_at_link "cannot create $1"
  if [ -n "$delegate" ] && { [ "$delegate" != "$new_owner" ] || [ -n "${3:-}" ]; }; then
    die "cannot create $1: a directory above it belongs to vedette or vedette-server, who could replace it; give that directory to root"
  fi
  if [ "$walked" = denied ] && [ -z "${3:-}" ]; then
    umask 077 && as_owner "$new_owner" mkdir -p "$1"
    return
  fi
  if [ "$walked" = missing ] && [ -n "$delegate" ]; then
    (umask 077 && as_owner "$new_owner" mkdir -p "$1")
    walk_path "$1"
  fi
  [ "$walked" != link ] || die_at_link "cannot create $1"
  [ "$walked" = reached ] || die "cannot create $1: $here/$name is not a directory that root can enter"
  if [ "$(stat -c %U .)" != "$new_owner" ]; then
    [ -z "$delegate" ] || die "cannot give $1 to the user $new_owner, who could have moved it there; inspect it, and run: chown -h $new_owner: $1"
    is_empty_here || die "cannot give $1 to the user $new_owner: it already contains files; use a new or empty directory"
    if [ -n "${3:-}" ]; then chmod 750 .; else chmod 700 .; fi
    chown "$new_owner:${3:-$new_owner}" .
  fi
  sync -f .
)

# write_file PATH MODE OWNER: replaces a file atomically and durably with the Base64 text on stdin.
write_file() {
  local temporary
  mkdir -p "${1%/*}"
  temporary=${1%/*}/.${1##*/}.tmp
  rm -f "$temporary"
  (umask 077 && base64 -d >"$temporary")
  chmod "$2" "$temporary"
  chown "$3" "$temporary"
  sync "$temporary"
  mv -fT "$temporary" "$1"
  sync "${1%/*}"
}

# validate_config DIR BUILD: prints the result of `vedette validate --json` for a staged configuration, and deletes it.
validate_config() {
  local result
  result=$(as_vedette "$builds_dir/$2/node" "$builds_dir/$2/dist/vedette.js" validate --json -f "$1/vedette.yaml") || true
  rm -rf "$1"
  [ -n "$result" ] && echo "$result"
}

# start_units NAME UNIT...: loads the unit files, and starts the units that are not active. Never restarts a server.
start_units() {
  local target
  target=vedette@$1.target
  shift
  systemctl --quiet enable --no-reload "$target"
  sync -f "$unit_dir"
  systemctl daemon-reload
  systemctl start "$target" "$@"
}

# restart_idle_units UNIT...: restarts the units that still wait for a launch file, so that they get their new settings.
restart_idle_units() {
  local unit
  for unit in "$@"; do
    ! grep -qs 'systemd-unit\.sh' "/proc/$(get_main_pid "$unit")/cmdline" || systemctl restart "$unit"
  done
}

# await_agent UNIT PORT: waits up to a minute until the agent listens.
await_agent() {
  local deadline
  deadline=$(($(date +%s) + 60))
  until ss -Hltnp "sport = :$2" | grep -q "pid=$(get_main_pid "$1"),"; do
    [ "$(date +%s)" -lt "$deadline" ] || die "$1 did not start: $(journalctl --unit "$1" --lines 5 --output cat)"
    sleep 0.2
  done
}

# remove_units UNIT...: stops units in order, and deletes them.
remove_units() {
  local unit
  systemctl stop "$@"
  for unit in "$@"; do rm -f "$unit_dir/$unit"; done
  sync "$unit_dir"
  systemctl daemon-reload
}

# is_build_used DIR: succeeds if a unit, a launcher, a launch file or a process refers to a build.
is_build_used() {
  grep -qsF "$1/" "$unit_dir"/vedette*.service /usr/local/bin/vedette-* /proc/[0-9]*/cmdline && return
  # shellcheck disable=SC2016 # the inner shell expands the arguments
  sed -n -e 's|^state \(.*\)|\1/run|p' -e 's/^launch //p' /etc/vedette/*/resources 2>/dev/null | while read -r launch_dir; do
    as_vedette timeout 5 sh -c 'cat "$1"/*.launch' sh "$launch_dir" 2>/dev/null || true
  done | grep -qF "$1/"
}

prune_builds() {
  local build
  for build in "$builds_dir"/*; do
    [ -f "$build/dist/agent.js" ] || continue # keep the administrator's directories, such as `binaries`
    # Rename it first, so that a partly deleted build does not look installed.
    is_build_used "$build" || mv -T "$build" "$builds_dir/.deleted-$$-${build##*/}"
  done
  rm -rf "$builds_dir"/.deleted-*
  find "$builds_dir" -maxdepth 1 -name '.upload-*' -mmin +60 -exec rm -rf {} + 2>/dev/null || true
}

# kill_cluster NAME: kills a cluster's processes without a switchover or a save, and deletes its units.
kill_cluster() {
  # A killed keepalived would leave the virtual IP on the interface.
  systemctl stop "vedette-keepalived@$1.service" 2>/dev/null || true
  systemctl stop "vedette*@$1.socket" 2>/dev/null || true
  rm -f "$unit_dir"/vedette*@"$1".socket
  rm -f "$unit_dir/multi-user.target.wants/vedette@$1.target" "$unit_dir"/vedette*@"$1".service "$unit_dir/vedette@$1.target"
  # Without its file, a unit has no ExecStop and is not restarted.
  systemctl daemon-reload
  systemctl kill --signal KILL "vedette*@$1.service" 2>/dev/null || true
  systemctl stop "vedette*@$1.service" "vedette@$1.target" 2>/dev/null || true
  systemctl reset-failed "vedette*@$1.service" 2>/dev/null || true
}

# delete_directory PATH: deletes a directory of a cluster user. A mount point is only emptied.
delete_directory() (
  walk_path "$1"
  [ "$walked" != link ] || die_at_link "cannot delete $1"
  for owner in vedette vedette-server; do
    if [ "$walked" = denied ] && as_owner "$owner" test -O "$1" 2>/dev/null; then
      as_owner "$owner" find -H "$1" -mindepth 1 -maxdepth 1 ! -name lost+found -exec rm -rf {} +
    fi
  done
  [ "$walked" = reached ] && owner=$(stat -c %U .) && is_cluster_user "$owner" || return 0
  as_owner "$owner" find . -mindepth 1 -maxdepth 1 ! -name lost+found -exec rm -rf {} +
  # Keep the target of the administrator's link.
  [ "$link_count" != 0 ] || { cd -P .. && rmdir "./$name" 2>/dev/null; } || true
)

# stop_data_node NAME: lets the data node save and exit. A master switches over first.
stop_data_node() {
  ! systemctl --quiet is-active "vedette-redis@$1.service" || systemctl stop "vedette-redis@$1.service"
}

# delete_state_except_data DIR DATA_DIR [USER]: deletes a removed host's passwords, keys and roles. Keeps its data, its
# logs, and the lost writes that only this host may have.
delete_state_except_data() (
  walk_path "$1"
  [ "$walked" != link ] || die_at_link "cannot delete the passwords in $1"
  [ "$walked" = reached ] || [ "$walked" = denied ] || return 0
  as_owner "${3:-vedette}" find -H "$1" \( -path "$2" -o -path "$1/redis/*/data" -o -path "$1/log" -o -path "$1/lost-writes" \) -prune \
    -o ! -type d -exec rm -f {} +
)

# delete_configuration NAME: deletes the launcher and then the configuration, which an interrupted `clean` needs.
delete_configuration() {
  rm -rf "/usr/local/bin/vedette-$1" "/etc/vedette/$1"
  ! rmdir /etc/vedette 2>/dev/null || rm -f /etc/needrestart/conf.d/vedette.conf
  sync
}
