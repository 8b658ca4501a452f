# Publishes the Debian package, the tarball and the wheel of a tag such as v0.6.0, for x86-64 and 64-bit ARM.
# Copy this file to .github/workflows/release.yml; docs/operate/packages.md#publish-the-packages has the other steps.
name: Release
on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]
  # A run that is started by hand builds and tests the packages, and publishes nothing.
  workflow_dispatch:
permissions:
  contents: read

jobs:
  build:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    container:
      image: debian:12
      options: --init
    steps:
      - run: apt-get update && apt-get install -y git ca-certificates
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Check that the tag names the version in CMakeLists.txt
        if: github.event_name == 'push'
        run: grep -F "project(taffrail VERSION ${GITHUB_REF_NAME#v} " CMakeLists.txt
      - run: git config --global --add safe.directory "$PWD" && ./dev package
      - uses: actions/upload-artifact@v4
        with:
          name: packages-${{ matrix.runner }}
          path: |
            build/package/taffrail_*.deb
            build/package/taffrail-*.tar.gz
            build/package/taffrail-*.whl
          if-no-files-found: error

  # This container has neither a compiler nor the libraries of the build.
  install:
    needs: build
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    container: debian:12
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: packages-${{ matrix.runner }}
      - run: tar -xzf taffrail-*.tar.gz && taffrail-*/bin/taffrail sim run --seeds 0..3
      - run: apt-get update && apt-get install -y --no-install-recommends python3-venv
      - run: python3 -m venv venv && venv/bin/pip install --no-index ./taffrail-*.whl && venv/bin/taffrail sim run --seeds 0..3
      - run: apt-get install -y ./taffrail_*.deb && taffrail sim run --seeds 0..3

  # These systems have the oldest glibc that the tarball and the wheel support, or nearly so.
  older:
    needs: build
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
        image: ["almalinux:9", "ubuntu:22.04"]
    runs-on: ${{ matrix.runner }}
    container: ${{ matrix.image }}
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: packages-${{ matrix.runner }}
      - run: tar -xzf taffrail-*.tar.gz && taffrail-*/bin/taffrail sim run --seeds 0..3

  github:
    needs: [install, older]
    if: github.event_name == 'push'
    runs-on: ubuntu-latest
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          pattern: packages-*
          merge-multiple: true
      - run: sha256sum taffrail* >SHA256SUMS
      - run: >-
          gh release create "$GITHUB_REF_NAME" taffrail* SHA256SUMS --verify-tag --title "Taffrail ${GITHUB_REF_NAME#v}"
          --notes "The changes are listed in $GITHUB_SERVER_URL/$GH_REPO/blob/$GITHUB_REF_NAME/CHANGELOG.md"
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}

  # This job comes last, because a file on PyPI cannot be replaced.
  pypi:
    needs: github
    runs-on: ubuntu-latest
    environment: pypi
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          pattern: packages-*
          merge-multiple: true
      - run: mkdir dist && mv taffrail-*.whl dist
      - uses: pypa/gh-action-pypi-publish@release/v1
