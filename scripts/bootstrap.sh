#!/bin/sh
# Installs missing dependencies and builds Vedette, and reports each step with its reason. Prints nothing if everything
# is up to date.
#
#   scripts/bootstrap.sh runtime     for `./vedette up`: Redis and its tools, npm packages and the build
#   scripts/bootstrap.sh docker      for `./vedette up --runtime docker`: Docker and Compose instead of Redis
#   scripts/bootstrap.sh test NEED...
#                                    for the tests: Redis, npm packages, the build and each NEED (see test/areas.json).
#                                    A NEED that cannot be installed is only reported.
#   scripts/bootstrap.sh missing NEED...
#                                    prints the packages that these needs still lack to stdout, and installs nothing
#   scripts/bootstrap.sh monitoring  Prometheus and the exporter, unless vedette.yaml has `monitoring: off`;
#                                    Alertmanager and HAProxy if configured. A failed installation is not an error.
#   scripts/bootstrap.sh lint        for `make lint`: ShellCheck, npm packages and the build
#   scripts/bootstrap.sh build       for commands that do not need Redis: npm packages and the build
#
# The script calls itself with `install-redis MANAGER PACKAGES` or `install-docker PACKAGES` for the steps that need
# root. `install-redis` installs any packages without starting their services, not only Redis.
#
# All messages go to stderr, so that `./vedette status --json | jq` also works on the first run. The script runs before
# every command, so it uses POSIX sh and starts as few processes as possible. All variables are global; "Sets" in a
# function's comment lists the results that other functions read.
set -eu

node_minimum=26
redis_minimum=7.0

# Debian's policy script for service starts, the systemd unit directories, and the interpreter that sees Debian's Python
# packages. Tests override all three.
policy_file=${VEDETTE_POLICY_RC_D:-/usr/sbin/policy-rc.d}
unit_directories=${VEDETTE_UNIT_DIRS:-/etc/systemd/system /lib/systemd/system /usr/lib/systemd/system}
python=${VEDETTE_PYTHON:-/usr/bin/python3}
policy_marker='Temporary, from the installation of Vedette'
owns_policy=no
log_file=

# log_message TEXT...: prints a line to stderr.
log_message() {
  printf '%s\n' "$*" >&2
}

# die TEXT...: prints a line to stderr and exits with 1.
die() {
  log_message "$@"
  exit 1
}

# has_command NAME: succeeds if the command is available.
has_command() {
  command -v "$1" >/dev/null 2>&1
}

# is_version_at_least VERSION MINIMUM: compares the major and minor numbers, for example of 26.1.2 and 26.0.
is_version_at_least() {
  major=${1%%.*} rest=${1#*.}
  minor=${rest%%.*}
  required_major=${2%%.*} required_minor=${2#*.}
  case "$major$minor" in '' | *[!0-9]*) return 1 ;; esac
  [ "$major" -gt "$required_major" ] || { [ "$major" -eq "$required_major" ] && [ "$minor" -ge "$required_minor" ]; }
}

# --- Node.js -------------------------------------------------------------------------------------------------

# check_node: exits with an error unless Node.js `node_minimum` or later is on the PATH.
check_node() {
  download_hint='Download it from https://nodejs.org/en/download'
  has_command node || die "Vedette requires Node.js $node_minimum or newer, but \`node\` was not found on the PATH. $download_hint"
  node_version=$(node --version)
  is_version_at_least "${node_version#v}" "$node_minimum.0" ||
    die "Vedette requires Node.js $node_minimum or newer, but \`node\` is version $node_version. $download_hint"
}

# install_npm_packages: runs `npm ci` if node_modules is missing or older than package-lock.json.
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
  has_command npm || die "Vedette requires npm to install its dependencies ($reason), but \`npm\` was not found on the PATH."
  log_message "Running npm ci ($reason) ..."
  # All packages are development dependencies, because they are bundled. Without --include=dev, NODE_ENV=production
  # would skip them.
  npm ci --include=dev --ignore-scripts --no-audit --no-fund --loglevel=error >&2 ||
    die 'npm ci failed (see above). Check that the package registry is reachable, then run the same command again.'
  touch "$lock"
}

