name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      seed:
        description: The seed of an earlier run, to repeat it
        required: false

permissions:
  contents: read

jobs:
  nightly:
    name: ${{ matrix.job }}
    strategy:
      fail-fast: false
      matrix:
        job:
          - gate
          - long logic
          - long simulators
          - long cli
          - long failures
          - long containers
          - long hosts
          - long machines
          - long production
          - long databases
          - long page
          - seeds
          - systemd
          - userland
          - real-images
          - real-programs
          - projects
    runs-on: ubuntu-24.04
    timeout-minutes: 360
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
      - name: Install Docker Compose
        if: matrix.job == 'real-images'
        run: |
          releases=https://github.com/docker/compose/releases/download/v2.29.7
          cd "$(mktemp -d)"
          curl -fsSL --remote-name-all "$releases/docker-compose-linux-x86_64"{,.sha256}
          sha256sum --check docker-compose-linux-x86_64.sha256
          install docker-compose-linux-x86_64 /usr/local/bin/docker-compose
        shell: bash
      - name: Install micromamba, which fetches Traefik, MkDocs, rclone, Compose and other versions of Node.js
        if: matrix.job == 'real-programs' || matrix.job == 'gate' || startsWith(matrix.job, 'long')
        uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: .ci/nightly ${{ matrix.job }}
        env:
          SEED: ${{ inputs.seed }}
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: incidents-${{ matrix.job }}
          path: /tmp/*.incident
          if-no-files-found: ignore
