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
      - install.md
      - Tutorial: tutorial.md
      - operations/one-server.md
      - concepts.md
      - unsupported.md
  - Deploy your app:
      - guides/stacks.md
      - guides/secrets.md
      - guides/images.md
      - guides/https.md
      - guides/routing.md
      - guides/health-checks.md
      - guides/jobs.md
      - guides/paths.md
      - guides/networks.md
      - guides/updates.md
      - guides/rollbacks.md
      - guides/staging.md
      - operations/github-actions.md
      - guides/django.md
      - guides/singletons.md
      - guides/cdn.md
      - guides/traefik.md
      - guides/migrating-from-swarm.md
  - Keep data:
      - guides/volumes.md
      - guides/database.md
      - operations/backup.md
      - operations/restore.md
      - guides/standby.md
      - guides/postgres-ha.md
  - Test failover:
      - guides/run-locally.md
      - guides/chaos.md
      - guides/replicated-systems.md
      - guides/fault-injection.md
      - guides/local-cluster.md
      - guides/library.md
      - guides/dashboard.md
      - guides/replay.md
  - Run servers:
      - operations/production.md
      - operations/requirements.md
      - operations/install-on-servers.md
      - operations/vpn.md
      - operations/remote-access.md
      - operations/nodes.md
      - operations/moving.md
      - operations/logs.md
      - operations/monitoring.md
      - operations/upgrade.md
      - operations/troubleshooting.md
      - operations/full-disk.md
      - operations/shortages.md
      - operations/leaked-secret.md
  - Reference:
      - reference/cli.md
      - reference/labels.md
      - reference/compose.md
      - reference/environment.md
      - reference/limits.md
      - reference/stacks.md
      - reference/deployments.md
      - reference/updates.md
      - reference/images.md
      - reference/secrets.md
      - reference/paths.md
      - reference/services.md
      - reference/projects.md
      - reference/chaos.md
      - reference/published-ports.md
      - reference/overlay-networks.md
      - reference/volumes.md
      - reference/backups.md
      - reference/nodes.md
      - reference/access.md
      - reference/failures.md
      - reference/security.md
      - operations/versions.md
      - reference/problems.md
      - reference/dashboard-figures.md
      - reference/errors.md
      - reference/logs.md
      - reference/metrics.md
      - reference/swarm-differences.md
      - reference/container-differences.md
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
