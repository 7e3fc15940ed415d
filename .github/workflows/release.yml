# Builds the artifacts for a version tag and attaches them to a draft release. See "Releasing" in CONTRIBUTING.md.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/run.yml
    with:
      command: make test ALL=1

  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - name: Check that the tag matches package.json
        run: test "$GITHUB_REF_NAME" = "v$(jq -r .version package.json)"
      - name: Read the Node.js version of the image
        id: node
        run: sed -n 's/^FROM node:\([0-9.]*\).* AS build$/version=\1/p' Dockerfile >>"$GITHUB_OUTPUT"
      # The Linux archive and the .deb include this binary.
      - uses: actions/setup-node@v6
        with:
          node-version: ${{ steps.node.outputs.version }}
          package-manager-cache: false
      - run: make release
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: release/
          if-no-files-found: error

  # Only this job can write to the repository, and it runs no code from the repository or its dependencies.
  draft:
    needs: [test, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: release
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "Vedette $GITHUB_REF_NAME" --notes "" ./*
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
