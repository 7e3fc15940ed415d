# Builds the artifacts for a version tag, attests them, pushes the image and the chart, and drafts a release.
# See RELEASING.md.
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
      command: make test-all

  build:
    strategy:
      matrix:
        include:
          - { arch: amd64, runner: ubuntu-24.04, artifacts: npm linux image chart, files: "vedette*" }
          - { arch: arm64, runner: ubuntu-24.04-arm, artifacts: linux image, files: "*arm64*" }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    outputs:
      # An empty output does not replace that of the other architecture's job.
      amd64: ${{ matrix.arch == 'amd64' && steps.upload.outputs.artifact-id || '' }}
      arm64: ${{ matrix.arch == 'arm64' && steps.upload.outputs.artifact-id || '' }}
    steps:
      - uses: actions/checkout@d23441a48e516b6c34aea4fa41551a30e30af803 # v6.1.0
        with:
          persist-credentials: false
      - name: Check that the tag matches package.json
        run: test "$GITHUB_REF_NAME" = "v$(jq -r .version package.json)"
      - name: Read the Node.js version of the image
        id: node
        run: sed -n 's/^FROM node:\([0-9.]*\).* AS build$/version=\1/p' Dockerfile >>"$GITHUB_OUTPUT"
      # The Linux archive and the .deb include this binary.
      - uses: actions/setup-node@249970729cb0ef3589644e2896645e5dc5ba9c38 # v6.5.0
        with:
          node-version: ${{ steps.node.outputs.version }}
          package-manager-cache: false
      - name: Make the published image the chart's default
        env:
          REGISTRY: ${{ vars.CONTAINER_REGISTRY }}
        run: |
          image=${REGISTRY:?set the repository variable CONTAINER_REGISTRY}/${GITHUB_REPOSITORY,,}
          sed -i "/^vedette:/,/^ *repository:/ s|repository: \"\"|repository: $image|" chart/values.yaml
          grep -qF "repository: $image" chart/values.yaml
      - run: make release ARGS="${{ matrix.artifacts }}"
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        id: upload
        with:
          name: release-${{ matrix.arch }}
          path: release/${{ matrix.files }}
          if-no-files-found: error

  # Only this job can write to the repository, and it runs no code from the repository or its dependencies.
  publish:
    needs: [test, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
      packages: write
      id-token: write
      attestations: write
    env:
      REGISTRY: ${{ vars.CONTAINER_REGISTRY }}
    steps:
      - name: Refuse to overwrite a released version
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          tags=$(gh api --paginate "repos/$GITHUB_REPOSITORY/releases" --jq '.[].tag_name')
          if grep -qxF "$GITHUB_REF_NAME" <<<"$tags"; then
            echo "$GITHUB_REF_NAME already has a release or a draft. Tag a new version." >&2
            exit 1
          fi
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          # The test job could replace an artifact under its name, but not under its ID.
          artifact-ids: ${{ needs.build.outputs.amd64 }},${{ needs.build.outputs.arm64 }}
          merge-multiple: true
      - run: sha256sum vedette* >SHA256SUMS
      - name: Attest the files
        uses: actions/attest@1e69f48acb82d1966a394da916b4c1698aa569d6 # v4.2.2
        with:
          subject-path: "*"
      - name: Push the image and the chart
        id: push
        shell: bash # enables pipefail
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          version=${GITHUB_REF_NAME#v}
          image=${REGISTRY:?set the repository variable CONTAINER_REGISTRY}/${GITHUB_REPOSITORY,,}
          log=$RUNNER_TEMP/push.log
          docker login "$REGISTRY" --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          helm registry login "$REGISTRY" --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          images=()
          for arch in amd64 arm64; do
            docker load --input "vedette-image-$version-$arch.tar.gz"
            docker tag "vedette-supervisor:$version" "$image:$version-$arch"
            docker push "$image:$version-$arch" | tee "$log"
            digest=$(grep -oP 'digest: \Ksha256:\w+' "$log")
            images+=("$image@$digest")
          done
          docker buildx imagetools create --tag "$image:$version" "${images[@]}"
          docker buildx imagetools inspect "$image:$version" | tee "$log"
          image_digest=$(grep -oP '^Digest: +\Ksha256:\w+' "$log")
          helm push "vedette-chart-$version.tgz" "oci://$image/charts" 2>&1 | tee "$log"
          chart_digest=$(grep -oP 'Digest: \Ksha256:\w+' "$log")
          printf '%s\n' "image=$image" "image-digest=$image_digest" "chart-digest=$chart_digest" >>"$GITHUB_OUTPUT"
      - name: Attest the image
        uses: actions/attest@1e69f48acb82d1966a394da916b4c1698aa569d6 # v4.2.2
        with:
          subject-name: ${{ steps.push.outputs.image }}
          subject-digest: ${{ steps.push.outputs.image-digest }}
      - name: Attest the chart
        uses: actions/attest@1e69f48acb82d1966a394da916b4c1698aa569d6 # v4.2.2
        with:
          subject-name: ${{ steps.push.outputs.image }}/charts/vedette
          subject-digest: ${{ steps.push.outputs.chart-digest }}
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "Vedette $GITHUB_REF_NAME" --notes "" ./*
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
