# Builds the packages of a tag, and attaches them to its release. It restores no cache, so that
# only the tagged sources and the declared dependencies go into the packages.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  package:
    strategy:
      matrix:
        machine: [x86_64, aarch64] # the second is cross-compiled
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container: buildpack-deps:bookworm-scm # Debian 12 with git
    env:
      MACHINE: ${{ matrix.machine }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Let root use the runner's clone
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - run: scripts/release/publish --check "$GITHUB_REF_NAME"
      - run: scripts/package --machine "$MACHINE"
      - name: Run the demo with the single file
        if: matrix.machine == 'x86_64'
        run: scripts/demo
        env:
          STARLING_PROGRAM: build/standalone-x86_64/out/starling
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: packages-${{ matrix.machine }}
          path: build/package
          if-no-files-found: error
          retention-days: 7

  # Only this job may write, and it runs nothing that was built or installed.
  publish:
    needs: package
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          pattern: packages-*
          merge-multiple: true
          path: build/package
      - run: scripts/release/publish "$GITHUB_REF_NAME"
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
