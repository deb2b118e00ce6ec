version: 2
updates:
  - package-ecosystem: npm
    directory: /
    schedule:
      interval: weekly
    # A bad version is usually withdrawn within days.
    cooldown:
      default-days: 7
    groups:
      patches:
        update-types: [patch]
    ignore:
      # The types are those of the oldest supported Node.js.
      - dependency-name: "@types/node"
        update-types: ["version-update:semver-major"]

  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
    groups:
      actions:
        patterns: ["*"]
