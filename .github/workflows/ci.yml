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
  test:
    name: shard ${{ matrix.shard }}
    # A shard that fails cancels the others.
    strategy:
      matrix:
        shard: [1, 2, 3, 4]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    # .ci/run installs Debian's packages. The tests create namespaces and mounts, and need an init
    # process that reaps the processes they kill.
    container:
      image: node:20-bookworm
      options: --privileged --init --volume /tmp --volume /var/cache
    steps:
      - uses: actions/checkout@v4
        with:
          # The upgrade tests build earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - name: Give the checkout to root, or git refuses to read it
        run: chown -R root:root .
      - name: Allow user namespaces, which the runner's kernel denies to ordinary users
        run: |
          setting=/proc/sys/kernel/apparmor_restrict_unprivileged_userns
          [ ! -e $setting ] || echo 0 >$setting
      - name: Install micromamba, which fetches Compose 2 and the newest Node.js
        uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: .ci/run --shard ${{ matrix.shard }}/${{ strategy.job-total }}
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: incidents-${{ matrix.shard }}
          path: /tmp/*.incident
          if-no-files-found: ignore

  macos:
    name: macOS
    runs-on: macos-15
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 20
          check-latest: true
      - run: npm ci
      - run: npm test
      - name: Run a local cluster through faults
        if: ${{ !cancelled() }}
        run: PATH="$PWD/packages/cli/bin:$PATH" bash test/hosts/macos.sh