# build_if_stale: runs the build unless dist/.stamp is at least as new as all its inputs.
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

# find_missing_redis: sets `missing` to the Redis binaries that are not on the PATH.
find_missing_redis() {
  missing=
  for binary in redis-server redis-sentinel redis-cli redis-benchmark redis-check-rdb; do
    has_command "$binary" && continue
    # Only Debian packages redis-sentinel separately. Elsewhere it is an alias for `redis-server --sentinel`.
    [ "$binary" = redis-sentinel ] && has_command redis-server && ! has_command apt-get && continue
    missing="$missing $binary"
  done
  missing=${missing# }
}

# check_redis_version: exits with an error unless redis-server is version `redis_minimum` or later.
check_redis_version() {
  redis_version=$(redis-server --version) || die 'redis-server is on the PATH but failed to run.'
  redis_version=${redis_version#* v=}
  redis_version=${redis_version%% *}
  is_version_at_least "$redis_version" "$redis_minimum" ||
    die "Vedette requires Redis $redis_minimum or newer, but \`redis-server\` is version $redis_version." \
      'For newer packages, see https://redis.io/docs/latest/operate/oss_and_stack/install/'
}

# choose_redis_packages: selects the packages for the binaries in `missing`. Exits if no supported package manager
# exists. Sets `manager`, `packages` and `install_command` (the command for a manual installation).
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
      # Debian starts the services that it installs, and they would occupy the cluster's ports.
      install_command="$install_command && sudo systemctl disable --now $services"
    fi
  elif has_command dnf; then
    manager=dnf packages=redis install_command='sudo dnf install -y redis'
  elif has_command brew; then
    manager=brew packages=redis install_command='brew install redis'
  else
    die "Vedette requires Redis $redis_minimum or newer on the PATH (missing: $missing), and can install it only with apt-get," \
      'dnf or brew. To install it manually, see https://redis.io/docs/latest/operate/oss_and_stack/install/'
  fi
}

# has_unit SERVICE: succeeds if a systemd unit file exists for the service.
has_unit() {
  for directory in $unit_directories; do
    [ -e "$directory/$1.service" ] && return 0
  done
  return 1
}

# list_new_services "PACKAGE...": prints the services that these packages may add and that do not exist yet.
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

# install_redis: installs the missing Redis binaries with Homebrew, as root or with passwordless sudo. Otherwise prints
# the command for a manual installation and exits with 1.
install_redis() {
  find_missing_redis
  [ -n "$missing" ] || return 0
  choose_redis_packages
  uid=$(id -u)
  explanation="Vedette requires these Redis binaries, which are missing: $missing."
  if [ "$manager" = brew ]; then
    # Homebrew refuses to run as root, and does not start services.
    [ "$uid" -ne 0 ] || die "$explanation Run this command as a non-root user, then try again:" "$install_command"
    log_message "$explanation Running: $install_command"
    brew install redis >&2 || die "brew install redis failed (see above)."
  elif [ "$uid" -eq 0 ]; then
    log_message "$explanation Installing with $manager: $packages"
    trap : INT # on Ctrl-C, wait for the child process to clean up
    sh "$self" install-redis "$manager" "$packages" || exit 1
  elif has_command sudo && sudo -n true 2>/dev/null; then
    log_message "$explanation Installing with sudo $manager: $packages"
    trap : INT
    sudo -n env "VEDETTE_POLICY_RC_D=$policy_file" "VEDETTE_UNIT_DIRS=$unit_directories" \
      sh "$self" install-redis "$manager" "$packages" || exit 1
  else
    log_message "$explanation"
    log_message 'Installing them requires root access. Run this command, then try again:'
    log_message ''
    log_message "    $install_command"
    log_message ''
    exit 1
  fi
  trap - INT
  hash -r
  find_missing_redis
  [ -z "$missing" ] || die "$manager finished, but these binaries are still not on the PATH: $missing"
}

# --- Docker --------------------------------------------------------------------------------------------------

# find_missing_docker BINARY...: sets `missing` to the binaries that are not on the PATH, plus docker-compose if Compose
# is unavailable.
find_missing_docker() {
  missing=
  for binary in "$@"; do
    has_command "$binary" || missing="$missing $binary"
  done
  has_command docker-compose || docker compose version >/dev/null 2>&1 || missing="$missing docker-compose"
  missing=${missing# }
}

# choose_docker_packages: sets `packages` to the Debian packages for the binaries in `missing`.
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

# install_docker: installs Docker and Compose with apt-get if they are missing. Without apt-get or root access, prints
# instructions and exits with 1.
install_docker() {
  find_missing_docker docker
  [ -n "$missing" ] || return 0
  explanation="The Docker runtime requires these binaries, which are missing: $missing."
  has_command apt-get || die "$explanation To install Docker and Compose, see https://docs.docker.com/engine/install/"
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
    log_message 'Installing them requires root access. Run this command, then try again:'
    log_message ''
    log_message "    $install_command"
    log_message ''
    exit 1
  fi
  hash -r
}

# --- Test dependencies -----------------------------------------------------------------------------------------

# find_packages_for_need NEED: sets `packages` to the missing packages of NEED. If they come from conda-forge, sets
# `conda_prefix` to their directory, and otherwise to an empty string. Exits if NEED is unknown.
find_packages_for_need() {
  packages='' conda_prefix=''
  case $1 in
    monitoring) find_packages_for_monitoring all ;;
    docker)
      find_missing_docker docker dockerd iptables
      choose_docker_packages
      ;;
    swift) # the S3 server of the backup tests
      for part in proxy account container object; do
        has_command "swift-$part-server" || packages="${packages:+$packages }swift-$part"
      done
      ;;
    python3-redis) "$python" -c 'import redis' 2>/dev/null || packages=$1 ;;
    python-frameworks) find_conda_package 'celery=5.6 rq=2.4 redis-py=6.4 python=3.12' celery ;;
    django) find_conda_package 'django=5.2 django-redis=6.0 redis-py=6.4 python=3.12' django-admin ;;
    redisearch) dpkg -L redis-redisearch >/dev/null 2>&1 || packages=redis-redisearch ;;
    sidekiq) has_command sidekiq || packages=ruby-sidekiq ;;
    procps) has_command ps || packages=procps ;;
    iproute2) has_command ss || packages=iproute2 ;;
    systemd) has_command systemd-analyze || packages=systemd ;;
    gcc) has_command cc || packages='gcc libc6-dev' ;;
    ansible) has_command ansible-playbook || packages=ansible-core ;;
    busybox | chromium | haproxy | iptables | openssl | python3 | shellcheck | strace) has_command "$1" || packages=$1 ;;
    helm) has_command helm || find_conda_package kubernetes-helm=4.2 helm ;;
    actionlint) has_command actionlint || find_conda_package actionlint=1.7 actionlint ;;
    redis-8) find_conda_package redis-server=8.8 redis-server ;;
    valkey-9) find_conda_package valkey-server=9.1 valkey-server ;;
    *) die "scripts/bootstrap.sh: unknown test dependency: $1" ;;
  esac
}

