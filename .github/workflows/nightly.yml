name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  # ALL=1 includes the tests on the current Redis and Valkey releases that scripts/bootstrap.sh names.
  all-tests:
    strategy:
      fail-fast: false
      matrix:
        node: ["20", "22", "24"]
    uses: ./.github/workflows/run.yml
    with:
      node: ${{ matrix.node }}
      command: make test ALL=1

  # `make soak` includes the attack tests, on Debian's Redis.
  soak:
    uses: ./.github/workflows/run.yml
    with:
      command: make soak

  attack-newest-redis:
    uses: ./.github/workflows/run.yml
    with:
      command: |
        micromamba create -y -q -p /opt/redis --override-channels -c conda-forge redis-server
        PATH=/opt/redis/bin:$PATH make attack
