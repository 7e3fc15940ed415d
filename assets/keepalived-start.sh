#!/bin/sh
# Runs keepalived for a cluster's virtual IP on a plain host, next to any other keepalived.
#
#   sh keepalived-start.sh CONFIG_FILE RUNTIME_DIR
#
# Runs as root, so only root may write this script, the file and the directory. The interface is detected at every
# start, because its name can change with a reboot. src/render/proxy/keepalived-config.ts renders the file.
set -eu

config_file=$1 runtime_dir=$2

address=$(sed -n 's/^ *unicast_src_ip //p' "$config_file")
interface=$(ip -o -4 address show to "$address" | awk '{ print $2; exit }')
if [ -z "$interface" ]; then
  echo "cannot manage the virtual IP: no interface of this host has the address $address" >&2
  exit 1
fi
sed "s|@INTERFACE@|$interface|" "$config_file" >"$runtime_dir/keepalived.conf"

exec keepalived --dont-fork --log-console --no-syslog --vrrp --use-file "$runtime_dir/keepalived.conf" \
  --pid "$runtime_dir/keepalived.pid" --vrrp_pid "$runtime_dir/vrrp.pid"
