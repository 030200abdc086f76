# Runs all tests in the shards of `.ci/run --all`, which installs what the tests need. The tests of published vectors are skipped here.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  shard:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4]
    container:
      # Root on Debian 12, whose package names .ci/run uses.
      image: node:26-bookworm
      # Tests create network namespaces, mount file systems and listen on ::1. Some wait for the end of orphaned
      # processes, which an init process has to reap.
      options: --privileged --init --shm-size 2g --sysctl net.ipv6.conf.all.disable_ipv6=0
    env:
      GOCACHE: /root/.cache/go-build
      GOMODCACHE: /root/go/pkg/mod
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          # Released programs are built from the history.
          fetch-depth: 0
          persist-credentials: false
      - name: Give the checkout to root, since Git refuses that of another user
        run: chown -R root:root .
      - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
        with:
          go-version: "1.27"
          check-latest: true
          cache-dependency-path: |
            .ci/run
            test/e2e/clients/cert-manager/go.sum
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          micromamba-version: 2.9.0-0
          init-shell: none
      - uses: actions/cache@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          # Entries are named by their version or content, so an older cache is still valid.
          path: |
            /root/.npm
            /root/.cache/swarmkeep-tests/cometbft-*
            /root/.cache/swarmkeep-tests/geth-*
            /root/.cache/swarmkeep-tests/node-*
            /root/.cache/swarmkeep-tests/release-*
            /root/.cache/swarmkeep-tests/solc
            /root/.cache/swarmkeep-tests/step-ca-*
          key: tests-${{ matrix.shard }}-${{ hashFiles('.ci/run', 'package-lock.json', 'contracts/**', 'test/e2e/released-program.ts', 'test/node-versions.ts') }}
          restore-keys: tests-${{ matrix.shard }}-
      - name: Install the toolchains that Debian 12 lacks
        run: |
          micromamba create -y -p /opt/toolchains -c conda-forge gcc_impl_linux-64=16 gxx_impl_linux-64=16 cmake=4.4 \
            python=3.15 openjdk=25 rust
          # Only these programs, since the environment also has its own openssl and curl.
          ln -s /opt/toolchains/bin/cmake /opt/toolchains/bin/python3 /opt/toolchains/bin/java /opt/toolchains/bin/cargo \
            /opt/toolchains/bin/rustc /usr/local/bin/
          # The compilers use Debian's headers and libraries.
          for name in cc c++ gcc g++; do
            printf '#!/bin/sh\nexec /opt/toolchains/bin/x86_64-conda-linux-gnu-%s --sysroot=/ %s "$@"\n' "$name" \
              "-idirafter /usr/include/x86_64-linux-gnu -B/usr/lib/x86_64-linux-gnu" >"/usr/local/bin/$name"
            chmod +x "/usr/local/bin/$name"
          done
      # The home folder that the runner provides belongs to another user too.
      - run: HOME=/root .ci/run --all --shard ${{ matrix.shard }}/${{ strategy.job-total }}
