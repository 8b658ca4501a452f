# A nightly campaign on eight runners. Copy this file to .github/workflows/campaign.yml.
name: Simulation campaign
on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:
permissions:
  contents: read

jobs:
  # All shards run the same program, because results of different builds cannot be merged.
  build:
    runs-on: ubuntu-latest
    container: debian:12
    steps:
      - run: apt-get update && apt-get install -y git ca-certificates dpkg-dev file
      - uses: actions/checkout@v4
      - run: git config --global --add safe.directory "$PWD" && ./dev build taffrail
      - run: cd build/release && cpack
      - uses: actions/upload-artifact@v4
        with:
          name: package
          path: build/release/taffrail_*.deb

  shard:
    needs: build
    runs-on: ubuntu-latest
    container: debian:12
    strategy:
      fail-fast: false
      matrix:
        shard: [0, 1, 2, 3, 4, 5, 6, 7]
    env:
      SHARD: ${{ matrix.shard }}
      SHARDS: ${{ strategy.job-total }}
      # Each run of the workflow has ten million seeds of its own.
      FIRST: ${{ github.run_id }}0000000
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: package
      - run: apt-get update && apt-get install -y ./taffrail_*.deb
      - run: taffrail sim run --seeds "$FIRST.." --shard "$SHARD/$SHARDS" --for 30m --keep-going --out "shard-$SHARD.json"
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: shard-${{ matrix.shard }}
          path: shard-*.json
          overwrite: true

  merge:
    needs: [build, shard]
    if: ${{ !cancelled() && needs.build.result == 'success' }}
    runs-on: ubuntu-latest
    container: debian:12
    steps:
      - uses: actions/download-artifact@v4
        with:
          merge-multiple: true
      - run: apt-get update && apt-get install -y ./taffrail_*.deb
      - run: taffrail sim merge shard-*.json --out campaign.json --junit campaign.xml
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: campaign
          path: campaign.*
          overwrite: true
