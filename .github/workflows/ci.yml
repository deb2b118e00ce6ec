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
    runs-on: ubuntu-24.04
    timeout-minutes: 60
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
      - run: .ci/run
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: incidents
          path: /tmp/*.incident
          if-no-files-found: ignore
