name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  all-tests:
    uses: ./.github/workflows/run.yml
    with:
      command: make test-all

  current-servers:
    strategy:
      fail-fast: false
      matrix:
        server: [redis-8, valkey-9]
    uses: ./.github/workflows/run.yml
    with:
      command: |
        micromamba create -y -q -p /opt/compose --override-channels -c conda-forge docker-compose
        PATH=/opt/compose/bin:$PATH make test-all TEST_SERVER=${{ matrix.server }} \
          AREA="gate failover data-safety workload resource-usage lifecycle backup standby security diagnostics drills monitoring console clients docker simulated-hosts"

  soak:
    uses: ./.github/workflows/run.yml
    with:
      command: make soak

  attack-newest-redis:
    uses: ./.github/workflows/run.yml
    with:
      command: |
        micromamba create -y -q -p /opt/redis --override-channels -c conda-forge redis-server
        PATH=/opt/redis/bin:$PATH make test-all AREA="attack security monitoring"

  # Debian 12 and Debian 13.
  hosts:
    strategy:
      fail-fast: false
      matrix:
        release: [bookworm, trixie]
    uses: ./.github/workflows/run.yml
    with:
      starts-hosts: true
      command: TEST_HOSTS_RELEASE=${{ matrix.release }} make test-hosts

  # The workstation and the hosts run Ubuntu. run.yml explains the options and the preparation.
  ubuntu:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container:
      image: ubuntu:24.04
      options: --privileged --init --volume /tmp --cgroupns host
    steps:
      - run: apt-get update && apt-get install --yes --no-install-recommends ca-certificates git make procps
      - uses: actions/checkout@d23441a48e516b6c34aea4fa41551a30e30af803 # v6.1.0
        with:
          persist-credentials: false
      - uses: actions/setup-node@249970729cb0ef3589644e2896645e5dc5ba9c38 # v6.5.0
        with:
          node-version: "26"
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none
      - run: chown -R root:root . && chown root:root .. ../.. && chmod go-w . .. ../..
      - run: for n in $(seq 0 31); do [ -e "/dev/loop$n" ] || mknod "/dev/loop$n" b 7 "$n"; done
      - run: make test-hosts

  grafana:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@d23441a48e516b6c34aea4fa41551a30e30af803 # v6.1.0
        with:
          persist-credentials: false
      - run: scripts/test-grafana.sh

  # Each run uses a new seed, which selects another sample of the trials.
  crash-points:
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4]
        server: ["", valkey-9, redis-8]
    uses: ./.github/workflows/run.yml
    with:
      results: crash-points-${{ matrix.server || 'redis' }}-${{ matrix.shard }}
      command: >-
        make test-faults ARGS=crash-points TEST_SERVER=${{ matrix.server }} FAULTS_SEED=${{ github.run_number }}
        FAULTS_OPERATIONS=${{ matrix.server && 'switchover,restore,restore-commit,restore-rollback' || '' }}
        FAULTS_SHARD=${{ matrix.shard }}/4 FAULTS_MINUTES=120 FAULTS_RESULTS=/tmp/results

  last-copy:
    uses: ./.github/workflows/run.yml
    with:
      results: last-copy
      command: make test-faults ARGS=last-copy FAULTS_RESULTS=/tmp/results

  # The CPU quota needs the same privileges as the hosts.
  overload:
    uses: ./.github/workflows/run.yml
    with:
      starts-hosts: true
      results: overload
      command: make test-faults ARGS=overload FAULTS_RESULTS=/tmp/results

  sentinel-events:
    uses: ./.github/workflows/run.yml
    with:
      starts-hosts: true
      results: sentinel-events
      command: make test-faults ARGS=sentinel-events FAULTS_RESULTS=/tmp/results

  seeded-defects:
    uses: ./.github/workflows/run.yml
    with:
      starts-hosts: true
      command: make test-faults ARGS=seeded-defects

  # Each run uses new seeds. The empty server is Debian's Redis.
  overlapping-faults:
    strategy:
      fail-fast: false
      matrix:
        server: ["", valkey-9]
    uses: ./.github/workflows/run.yml
    with:
      starts-hosts: true
      results: overlapping-faults-${{ matrix.server || 'redis' }}
      command: >-
        make test-faults ARGS=overlapping TEST_SERVER=${{ matrix.server }} FAULTS_SEED=${{ github.run_number }}000
        FAULTS_MINUTES=120 FAULTS_RESULTS=/tmp/results

  # The runner's image includes Docker, kind and kubectl.
  kubernetes:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@d23441a48e516b6c34aea4fa41551a30e30af803 # v6.1.0
        with:
          persist-credentials: false
          fetch-depth: 0 # the upgrade test builds an earlier revision
      - uses: actions/setup-node@249970729cb0ef3589644e2896645e5dc5ba9c38 # v6.5.0
        with:
          node-version: "26"
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none
      - run: micromamba create -y -q -p "$RUNNER_TEMP/helm" --override-channels -c conda-forge kubernetes-helm=4.2
      - run: make ready
      - run: PATH="$RUNNER_TEMP/helm/bin:$PATH" scripts/test-kubernetes.sh run
        env:
          TEST_UPGRADE_FROM: 2a6c7afb
