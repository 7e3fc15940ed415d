#!/bin/bash
# Runs disposable hosts with systemd and sshd on one Debian or Ubuntu machine. Requires root.
#
# Usage: scripts/test-hosts.sh COMMAND
#
#   run COMMAND...           Run a command on the hosts' network, with the TEST_HOSTS variables set. If no hosts
#                            are up, start them first and remove them afterward.
#   up                       Start host-1 to host-6. The first call builds their disk image.
#   down                     Remove the hosts and their disks.
#   exec HOST COMMAND...     Run a command as root on a host, without using the network.
#   stop|start HOST          Cut the power, which discards unsynced writes; boot again.
#   reboot HOST              Shut down cleanly and boot again.
#   wipe HOST                Replace the host with a newly installed one at the same address.
#   cut|heal HOST [OTHER]    Drop all packets of a host, or only those between two hosts; undo that.
#   freeze|thaw HOST         Suspend all processes; resume them.
#   limit-cpu|unlimit-cpu HOST
#   limit-disk|unlimit-disk HOST
#
# The hosts run this machine's release, or the one whose code name is in TEST_HOSTS_RELEASE (trixie is Debian 13).
# They share this machine's kernel and clock, and are not a security boundary.
set -euo pipefail
shopt -s nullglob

self=$(readlink -f "$0")
group=vedette-test-hosts # names the network namespace and the cgroups
release=${TEST_HOSTS_RELEASE:-}
cache=/var/cache/$group${release:+/$release}
state=/var/lib/$group

hosts=(host-{1..6})
subnet=10.77.0 # host-N has the address .(10+N), and the workstation has .254
user='admin'
disk_size=4G
limited_cpu_us=5000 # per 100 ms
limited_disk_bytes_per_second=262144

packages=(mmdebstrap e2fsprogs iproute2 nftables openssh-client socat)
host_packages=(systemd systemd-sysv libpam-systemd dbus openssh-server sudo iproute2 nftables procps
  ca-certificates tzdata)

log() { echo "test-hosts: $*" >&2; }

fail() {
  log "$*"
  exit 1
}

# poll_until SECONDS COMMAND...
poll_until() {
  local deadline=$((SECONDS + $1))
  shift
  until "$@"; do
    ((SECONDS < deadline)) || return 1
    sleep 0.3
  done
}

# --- The disk image

