#!/bin/sh
# Brings what Vedette needs and says what it does and why. Prints nothing when all of it is there.
#
#   scripts/bootstrap.sh runtime   what `make up` needs: Redis and its tools, npm packages, the build
#   scripts/bootstrap.sh docker    what `make up RUNTIME=docker` needs: Docker and Compose in the place of Redis
#   scripts/bootstrap.sh test      what `make test` needs: all of it; Docker only where this is Debian and root
#   scripts/bootstrap.sh monitoring   what stands beside: Prometheus and the exporter, unless vedette.yaml says
#                                  `monitoring: off`; Alertmanager and HAProxy where it has one; does without what it
#                                  cannot have
#   scripts/bootstrap.sh lint      what `make lint` needs: ShellCheck, npm packages and the build
#   scripts/bootstrap.sh build     what works without Redis needs: npm packages and the build
#
# (`install-redis MANAGER PACKAGES` and `install-docker PACKAGES` are the parts that need root; the script calls itself
# with them.)
#
# Everything is said on stderr, so that `make status ARGS=--json | jq` works on the first day too.
# POSIX sh on purpose, and as few processes as possible: this runs before every make target.
set -eu

node_minimum=20.19
redis_minimum=6.2

# Where Debian asks whether a package may start its service, where systemd keeps units, and whose packages of Python
# Debian's are. Tests override all.
policy_file=${VEDETTE_POLICY_RC_D:-/usr/sbin/policy-rc.d}
unit_directories=${VEDETTE_UNIT_DIRS:-/etc/systemd/system /lib/systemd/system /usr/lib/systemd/system}
python=${VEDETTE_PYTHON:-/usr/bin/python3}
policy_marker='Temporary, from the installation of Vedette'
owns_policy=no
log_file=

log_message() {
  printf '%s\n' "$*" >&2
}

die() {
  log_message "$@"
  exit 1
}

has_command() {
  command -v "$1" >/dev/null 2>&1
}

is_root_with_apt() {
  has_command apt-get && [ "$(id -u)" -eq 0 ]
}

# at_least 20.20.2 20.19: compares major and minor.
is_version_at_least() {
  major=${1%%.*} rest=${1#*.}
  minor=${rest%%.*}
  required_major=${2%%.*} required_minor=${2#*.}
  case "$major$minor" in '' | *[!0-9]*) return 1 ;; esac
  [ "$major" -gt "$required_major" ] || { [ "$major" -eq "$required_major" ] && [ "$minor" -ge "$required_minor" ]; }
}

# --- Node.js -------------------------------------------------------------------------------------------------

check_node() {
  download_hint='https://nodejs.org/en/download has it for every system.'
  has_command node || die "Vedette needs Node.js $node_minimum or newer, and there is no \`node\` on the PATH. $download_hint"
  node_version=$(node --version)
  is_version_at_least "${node_version#v}" "$node_minimum" ||
    die "Vedette needs Node.js $node_minimum or newer; \`node\` here is $node_version. $download_hint"
}

# shellcheck disable=SC3013 # dash, bash and BusyBox all support -nt
install_npm_packages() {
  lock=node_modules/.package-lock.json
  if [ ! -d node_modules ] || [ ! -f "$lock" ]; then
    reason='node_modules is missing'
  elif [ package-lock.json -nt "$lock" ]; then
    reason='package-lock.json is newer than node_modules'
  else
    return 0
  fi
  has_command npm || die "Vedette needs npm to install its packages ($reason), and there is no \`npm\` on the PATH."
  log_message "Running npm ci ($reason) ..."
  # --include=dev: everything is a development dependency (it is bundled), and NODE_ENV=production would skip it.
  npm ci --include=dev --no-audit --no-fund --loglevel=error >&2 ||
    die 'npm ci failed (see above). Is the package registry reachable? Then run the same make command again.'
  touch "$lock"
}

build_if_stale() {
  newer=
  if [ -f dist/.stamp ]; then
    newer=$(find src scripts/build.mjs scripts/licenses.mjs package.json package-lock.json \
      tsconfig*.json -newer dist/.stamp 2>/dev/null) || newer=unknown
    [ -n "$newer" ] || return 0
  fi
  node scripts/build.mjs >&2 || die 'Building Vedette failed (see above).'
}

# --- Redis ---------------------------------------------------------------------------------------------------

find_missing_redis() {
  missing=
  for binary in redis-server redis-sentinel redis-cli redis-benchmark redis-check-rdb; do
    has_command "$binary" && continue
    # Elsewhere than on Debian it is only another name for `redis-server --sentinel`.
    [ "$binary" = redis-sentinel ] && has_command redis-server && ! has_command apt-get && continue
    missing="$missing $binary"
  done
  missing=${missing# }
}

check_redis_version() {
  redis_version=$(redis-server --version) || die 'redis-server is on the PATH but does not run.'
  redis_version=${redis_version#* v=}
  redis_version=${redis_version%% *}
  is_version_at_least "$redis_version" "$redis_minimum" ||
    die "Vedette needs Redis $redis_minimum or newer (7.0 or newer recommended); \`redis-server\` here is $redis_version." \
      'https://redis.io/docs/latest/operate/oss_and_stack/install/ has newer packages.'
}

# Sets manager, packages and command (what a person with root would type).
choose_redis_packages() {
  if has_command apt-get; then
    manager=apt-get packages=
    for binary in $missing; do
      case $binary in
        redis-server | redis-sentinel) package=$binary ;;
        *) package=redis-tools ;;
      esac
      case " $packages " in *" $package "*) ;; *) packages="$packages $package" ;; esac
    done
    packages=${packages# }
    install_command="sudo apt-get update && sudo apt-get install -y --no-install-recommends $packages"
    services=$(list_new_services "$packages")
    if [ -n "$services" ] && has_command systemctl; then
      # Debian starts what it installs, on the very ports that the cluster wants.
      install_command="$install_command && sudo systemctl disable --now $services"
    fi
  elif has_command dnf; then
    manager=dnf packages=redis install_command='sudo dnf install -y redis'
  elif has_command brew; then
    manager=brew packages=redis install_command='brew install redis'
  else
    die "Vedette needs Redis $redis_minimum or newer on the PATH (missing: $missing), and knows only apt-get, dnf and" \
      'brew to install it. https://redis.io/docs/latest/operate/oss_and_stack/install/ tells how to get it here.'
  fi
}

