# Runs one command as root on Debian 12, where the tests can install all of their dependencies.
name: Run

on:
  workflow_call:
    inputs:
      command:
        type: string
        required: true
      node:
        description: The major version of Node.js
        type: string
        default: "26"
      starts-hosts:
        description: Whether the command runs scripts/test-hosts.sh
        type: boolean
        default: false
      results:
        description: The name of the artifact that receives /tmp/results if the command fails
        type: string
        default: ""

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container:
      image: node:${{ inputs.node }}-bookworm
      # The tests start Docker engines, which need privileges and a /tmp that is not on an overlay file system.
      # Test hosts need the cgroup controllers, which a container's own cgroup cannot delegate while it has processes.
      options: --privileged --init --volume /tmp --shm-size 6g ${{ inputs.starts-hosts && '--cgroupns host' || '' }}
    steps:
      - uses: actions/checkout@d23441a48e516b6c34aea4fa41551a30e30af803 # v6.1.0
        with:
          persist-credentials: false
          fetch-depth: 0 # the upgrade tests build an earlier revision
      # The runner's user owns the workspace and its parents. As root, Vedette trusts no file below another user's directory.
      - run: chown -R root:root . && chown root:root .. ../.. && chmod go-w . .. ../..
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none
      # A container has only the device files that existed when it started.
      - if: inputs.starts-hosts
        run: for n in $(seq 0 31); do [ -e "/dev/loop$n" ] || mknod "/dev/loop$n" b 7 "$n"; done
      - run: bash -ec "$COMMAND"
        env:
          COMMAND: ${{ inputs.command }}
      - if: failure() && inputs.results != ''
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: ${{ inputs.results }}
          path: /tmp/results
