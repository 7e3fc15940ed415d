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

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container:
      image: node:${{ inputs.node }}-bookworm
      # The tests start Docker engines, which need privileges and a /tmp that is not on an overlay file system.
      options: --privileged --init --volume /tmp --shm-size 6g
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      # The runner's user owns the workspace and its parents. As root, Vedette trusts no file below another user's directory.
      - run: chown -R root:root . && chown root:root .. ../.. && chmod go-w . .. ../..
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: bash -ec "$COMMAND"
        env:
          COMMAND: ${{ inputs.command }}