has_unit() {
  for directory in $unit_directories; do
    [ -e "$directory/$1.service" ] && return 0
  done
  return 1
}

# Of these packages, the services that the installation will bring and that were not there before.
list_new_services() {
  found=
  for package in $1; do
    case $package in
      redis-server | redis-sentinel) candidates=$package ;;
      redis) candidates='redis redis-sentinel' ;;
      docker.io) candidates='docker containerd' ;;
      prometheus | prometheus-* | haproxy) candidates=$package ;;
      swift-proxy) candidates='swift-proxy rsync' ;;
      swift-*)
        candidates=$package
        for part in auditor reaper reconciler reconstructor replicator sharder sync updater; do
          candidates="$candidates $package-$part"
        done
        ;;
      *) candidates= ;;
    esac
    for service in $candidates; do
      has_unit "$service" || found="$found $service"
    done
  done
  printf '%s' "${found# }"
}

install_redis() {
  find_missing_redis
  [ -n "$missing" ] || return 0
  choose_redis_packages
  uid=$(id -u)
  explanation="Vedette runs real Redis processes and these are missing: $missing."
  if [ "$manager" = brew ]; then
    # Homebrew refuses root, and starts no service on its own.
    [ "$uid" -ne 0 ] || die "$explanation Run this as an ordinary user, then make again:" "$install_command"
    log_message "$explanation Running: $install_command"
    brew install redis >&2 || die "brew install redis failed (see above)."
  elif [ "$uid" -eq 0 ]; then
    log_message "$explanation Installing with $manager: $packages"
    trap : INT # Ctrl-C is for the part that has to clean up; we wait until it has
    sh "$self" install-redis "$manager" "$packages" || exit 1
  elif has_command sudo && sudo -n true 2>/dev/null; then
    log_message "$explanation Installing with sudo $manager: $packages"
    trap : INT
    sudo -n env "VEDETTE_POLICY_RC_D=$policy_file" "VEDETTE_UNIT_DIRS=$unit_directories" \
      sh "$self" install-redis "$manager" "$packages" || exit 1
  else
    log_message "$explanation"
    log_message 'Installing them needs root, which this user does not have. Run this, then the same make command again:'
    log_message ''
    log_message "    $install_command"
    log_message ''
    exit 1
  fi
  trap - INT
  hash -r
  find_missing_redis
  [ -z "$missing" ] || die "$manager has finished, but these are still not on the PATH: $missing"
}

# --- Docker --------------------------------------------------------------------------------------------------

