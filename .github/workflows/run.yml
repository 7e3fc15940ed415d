# Runs one command as root on Debian 12, where `make test` can install all of its dependencies.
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
        default: "24"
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
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      # The runner's user owns the workspace and its parents. As root, Vedette trusts no file below another user's directory.
      - run: chown -R root:root . && chown root:root .. ../.. && chmod go-w . .. ../..
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      # A container has only the device files that existed when it started.
      - if: inputs.starts-hosts
        run: for n in $(seq 0 31); do [ -e "/dev/loop$n" ] || mknod "/dev/loop$n" b 7 "$n"; done
      - run: bash -ec "$COMMAND"
        env:
          COMMAND: ${{ inputs.command }}
      - if: failure() && inputs.results != ''
        uses: actions/upload-artifact@v7
        with:
          name: ${{ inputs.results }}
          path: /tmp/results
