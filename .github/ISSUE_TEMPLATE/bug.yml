name: Bug report
description: Skein does not do what its manual says
labels: [bug]
body:
  - type: markdown
    attributes:
      value: >-
        This issue will be public. Report a vulnerability as `SECURITY.md` describes. Remove
        passwords, join tokens and the dashboard link from what you paste.
  - type: textarea
    id: steps
    attributes:
      label: What did you do?
      description: Include the commands, and the Compose file if there is one.
    validations:
      required: true
  - type: textarea
    id: result
    attributes:
      label: What happened, and what did you expect?
    validations:
      required: true
  - type: textarea
    id: setup
    attributes:
      label: Setup
      description: >-
        The output of `skein --version`, `node --version` and `skein status`, your operating
        system, and whether Skein runs as root.
      render: text
    validations:
      required: true
  - type: textarea
    id: incident
    attributes:
      label: Incident file
      description: >-
        Run `skein incident save bug.incident` within five minutes of the failure, and attach the
        file in a zip archive. It contains names and addresses, but no secrets.