# find_conda_package "PACKAGE=VERSION..." BINARY: sets `conda_prefix`, and `packages` unless BINARY is installed there.
# The prefix is in node_modules, which needs no root.
find_conda_package() {
  conda_prefix=$PWD/node_modules/.cache/$2
  [ -x "$conda_prefix/bin/$2" ] || packages=$1
}

# install_need NEED: installs the missing packages of NEED. A failure is only reported. A conda-forge package must be
# installed after `npm ci`, which deletes node_modules.
install_need() {
  find_packages_for_need "$1"
  [ -n "$packages" ] || return 0
  if [ -z "$conda_prefix" ]; then
    install_optional 'The checks' "$packages" 'Some checks cannot run.'
  elif has_command micromamba; then
    log_message "The checks need $packages. Installing from conda-forge with micromamba."
    # shellcheck disable=SC2086 # a list of words
    micromamba create -y -q -p "$conda_prefix" --override-channels -c conda-forge $packages >&2 ||
      log_message 'Some checks cannot run.'
  else
    log_message "The checks need $packages, which is not in Debian. Install micromamba, which gets it from conda-forge."
  fi
}

# print_missing_packages NEED...: prints the missing packages to stdout, one line for each incomplete NEED.
print_missing_packages() {
  for need in "$@"; do
    find_packages_for_need "$need"
    [ -z "$packages" ] || printf '%s\n' "$packages"
  done
}

