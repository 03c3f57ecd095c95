# Runs .ci/run for each commit of main and each pull request.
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
    runs-on: ubuntu-24.04
    timeout-minutes: 200
    container:
      # Debian 12 with git, and with the Node.js 20 that some packages of the tests require.
      image: node:20-bookworm
      # The tests create namespaces, mounts and nftables rules. They keep their files in /dev/shm
      # only if it is large and allows programs.
      options: --privileged --init --tmpfs /dev/shm:exec,size=6g
    env:
      XDG_CACHE_HOME: /var/cache/ci
      CCACHE_MAXSIZE: 2G
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0 # the linter and the tests of releases read earlier commits
          persist-credentials: false
      - name: Let root use the runner's clone
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - run: scripts/setup zstd # compresses the cache
      - id: cache
        uses: actions/cache/restore@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: ${{ env.XDG_CACHE_HOME }}
          # A saved cache cannot change, so each run restores the newest and saves its own.
          key: gate-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: gate-
      - run: .ci/run
        timeout-minutes: 180 # enough for a cold cache, and leaves time to save it
      - if: always() && steps.cache.outcome == 'success'
        uses: actions/cache/save@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: ${{ env.XDG_CACHE_HOME }}
          key: ${{ steps.cache.outputs.cache-primary-key }}
