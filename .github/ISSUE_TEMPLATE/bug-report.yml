name: Bug report
description: Vedette does something wrong. For a vulnerability, follow SECURITY.md instead.
labels: [bug]
body:
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
      description: Include the commands that you ran and their output.
    validations:
      required: true
  - type: textarea
    id: versions
    attributes:
      label: Versions
      description: The output of `vedette version`, and your operating system.
      render: text
    validations:
      required: true
  - type: dropdown
    id: runtime
    attributes:
      label: Runtime
      options: [Local processes, Docker Compose, Kubernetes, Library]
    validations:
      required: true
  - type: textarea
    id: diagnostics
    attributes:
      label: Diagnostics
      description: >-
        Paste the output of `vedette doctor`, or attach the archive from `vedette support-bundle`. The archive omits
        secrets and user data, but it contains host names and addresses. Review it first, because issues are public.