# --- Auxiliary services ----------------------------------------------------------------------------------------

# find_packages_for_monitoring all|wanted: sets `packages` for Prometheus, the exporter and Alertmanager. `wanted`
# includes only the services that vedette.yaml enables.
find_packages_for_monitoring() {
  packages=
  [ "$1" = all ] || ! grep -qs '^monitoring: *off' "$project_dir/vedette.yaml" || return 0
  has_command prometheus || packages=prometheus
  has_command redis_exporter || has_command prometheus-redis-exporter || packages="$packages prometheus-redis-exporter"
  if [ "$1" = all ] || grep -qs '^[^#]*alertmanager: *\($\|{\|#\)' "$project_dir/vedette.yaml"; then
    has_command alertmanager || has_command prometheus-alertmanager || packages="$packages prometheus-alertmanager"
  fi
  packages=${packages# }
}

# install_monitoring: installs the monitoring services that vedette.yaml enables. A failure is only reported, because the
# cluster runs without them.
install_monitoring() {
  find_packages_for_monitoring wanted
  install_optional 'Metrics and alerts' "$packages" 'The cluster will run without metrics and alerts.'
}

# install_proxy: installs HAProxy if vedette.yaml enables the proxy. A failure is only reported, and `vedette up` reports
# the missing proxy too.
install_proxy() {
  grep -qs '^proxy:' "$project_dir/vedette.yaml" && ! grep -qs '^proxy: *off' "$project_dir/vedette.yaml" || return 0
  has_command haproxy || install_optional 'The proxy' haproxy 'The cluster will run without the proxy.'
}

# install_optional SUBJECT "PACKAGE..." FAILURE_MESSAGE: installs packages with apt-get, without starting their
# services. SUBJECT names the feature that needs them. Prints FAILURE_MESSAGE if root is unavailable or the installation
# fails. Does nothing without apt-get.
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
    log_message "$1 $verb $2, but the installation requires root access. $3 To install later, run:" \
      "sudo apt-get install -y --no-install-recommends $2"
  fi
  hash -r
}

