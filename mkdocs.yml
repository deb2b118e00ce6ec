# The manual as a site, for MkDocs with the Material theme: `mkdocs serve` or `mkdocs build`.
site_name: Skein
site_dir: dist/site
strict: true

theme:
  name: material
  font: false
  features: [content.code.copy, navigation.footer, navigation.tabs, search.highlight]

plugins: [search]
hooks: [scripts/site/outside_files.py]

validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

not_in_nav: |
  /examples/
  /CHANGELOG.md
  /CONTRIBUTING.md

markdown_extensions:
  # Anchors and escapes work as on GitHub.
  - toc:
      permalink: true
      slugify: !!python/object/apply:pymdownx.slugs.slugify { kwds: { case: lower } }
  - pymdownx.escapeall
  - pymdownx.highlight
  - pymdownx.superfences:
      custom_fences:
        - name: mermaid
          class: mermaid
          format: !!python/name:pymdownx.superfences.fence_code_format

nav:
  - Start:
      - Index: README.md
      - Tutorial: tutorial.md
      - concepts.md
  - Guides:
      - guides/services.md
      - guides/updates.md
      - guides/trials.md
      - guides/rollbacks.md
      - guides/health-checks.md
      - guides/secrets.md
      - guides/stacks.md
      - guides/paths.md
      - guides/images.md
      - guides/networks.md
      - guides/https.md
      - guides/routing.md
      - guides/cdn.md
      - guides/traefik.md
      - guides/volumes.md
      - guides/standby.md
      - guides/database.md
      - guides/postgresql.md
      - guides/postgres-ha.md
      - guides/singletons.md
      - guides/migrating-from-swarm.md
      - guides/dashboard.md
      - guides/local-cluster.md
      - guides/chaos.md
      - guides/fault-injection.md
      - guides/replay.md
      - guides/testing.md
  - Operations:
      - operations/production.md
      - operations/one-server.md
      - operations/requirements.md
      - operations/install.md
      - operations/vpn.md
      - operations/remote-access.md
      - operations/github-actions.md
      - operations/nodes.md
      - operations/moving.md
      - operations/backup.md
      - operations/restore.md
      - operations/monitoring.md
      - operations/logs.md
      - operations/upgrade.md
      - operations/versions.md
      - operations/failures.md
      - operations/troubleshooting.md
      - operations/full-disk.md
      - operations/shortages.md
      - operations/security.md
      - operations/leaked-secret.md
  - Reference:
      - reference/cli.md
      - reference/labels.md
      - reference/environment.md
      - reference/projects.md
      - reference/deployments.md
      - reference/networking.md
      - reference/volumes.md
      - reference/chaos.md
      - reference/problems.md
      - reference/errors.md
      - reference/metrics.md
      - reference/limits.md
      - reference/swarm-differences.md
      - reference/container-differences.md
      - reference/compose.md
      - reference/docker-api.md
      - reference/benchmarks.md
  - Internals:
      - internals/architecture.md
      - internals/style.md
      - internals/testing.md
      - internals/consensus.md
      - internals/store.md
      - internals/orchestration.md
      - internals/scheduling.md
      - internals/api.md
      - internals/node.md
      - internals/images.md
      - internals/volumes.md
      - internals/trust.md
      - internals/gossip.md
      - internals/overlay.md
      - internals/data-plane.md