install_packages() {
  local package missing=()
  for package in "${packages[@]}"; do
    [[ $(dpkg-query --show --showformat='${db:Status-Status}' "$package" 2>/dev/null) = installed ]] ||
      missing+=("$package")
  done
  ((${#missing[@]})) || return 0
  log "installing ${missing[*]}"
  DEBIAN_FRONTEND=noninteractive apt-get -o DPkg::Lock::Timeout=300 install --yes -qq --no-install-recommends \
    "${missing[@]}" >/dev/null
}

# Prints the sources of this machine's distribution as a sources.list. The relay supports one mirror over HTTP, so this omits
# all mirrors but the first.
list_apt_sources() {
  local id codename
  # shellcheck source=/dev/null
  read -r id codename < <(. /etc/os-release && echo "$ID $VERSION_CODENAME")
  # shellcheck disable=SC2016 # apt-get expands the format
  apt-get indextargets --format 'deb $(REPO_URI) $(RELEASE) $(COMPONENT)' 'Created-By: Packages' "Origin: ${id^}" |
    sed "s/ $codename/ ${release:-$codename}/" |
    awk -F/ '$1 == "deb http:" && $3 !~ /[:@]/ { if (!mirror) mirror = $3; if ($3 == mirror && !seen[$0]++) print }'
}

configure_image() {
  local root=$1
  chroot "$root" useradd --create-home --shell /bin/bash --groups sudo "$user"
  echo "$user ALL=(ALL) NOPASSWD: ALL" >"$root/etc/sudoers.d/$user"
  chroot "$root" systemctl enable systemd-networkd.service systemd-networkd-wait-online.service
  # The hosts have no terminals, and a timer must not lock apt during a test.
  chroot "$root" systemctl mask console-getty.service getty-static.service apt-daily.timer apt-daily-upgrade.timer
  rm -f "$root"/etc/ssh/ssh_host_* "$root/etc/machine-id" "$root/var/lib/dbus/machine-id"
  : >"$root/etc/resolv.conf"
  echo LANG=C.UTF-8 >"$root/etc/default/locale"
}

ensure_image() {
  local root=$cache/root build_log=$cache/build.log
  [[ -n $(list_apt_sources) ]] || apt-get update -qq
  install_packages
  [[ ! -e $cache/disk ]] || return 0
  rm -rf --one-file-system "$root" "$cache/disk.new"
  mkdir -p "$cache"
  list_apt_sources >"$cache/sources.list"
  [[ -s $cache/sources.list ]] || fail "apt has no mirror with an http:// URL on port 80. Add one to /etc/apt/sources.list."
  log "building the disk image, which takes 1 to 3 minutes (log: $build_log)"
  unshare --mount mmdebstrap --mode=root --variant=minbase --include="${host_packages[*]}" \
    --skip=cleanup/apt/lists "" "$root" "$cache/sources.list" >"$build_log" 2>&1 || fail "the build failed; see $build_log"
  configure_image "$root" >>"$build_log" 2>&1
  mkfs.ext4 -q -E assume_storage_prezeroed=1 -d "$root" "$cache/disk.new" "$disk_size" >>"$build_log"
  mv "$cache/disk.new" "$cache/disk"
  rm -rf --one-file-system "$root"
}

# --- Cgroups
# All processes run below one version 2 cgroup, through which this script finds, freezes and kills them.

has_processes() { grep --quiet --no-messages 'populated 1' "$cgroups/$1/cgroup.events"; }
is_empty() { ! has_processes "$1"; }

# join_cgroup DIRECTORY
join_cgroup() {
  mkdir -p "$1"
  echo 0 >"$1/cgroup.procs"
}

try_remove_cgroup() {
  [[ -d $cgroups/$1 ]] || return 0
  echo 1 >"$cgroups/$1/cgroup.kill"
  is_empty "$1" && find "$cgroups/$1" -depth -type d -exec rmdir {} +
}

# Repeats the kill, because a concurrent exec_on_host can join the cgroup afterward, and would stay frozen in it.
remove_cgroup() {
  poll_until 60 try_remove_cgroup "$1" || fail "the processes in $cgroups/$1 did not exit within 60 s"
}

# spawn_in_cgroup NAME COMMAND...
spawn_in_cgroup() (
  join_cgroup "$cgroups/$1"
  cd /
  setsid "${@:2}" >>"$state/log" 2>&1 </dev/null &
)

# Succeeds if a controller is mounted as version 1, in which case the version 2 hierarchy lacks it.
is_v1_controller() { [[ -e /sys/fs/cgroup/$1/tasks ]]; }

enable_v2_controller() {
  echo "+$1" >"$cgroups/../cgroup.subtree_control"
  echo "+$1" >"$cgroups/cgroup.subtree_control"
}

# set_cpu_limit HOST [MICROSECONDS]: a quota starves the host without loading this machine.
set_cpu_limit() {
  has_processes "$1" || return 0
  if is_v1_controller cpu; then
    echo "${2:--1}" >"/sys/fs/cgroup/cpu/$group-$1/cpu.cfs_quota_us"
  elif [[ -n ${2:-} || -e $cgroups/$1/cpu.max ]]; then
    enable_v2_controller cpu
    echo "${2:-max}" >"$cgroups/$1/cpu.max"
  fi
}

# set_disk_limit HOST [BYTES_PER_SECOND]: covers every loop device, because a reboot can change the host's device.
set_disk_limit() {
  local device
  has_processes "$1" || return 0
  for device in /sys/block/loop*/dev; do
    if is_v1_controller blkio; then
      echo "$(<"$device") ${2:-0}" >"/sys/fs/cgroup/blkio/$group-$1/blkio.throttle.write_bps_device"
    elif [[ -n ${2:-} || -e $cgroups/$1/io.max ]]; then
      enable_v2_controller io
      echo "$(<"$device") wbps=${2:-max}" >"$cgroups/$1/io.max"
    fi
  done
}

# --- The network
# A bridge in a separate network namespace connects the hosts. This machine's own network does not change.

in_network() { nsenter --net="/run/netns/$group" -- "$@"; }
get_address() { echo "$subnet.$((10 + ${1#host-}))"; }
get_mirror() { awk -F/ 'NR == 1 { print $3 }' "$cache/sources.list"; }
unplug_host() { in_network ip link delete "$1" 2>/dev/null || true; }

create_network() {
  ip netns add "$group"
  in_network ip link set lo up
  in_network ip link add lan address 02:00:00:00:00:fe type bridge
  in_network ip address add "$subnet.254/24" dev lan
  in_network ip link set lan up
  # A partition drops frames, so links stay up and no connection is reset.
  in_network nft --file - <<END
table bridge cuts {
  set ports { type ifname; }
  set pairs { type ifname . ifname; }
  chain from { type filter hook prerouting priority 0; iifname @ports drop; }
  chain to { type filter hook postrouting priority 0; oifname @ports drop; }
  chain between { type filter hook forward priority 0; iifname . oifname @pairs drop; }
}
END
  # The hosts resolve the mirror to the workstation, which relays port 80 through a Unix socket.
  spawn_in_cgroup relay socat "UNIX-LISTEN:$state/mirror,fork" "TCP:$(get_mirror):80"
  spawn_in_cgroup relay nsenter --net="/run/netns/$group" \
    socat "TCP-LISTEN:80,bind=$subnet.254,fork" "UNIX-CONNECT:$state/mirror"
}

# format_cut HOST [OTHER]: prints the nftables set elements of a partition.
format_cut() {
  printf 'element bridge cuts '
  if (($# == 1)); then echo "ports { \"$1\" }"; else echo "pairs { \"$1\" . \"$2\", \"$2\" . \"$1\" }"; fi
}

# --- The hosts
# A host is systemd in its own PID, mount, network, cgroup, IPC, UTS and time namespaces, on an ext4 image.

get_init_pid() { has_processes "$1/system" && cat "$state/$1/pid"; }

exec_on_host() (
  pid=$(get_init_pid "$1") || fail "$1 is not running"
  join_cgroup "$cgroups/$1/system/exec.scope"
  # The shell forks instead of nsenter, which suspends itself when a shutdown sends SIGSTOP to its child. It would
  # then never reap that child, and the reboot would hang.
  exec nsenter --target "$pid" --all --no-fork -- \
    env -i HOME=/root PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin sh -c 'env "$@"; exit' sh "${@:2}"
)

create_disk() {
  local host=$1
  mkdir -p "$state/$host"
  rm -f "$state/$host"/{disk,host_key,host_key.pub}
  cp --sparse=always "$state/image" "$state/$host/disk"
  ssh-keygen -q -t ed25519 -N '' -C '' -f "$state/$host/host_key"
  {
    flock 9 # a test wipes several hosts at once
    sed -i "/^$host,/d" "$state/known_hosts"
    echo "$host,$(get_address "$host") $(<"$state/$host/host_key.pub")" >>"$state/known_hosts"
  } 9>"$state/known_hosts.lock"
}

# Writes the host's identity at its first boot. The current directory is the host's root.
configure_host() {
  local host=$1
  echo "$host" >etc/hostname
  cp "$state/hosts" etc/hosts
  cp "$state/$host/host_key" etc/ssh/ssh_host_ed25519_key
  cp "$state/$host/host_key.pub" etc/ssh/ssh_host_ed25519_key.pub
  echo "HostKey /etc/ssh/ssh_host_ed25519_key" >etc/ssh/sshd_config.d/host-key.conf
  install -D --mode=600 "$state/key.pub" "home/$user/.ssh/authorized_keys"
  chroot . chown --recursive "$user:" "/home/$user/.ssh"
  # As on a real host, the address appears during the boot, so a unit that binds it too early fails.
  printf '[Match]\nName=eth0\n[Network]\nAddress=%s/24\nLinkLocalAddressing=no\nIPv6AcceptRA=no\n' \
    "$(get_address "$host")" >etc/systemd/network/eth0.network
  tr -d - </proc/sys/kernel/random/uuid >etc/machine-id
  sync --file-system .
}

# Mounts the file systems that systemd expects in a container. The shared kernel's settings are read-only.
mount_kernel_file_systems() {
  local path
  mount -t proc proc proc
  mount --bind proc/sys/net proc/sys/net
  for path in proc/sys proc/sysrq-trigger; do
    [[ -e $path ]] || continue
    mount --rbind "$path" "$path"
    mount -o remount,bind,ro "$path"
  done
  mount -t sysfs -o ro sysfs sys
  mount -t tmpfs -o mode=755 tmpfs run
  mount -t tmpfs -o mode=755 tmpfs dev
  cp --archive /dev/{null,zero,full,random,urandom,tty} dev/
  mkdir dev/pts
  mount -t devpts -o newinstance,ptmxmode=666,mode=620,gid=5 devpts dev/pts
  ln -s pts/ptmx dev/ptmx
  cat /proc/sys/kernel/random/uuid >run/boot_id
  mount --bind run/boot_id proc/sys/kernel/random/boot_id
}

# Runs as PID 1 of the new namespaces, and executes systemd.
boot_host() {
  local host=$1 pid
  read -r pid _ </proc/self/stat # the outer PID, because /proc is still this machine's
  echo "$pid" >"$state/$host/pid"
  ip link add eth0 address "$(printf '02:00:00:00:00:%02x' "${host#host-}")" type veth peer name "$host" netns "$group"
  in_network ip link set "$host" master lan up
  mkdir -p "$state/$host/root"
  mount -o loop "$state/$host/disk" "$state/$host/root"
  cd "$state/$host/root"
  [[ -s etc/machine-id ]] || configure_host "$host"
  mount_kernel_file_systems
  pivot_root . mnt
  hash -r
  join_cgroup "/mnt$cgroups/$host/system" # enables exec_on_host, so it must follow pivot_root
  umount --lazy /mnt
  # Drop the capabilities to load modules, set the clock and read the shared kernel's log.
  exec env -i container=$group /usr/bin/unshare --cgroup /bin/sh -c 'mount -t cgroup2 cgroup2 /sys/fs/cgroup &&
    exec setpriv --bounding-set=-sys_module,-sys_time,-sys_rawio,-syslog,-audit_control,-audit_read /sbin/init'
}

get_loop_device() { losetup --associated "$state/$1/disk" --noheadings --output NAME; }
is_disk_detached() { [[ -z $(get_loop_device "$1") ]]; }
wait_for_detach() { poll_until 60 is_disk_detached "$1" || fail "the disk of $1 is still in use after 60 s"; }

# Boots a host until it powers off. For a reboot, the kernel ends PID 1 of the namespace with SIGHUP (status 129).
run_boot_loop() {
  local host=$1 status=129 uptime controller
  for controller in cpu blkio; do
    if is_v1_controller $controller; then join_cgroup "/sys/fs/cgroup/$controller/$group-$host"; fi
  done
  # By default, a whole host would get the CPU share of one other process.
  if is_v1_controller cpu; then echo 3072 >"/sys/fs/cgroup/cpu/$group-$host/cpu.shares"; fi
  while ((status == 129)); do
    wait_for_detach "$host"
    read -r uptime _ </proc/uptime
    status=0
    unshare --pid --fork --kill-child --mount --net --ipc --uts \
      --time --boottime="-${uptime%.*}" --monotonic="-${uptime%.*}" bash "$self" boot_host "$host" || status=$?
    unplug_host "$host"
    remove_cgroup "$host/system"
  done
}

power_on() {
  cut_power "$1" # cleans up after a poweroff
  spawn_in_cgroup "$1/power" bash "$self" run_boot_loop "$1"
}

# Stops a host without closing its connections or syncing its disk. Also ends its freeze and its limits.
cut_power() {
  local host=$1 pid
  if pid=$(get_init_pid "$host"); then
    echo 1 >"$cgroups/$host/cgroup.freeze"
    unplug_host "$host"
    discard_unsynced_writes "$host" "/proc/$pid/root"
    set_cpu_limit "$host"
    set_disk_limit "$host"
  fi
  remove_cgroup "$host"
  unplug_host "$host"
  wait_for_detach "$host"
}

# Shuts ext4 down without flushing its data or journal (EXT4_IOC_SHUTDOWN with EXT4_GOING_FLAGS_NOLOGFLUSH).
# This would damage any other file system, so it first checks the device of the opened directory.
discard_unsynced_writes() {
  perl -e 'my ($root, $device) = @ARGV;
    open(my $directory, "<", $root) and -b $device or exit;
    (stat $directory)[0] == (stat $device)[6] or exit;
    ioctl($directory, 0x8004587D, my $flags = pack("L", 2)) or die "shutting down $device: $!\n"' "$2" "$(get_loop_device "$1")"
}

get_boot_id() { exec_on_host "$1" cat /proc/sys/kernel/random/boot_id 2>/dev/null; }

# has_booted HOST [PREVIOUS_BOOT_ID]: succeeds once the host accepts SSH. Other units may still be starting.
has_booted() {
  local id
  id=$(get_boot_id "$1") && [[ $id != "${2:-}" ]] &&
    exec_on_host "$1" sh -c 'systemctl is-active ssh.service ssh.socket && ip -4 address show eth0 | grep inet' &>/dev/null
}

wait_for_boot() {
  poll_until 300 has_booted "$@" || fail "$1 did not boot within 300 s. See $state/log, or run: $0 exec $1 journalctl -b"
}

# --- Commands

print_ssh_config() {
  local host
  for host in "${hosts[@]}"; do printf 'Host %s\n  HostName %s\n' "$host" "$(get_address "$host")"; done
  cat <<END
Host host-* $subnet.*
  User $user
  IdentityFile $state/key
  IdentitiesOnly yes
  UserKnownHostsFile $state/known_hosts
  ConnectTimeout 5
  ProxyCommand nsenter --net=/run/netns/$group socat - TCP:%h:%p
END
}

has_network() { [[ -e /run/netns/$group ]]; }

create_hosts() {
  local host
  ! has_network || fail "the hosts are already up. To remove them, run: $0 down"
  remove_hosts # the disks remain after a reboot of this machine
  ensure_image
  install -d --mode=700 "$state"
  ln -s "$cache/disk" "$state/image" # a later `wipe` must install the same release
  : >"$state/known_hosts"
  ssh-keygen -q -t ed25519 -N '' -C '' -f "$state/key"
  print_ssh_config >"$state/ssh_config"
  {
    echo "127.0.0.1 localhost"
    echo "$subnet.254 workstation $(get_mirror)"
    for host in "${hosts[@]}"; do echo "$(get_address "$host") $host"; done
  } >"$state/hosts"
  create_network
  for host in "${hosts[@]}"; do
    create_disk "$host"
    power_on "$host"
  done
  for host in "${hosts[@]}"; do wait_for_boot "$host"; done
  log "${#hosts[@]} hosts are up. To log in, run: ssh -F $state/ssh_config host-1"
}

remove_hosts() {
  local path
  for path in "$state"/host-*; do cut_power "${path##*/}"; done
  remove_cgroup ""
  for path in /sys/fs/cgroup/{cpu,blkio}/"$group"-host-*; do rmdir "$path"; done
  if has_network; then ip netns delete "$group"; fi
  rm -rf --one-file-system "$state"
}

run_with_hosts() {
  (($#)) || exit_with_usage
  if ! has_network; then
    trap remove_hosts EXIT
    create_hosts
  fi
  [[ -z $release || $state/image -ef $cache/disk ]] || fail "the hosts that are up do not run $release. To remove them, run: $0 down"
  TEST_HOSTS="${hosts[*]}" TEST_HOSTS_SSH_CONFIG=$state/ssh_config TEST_HOSTS_MACHINE=${self@Q} \
    TEST_HOSTS_VIRTUAL_IP=$subnet.100 in_network "$@"
}

require_hosts() {
  local host
  for host; do [[ $host =~ ^host-[0-9]+$ && -d $state/$host ]] || fail "the host $host does not exist"; done
}

control_host() {
  (($# >= 2)) || exit_with_usage
  local action=$1 host=$2 boot_id
  shift 2
  require_hosts "$host"
  [[ $action = exec ]] || require_hosts "$@"
  case $action/$# in
    exec/[1-9]*) exec_on_host "$host" "$@" ;;
    stop/0) cut_power "$host" ;;
    start/0)
      is_empty "$host" || fail "$host is already running"
      power_on "$host"
      wait_for_boot "$host"
      ;;
    reboot/0)
      boot_id=$(get_boot_id "$host") || fail "$host is not running"
      exec_on_host "$host" systemctl reboot || true # the shutdown may kill systemctl
      wait_for_boot "$host" "$boot_id"
      ;;
    wipe/0)
      cut_power "$host"
      create_disk "$host"
      power_on "$host"
      wait_for_boot "$host"
      ;;
    cut/[01]) in_network nft "add $(format_cut "$host" "$@")" ;;
    # nft cannot delete a missing element.
    heal/[01]) in_network nft "add $(format_cut "$host" "$@"); delete $(format_cut "$host" "$@")" ;;
    freeze/0) is_empty "$host" || echo 1 >"$cgroups/$host/cgroup.freeze" ;;
    thaw/0) is_empty "$host" || echo 0 >"$cgroups/$host/cgroup.freeze" ;;
    limit-cpu/0) set_cpu_limit "$host" $limited_cpu_us ;;
    unlimit-cpu/0) set_cpu_limit "$host" ;;
    limit-disk/0) set_disk_limit "$host" $limited_disk_bytes_per_second ;;
    unlimit-disk/0) set_disk_limit "$host" ;;
    *) exit_with_usage ;;
  esac
}

exit_with_usage() {
  sed -n '2,/^set/s/^# \?//p' "$self" >&2
  exit 2
}

(($#)) || exit_with_usage
((EUID == 0)) || fail "starting test hosts requires root. To use existing hosts, set TEST_HOSTS (see test/README.md)."
cgroups=$(findmnt --first-only --noheadings --types cgroup2 --output TARGET)/$group || fail "cgroup v2 is not mounted"
case $1 in
  run) run_with_hosts "${@:2}" ;;
  up) create_hosts ;;
  down) remove_hosts ;;
  run_boot_loop | boot_host) "$@" ;;
  *) control_host "$@" ;;
esac
