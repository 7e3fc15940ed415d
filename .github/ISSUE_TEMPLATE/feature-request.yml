name: Feature request
description: Suggest a feature or an improvement to the documentation.
labels: [enhancement]
body:
  - type: textarea
    id: goal
    attributes:
      label: What are you trying to do?
      description: Describe the task, and how you handle it today.
    validations:
      required: true
  - type: textarea
    id: proposal
    attributes:
      label: What would help?