find_missing_docker() {
  missing=
  for binary in "$@"; do
    has_command "$binary" || missing="$missing $binary"
  done
  has_command docker-compose || docker compose version >/dev/null 2>&1 || missing="$missing docker-compose"
  missing=${missing# }
}

# Sets packages to what Debian has the missing programs in.
choose_docker_packages() {
  packages=
  for binary in $missing; do
    case $binary in
      docker | dockerd) package=docker.io ;;
      *) package=$binary ;;
    esac
    case " $packages " in *" $package "*) ;; *) packages="$packages $package" ;; esac
  done
  packages=${packages# }
}

install_docker() {
  find_missing_docker docker
  [ -n "$missing" ] || return 0
  explanation="Vedette runs the cluster in containers and these are missing: $missing."
  has_command apt-get || die "$explanation https://docs.docker.com/engine/install/ tells how to get Docker and Compose here."
  choose_docker_packages
  install_command="sudo apt-get update && sudo apt-get install -y --no-install-recommends $packages"
  if [ "$(id -u)" -eq 0 ]; then
    log_message "$explanation Installing with apt-get: $packages"
    sh "$self" install-docker "$packages" || exit 1
  elif has_command sudo && sudo -n true 2>/dev/null; then
    log_message "$explanation Installing with sudo apt-get: $packages"
    sudo -n sh "$self" install-docker "$packages" || exit 1
  else
    log_message "$explanation"
    log_message 'Installing them needs root, which this user does not have. Run this, then the same make command again:'
    log_message ''
    log_message "    $install_command"
    log_message ''
    exit 1
  fi
  hash -r
}

# --- What tests need ------------------------------------------------------------------------------------------

# Each lacking_… sets packages to those of Debian's that this machine has not.

find_packages_for_redis() {
  packages=
  find_missing_redis
  [ -z "$missing" ] || choose_redis_packages
}

# Tests start an engine of their own, which takes root.
find_packages_for_engine() {
  find_missing_docker docker dockerd iptables
  choose_docker_packages
}