# uses_docker: succeeds if the cluster in `project_dir` was started in Docker, or vedette.yaml selects that runtime.
uses_docker() {
  grep -qs '"runtime": "docker"' "$project_dir"/.vedette/*/cluster.json ||
    grep -qs '^runtime: *docker' "$project_dir/vedette.yaml"
}

# --- Steps that run as root ------------------------------------------------------------------------------------

# clean_up: removes the temporary policy script and the log file.
clean_up() {
  [ "$owns_policy" = no ] || rm -f "$policy_file"
  [ -z "$log_file" ] || rm -f "$log_file"
}

# forbid_service_start: installs a temporary policy-rc.d script, so that Debian does not start the new services, such as
# Redis on ports 6379 and 26379 or a Docker engine that only the tests need. Sets `owns_policy`.
forbid_service_start() {
  if [ -e "$policy_file" ]; then
    # Keep an administrator's policy. Replace one with the marker, which an earlier run left behind when it was killed.
    grep -q "$policy_marker" "$policy_file" || return 0
  fi
  owns_policy=yes
  cat >"$policy_file" <<POLICY
#!/bin/sh
# $policy_marker: prevents the newly installed services from starting automatically.
for word in "\$@"; do
  case \${word%.service} in redis-server | redis-sentinel | docker | docker.socket | containerd | prometheus | prometheus-* | haproxy | swift-* | rsync) exit 101 ;; esac
done
exit 0
POLICY
  chmod 755 "$policy_file"
}

# run_apt ARG...: runs apt-get noninteractively and appends its output to `log_file`.
run_apt() {
  DEBIAN_FRONTEND=noninteractive apt-get -qq -o DPkg::Lock::Timeout=120 "$@" >>"$log_file" 2>&1
}

# apt_install "PACKAGE...": installs the packages. Runs `apt-get update` at most once, if the packages are unknown or
# the first attempt fails.
apt_install() {
  updated=no
  # shellcheck disable=SC2086 # a list of words
  if ! run_apt -s install --no-install-recommends $1; then
    : >"$log_file"
    log_message 'Running apt-get update (the packages are not in the package lists) ...'
    run_apt update || return 1
    updated=yes
  fi
  # shellcheck disable=SC2086
  run_apt -y install --no-install-recommends $1 && return 0
  [ "$updated" = no ] || return 1
  # Outdated package lists can refer to versions that the mirrors no longer have.
  : >"$log_file"
  log_message 'Running apt-get update (the installation failed; the package lists may be outdated) ...'
  # shellcheck disable=SC2086
  run_apt update && run_apt -y install --no-install-recommends $1
}

# disable_service SERVICE: stops a newly installed service and disables its start at boot. Ignores errors.
disable_service() {
  if has_command systemctl; then
    systemctl disable --now "$1" >>"$log_file" 2>&1 || systemctl disable "$1" >>"$log_file" 2>&1 || true
  elif has_command update-rc.d; then
    # An administrator's policy may have allowed the service to start.
    [ "$owns_policy" = yes ] || invoke-rc.d "$1" stop >>"$log_file" 2>&1 || true
    update-rc.d "$1" disable >>"$log_file" 2>&1 || true
  fi
}

# install_as_root MANAGER "PACKAGE...": installs the packages with apt-get or dnf, and disables the services that they
# add. On failure, prints the end of the log and exits with 1. Sets `log_file`.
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
    *) die "scripts/bootstrap.sh: unsupported package manager: $1" ;;
  esac
  # Disable the services after a failure too, because some of the packages may have been installed.
  for service in $services; do
    ! has_unit "$service" || disable_service "$service"
  done
  [ "${installed:-yes}" = no ] || return 0
  tail -n 20 "$log_file" >&2
  die "$1 could not install $2 (see its output above). Check the network connection of this host."
}

# install_docker_as_root "PACKAGE...": installs the packages with apt-get, and lets Debian start the Docker engine. On
# failure, prints the end of the log and exits with 1. Sets `log_file`.
install_docker_as_root() {
  trap clean_up EXIT
  log_file=$(mktemp)
  apt_install "$1" || {
    tail -n 20 "$log_file" >&2
    die "apt-get could not install $1 (see its output above). Check the network connection of this host."
  }
}

# --- Main ------------------------------------------------------------------------------------------------------

# The cluster's files are in the caller's directory, which may be outside the checkout.
project_dir=$PWD
case $0 in */*) script_dir=${0%/*} ;; *) script_dir=. ;; esac
CDPATH='' cd "$script_dir/.."
self=$PWD/scripts/bootstrap.sh

case ${1:-} in
  runtime | docker)
    # Run the steps that need root first, so that a user who must install packages manually does not wait for npm.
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
    shift
    check_node
    install_redis
    check_redis_version
    install_npm_packages
    for need in "$@"; do install_need "$need"; done
    build_if_stale
    ;;
  missing)
    shift
    print_missing_packages "$@"
    ;;
  monitoring)
    if ! uses_docker; then
      install_monitoring
      install_proxy
    fi
    ;;
  lint | build)
    check_node
    [ "$1" = build ] || install_need shellcheck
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
  *) die 'usage: scripts/bootstrap.sh runtime|docker|test|missing|monitoring|lint|build' ;;
esac
