name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  gate:
    uses: ./.github/workflows/run.yml
    with:
      command: .ci/run

  area:
    strategy:
      fail-fast: false
      matrix:
        # A test compares this list with test/areas.json.
        area:
          - failover
          - data-safety
          - workload
          - resource-usage
          - seeded-defects
          - lifecycle
          - backup
          - standby
          - security
          - attack
          - diagnostics
          - drills
          - monitoring
          - console
          - clients
          - versions
          - redis-8
          - valkey-9
          - busybox
          - docker
          - simulated-hosts
          - chart
          - packaging
          - system
    uses: ./.github/workflows/run.yml
    with:
      command: make test-all AREA=${{ matrix.area }}