# An S3 server, for the tests of backups in a bucket.
find_packages_for_swift() {
  packages=
  for part in proxy account container object; do
    has_command "swift-$part-server" || packages="$packages swift-$part"
  done
  packages=${packages# }
}

# redis-py (and Celery, with ALL=1) for the client guides, strace to slow down a disk, and Chromium for the console.
find_packages_for_test_tools() {
  packages=
  "$python" -c 'import redis' 2>/dev/null || packages=python3-redis
  has_command strace || packages="$packages strace"
  [ "${TEST_ALL:-}" != 1 ] || "$python" -c 'import celery' 2>/dev/null || packages="$packages python3-celery"
  has_command chromium || packages="$packages chromium"
  packages=${packages# }
}

find_packages_for_shellcheck() {
  packages=
  has_command shellcheck || packages=shellcheck
}

install_shellcheck() {
  find_packages_for_shellcheck
  install_optional 'The linter' "$packages" 'The shell script check will fail.'
}

# A run of apt-get takes five seconds before it installs anything, and a new machine lacks six things. Where one package
# cannot be had apt-get installs none; what is still missing afterwards is tried part by part.
install_all_test_packages() {
  all_packages='' group_count=0
  for group in redis monitoring proxy engine swift test_tools shellcheck; do
    "find_packages_for_$group" all
    [ -z "$packages" ] || all_packages="$all_packages $packages" group_count=$((group_count + 1))
  done
  [ "$group_count" -gt 1 ] || return 0
  log_message "The tests run real servers, and need$all_packages. Installing with apt-get (no service is started)."
  sh "$self" install-redis apt-get "${all_packages# }" || log_message 'Trying them part by part.'
}

# install_for_tests LACKING WHAT WITHOUT
install_for_tests() {
  "find_packages_for_$1"
  [ -n "$packages" ] || return 0
  log_message "The tests of $2 need $packages. Installing with apt-get (no service is started)."
  sh "$self" install-redis apt-get "$packages" || log_message "$3"
  hash -r
}

# from_conda_forge PACKAGE=VERSION PROGRAM WHO: what Debian lacks. It goes below node_modules, which takes no root, and so
# after `npm ci`.
install_from_conda_forge() {
  [ ! -x "node_modules/.cache/$2/bin/$2" ] || return 0
  if ! has_command micromamba; then
    log_message "$3 need $1, which Debian lacks and micromamba would install. They will be skipped (CONTRIBUTING.md)."
    return 0
  fi
  log_message "$3 need $1. Installing with micromamba, from conda-forge."
  micromamba create -y -q -p "$PWD/node_modules/.cache/$2" --override-channels -c conda-forge "$1" >&2 ||
    log_message 'They will be skipped.'
}

# All that lies in this directory, and takes no root.
prepare_checkout_for_tests() {
  install_npm_packages
  has_command helm || install_from_conda_forge kubernetes-helm=4.2 helm 'The tests of the chart'
  if [ "${TEST_ALL:-}" = 1 ]; then
    install_from_conda_forge redis-server=8.8 redis-server 'The tests of an upgrade to Redis 8'
    install_from_conda_forge valkey-server=9.1 valkey-server 'The tests of an upgrade to Valkey'
  fi
  build_if_stale
}

prepare_for_tests() {
  if is_root_with_apt; then
    # Side by side, and nothing goes through the pipe: Ctrl-C would not reach a job in the background.
    # With a trap a shell waits for the part that has to clean up.
    trap 'exit 130' INT
    (trap 'exit 130' INT && install_all_test_packages) | prepare_checkout_for_tests
    trap - INT
    hash -r
  fi
  install_redis
  check_redis_version
  install_monitoring all
  install_proxy all
  install_shellcheck
  if is_root_with_apt; then
    install_for_tests engine containers 'They will be skipped.'
  else
    prepare_checkout_for_tests
  fi
  find_packages_for_swift
  install_optional 'The S3 tests' "$packages" 'They will be skipped.'
  find_packages_for_test_tools
  install_optional 'The client, slow disk and console tests' "$packages" 'They will be skipped.'
}

# --- What stands beside the cluster ---------------------------------------------------------------------------

# These take `all`, or `wanted` for what the topology has.
find_packages_for_monitoring() {
  packages=
  [ "$1" = all ] || ! grep -qs '^monitoring: *off' vedette.yaml || return 0
  has_command prometheus || packages=prometheus
  has_command redis_exporter || has_command prometheus-redis-exporter || packages="$packages prometheus-redis-exporter"
  if [ "$1" = all ] || grep -qs '^[^#]*alertmanager: *\($\|{\|#\)' vedette.yaml; then
    has_command alertmanager || has_command prometheus-alertmanager || packages="$packages prometheus-alertmanager"
  fi
  packages=${packages# }
}

find_packages_for_proxy() {
  packages=
  [ "$1" = all ] || { grep -qs '^proxy:' vedette.yaml && ! grep -qs '^proxy: *off' vedette.yaml; } || return 0
  has_command haproxy || packages=haproxy
}

# What watches the cluster is worth having and never a reason to fail.
install_monitoring() {
  find_packages_for_monitoring "$1"
  install_optional 'Metrics and alerts' "$packages" 'The cluster goes without them.'
}

# Neither is what leads clients to the master: `up` says that it is missing.
install_proxy() {
  find_packages_for_proxy "$1"
  install_optional 'The proxy' "$packages" 'The cluster goes without it.'
}

# install_beside WHAT "PACKAGE..." WITHOUT
install_optional() {
  [ -n "$2" ] && has_command apt-get || return 0
  case $1 in *s) verb=need ;; *) verb=needs ;; esac
  if [ "$(id -u)" -eq 0 ]; then
    log_message "$1 $verb $2. Installing with apt-get (no service is started)."
    sh "$self" install-redis apt-get "$2" || log_message "$3"
  elif has_command sudo && sudo -n true 2>/dev/null; then
    log_message "$1 $verb $2. Installing with sudo apt-get (no service is started)."
    sudo -n env "VEDETTE_POLICY_RC_D=$policy_file" "VEDETTE_UNIT_DIRS=$unit_directories" \
      sh "$self" install-redis apt-get "$2" || log_message "$3"
  else
    log_message "$1 $verb $2, which takes root to install. $3 Later:" \
      "sudo apt-get install -y --no-install-recommends $2"
  fi
  hash -r
}

# Is the cluster of this directory one in containers? So it was started, or so its topology file says.
uses_docker() {
  grep -qs '"runtime": "docker"' .vedette/*/cluster.json ||
    grep -qs '^runtime: *docker' vedette.yaml
}

# --- The part that runs as root ------------------------------------------------------------------------------

clean_up() {
  [ "$owns_policy" = no ] || rm -f "$policy_file"
  [ -z "$log_file" ] || rm -f "$log_file"
}

# While the packages are unpacked, Debian must not start redis on 6379 and 26379, nor an engine for mere tests.
forbid_service_start() {
  if [ -e "$policy_file" ]; then
    # Somebody's own policy stays as it is; one of ours is what a `kill -9` of an earlier run left.
    grep -q "$policy_marker" "$policy_file" || return 0
  fi
  owns_policy=yes
  cat >"$policy_file" <<POLICY
#!/bin/sh
# $policy_marker: what Vedette installs does not start by itself.
for word in "\$@"; do
  case \${word%.service} in redis-server | redis-sentinel | docker | docker.socket | containerd | prometheus | prometheus-* | haproxy | swift-* | rsync) exit 101 ;; esac
done
exit 0
POLICY
  chmod 755 "$policy_file"
}

run_apt() {
  DEBIAN_FRONTEND=noninteractive apt-get -qq -o DPkg::Lock::Timeout=120 "$@" >>"$log_file" 2>&1
}

apt_install() {
  updated=no
  # shellcheck disable=SC2086 # a list of words
  if ! run_apt -s install --no-install-recommends $1; then
    : >"$log_file"
    log_message 'Running apt-get update (it does not know these packages yet) ...'
    run_apt update || return 1
    updated=yes
  fi
  # shellcheck disable=SC2086
  run_apt -y install --no-install-recommends $1 && return 0
  [ "$updated" = no ] || return 1
  # Lists that are some weeks old name versions that the mirrors no longer have.
  : >"$log_file"
  log_message 'Running apt-get update (the installation failed; its lists may be old) ...'
  # shellcheck disable=SC2086
  run_apt update && run_apt -y install --no-install-recommends $1
}

# A service of this very installation: not now, and not after the next reboot either.
disable_service() {
  if has_command systemctl; then
    systemctl disable --now "$1" >>"$log_file" 2>&1 || systemctl disable "$1" >>"$log_file" 2>&1 || true
  elif has_command update-rc.d; then
    # Where somebody else's policy is in force, it may have allowed the start.
    [ "$owns_policy" = yes ] || invoke-rc.d "$1" stop >>"$log_file" 2>&1 || true
    update-rc.d "$1" disable >>"$log_file" 2>&1 || true
  fi
}

# install_as_root MANAGER "PACKAGE..."
install_as_root() {
  trap clean_up EXIT
  trap 'exit 129' HUP
  trap 'exit 130' INT
  trap 'exit 143' TERM
  log_file=$(mktemp)
  services=$(list_new_services "$2")
  case $1 in
    apt-get)
      forbid_service_start
      apt_install "$2" || installed=no
      ;;
    dnf)
      # shellcheck disable=SC2086 # a list of words
      dnf install -y -q $2 >>"$log_file" 2>&1 || installed=no
      ;;
    *) die "scripts/bootstrap.sh: no such package manager: $1" ;;
  esac
  # Also after a failure: half of the packages may be there.
  for service in $services; do
    ! has_unit "$service" || disable_service "$service"
  done
  [ "${installed:-yes}" = no ] || return 0
  tail -n 20 "$log_file" >&2
  die "$1 could not install $2 (its last words are above). Is this machine online?"
}

install_docker_as_root() {
  trap clean_up EXIT
  log_file=$(mktemp)
  apt_install "$1" || {
    tail -n 20 "$log_file" >&2
    die "apt-get could not install $1 (its last words are above). Is this machine online?"
  }
}

# --- main ----------------------------------------------------------------------------------------------------

case $0 in */*) script_dir=${0%/*} ;; *) script_dir=. ;; esac
cd "$script_dir/.."
self=$PWD/scripts/bootstrap.sh

case ${1:-} in
  runtime | docker)
    # Root first: who has to type a command should not wait for npm before.
    check_node
    if [ "$1" = docker ] || uses_docker; then
      install_docker
    else
      install_redis
      check_redis_version
    fi
    install_npm_packages
    build_if_stale
    ;;
  test)
    check_node
    prepare_for_tests
    ;;
  monitoring)
    if ! uses_docker; then
      install_monitoring wanted
      install_proxy wanted
    fi
    ;;
  lint | build)
    check_node
    [ "$1" = build ] || install_shellcheck
    install_npm_packages
    build_if_stale
    ;;
  install-redis)
    [ $# -eq 3 ] || die 'usage: scripts/bootstrap.sh install-redis MANAGER "PACKAGE..."'
    install_as_root "$2" "$3"
    ;;
  install-docker)
    [ $# -eq 2 ] || die 'usage: scripts/bootstrap.sh install-docker "PACKAGE..."'
    install_docker_as_root "$2"
    ;;
  *) die 'usage: scripts/bootstrap.sh runtime|docker|test|monitoring|lint|build' ;;
esac
