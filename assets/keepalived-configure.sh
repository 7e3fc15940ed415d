#!/bin/sh
# Completes the keepalived configuration for a cluster's virtual IP with the interface that has the host's address.
#
#   sh keepalived-configure.sh TEMPLATE OUTPUT
#
# Runs at every start, because the interface's name can change with a reboot. Root runs it, so only root may write the
# script and the two files. src/render/proxy/keepalived-config.ts renders the template.
set -eu

template=$1 output=$2

address=$(sed -n 's/^ *unicast_src_ip //p' "$template")
interface=$(ip -o -4 address show to "$address" | awk '{ print $2; exit }')
if [ -z "$interface" ]; then
  echo "cannot manage the virtual IP: no interface of this host has the address $address" >&2
  exit 1
fi
sed "s|@INTERFACE@|$interface|" "$template" >"$output"
