#!/usr/bin/env bash
# Builds the release artifacts into release/, with SHA256SUMS. Usage: scripts/release.sh [npm] [linux] [image] [chart]
#
#   npm    the npm tarball and the SBOM
#   linux  the self-contained archive and the .deb; implies npm
#   image  the container image, for `docker load`
#   chart  the Helm chart
#
# Without arguments, builds everything. The Linux artifacts include the Node.js binary at RELEASE_NODE, by default the
# one on PATH, and get its architecture. The image gets that of the Docker engine.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
umask 022
# `make test-all AREA=chart` installs Helm here.
PATH=$PATH:$PWD/node_modules/.cache/helm/bin

out=$PWD/release
version=$(node -p 'require("./package.json").version')
selected=" ${*:-npm linux image chart} "

die() {
  echo "release: $*" >&2
  exit 1
}

is_selected() {
  [[ $selected == *" $1 "* ]]
}

# require_tool TOOL ARTIFACT: exits unless TOOL is on PATH.
require_tool() {
  command -v "$1" >/dev/null ||
    die "the $2 artifacts require $1, which is not on PATH. Install it, or select other artifacts: make release ARGS=npm"
}

# find_node: checks that the Node.js to include runs on other hosts. Sets `node_binary`, `node_version` and
# `node_license`.
find_node() {
  local advice='Unpack a Linux LTS release from nodejs.org, and set RELEASE_NODE to its bin/node.' prefix image_version
  node_binary=$("${RELEASE_NODE:-node}" -p process.execPath) || die "cannot run RELEASE_NODE. $advice"
  node_version=$("$node_binary" -p process.versions.node)
  "$node_binary" -e 'process.exit(process.platform === "linux" && process.release.lts ? 0 : 1)' ||
    die "$node_binary ($node_version) is not an LTS release for Linux. $advice"
  "$node_binary" -e 'process.exit(/"node_shared\w*":true/.test(JSON.stringify(process.config)) ? 1 : 0)' ||
    die "$node_binary uses shared libraries that other hosts may lack. $advice"
  prefix=$(dirname "$node_binary")/..
  node_license=$prefix/LICENSE
  [ -f "$node_license" ] || node_license=$prefix/share/doc/nodejs/LICENSE
  [ -f "$node_license" ] || die "cannot find the LICENSE file of $node_binary. $advice"
  image_version=$(sed -n 's/^FROM node:\([0-9.]*\).* AS build$/\1/p' Dockerfile)
  [ "$node_version" = "$image_version" ] ||
    echo "release: warning: including Node.js $node_version, but the recommended version is $image_version (set RELEASE_NODE)." >&2
}

build_npm() {
  npm pack --loglevel=error --pack-destination "$out" >/dev/null
  cp dist/sbom.cdx.json "$out/vedette-$version.cdx.json"
}

# stage_linux_tree DIR: writes bin/, lib/ and share/ into DIR. The tree works at any path.
stage_linux_tree() {
  local lib=$1/lib/vedette share=$1/share name
  mkdir -p "$1/bin" "$lib" "$share"/{doc/vedette,man/man1,bash-completion/completions} \
    "$share"/{zsh/vendor-completions,fish/vendor_completions.d}
  tar -xzf "$out/vedette-$version.tgz" -C "$lib" --strip-components=1 --no-same-owner --no-same-permissions
  install -m 755 "$node_binary" "$lib/node"
  install -m 644 "$node_license" "$lib/NODE-LICENSE"
  cat LICENSE "$lib/dist/THIRD-PARTY-LICENSES.txt" "$node_license" >"$share/doc/vedette/copyright"
  for name in vedette kubectl-vedette; do
    cat >"$1/bin/$name" <<LAUNCHER
#!/bin/sh
self=\$(readlink -f "\$0")
lib=\${self%/bin/*}/lib/vedette
exec "\$lib/node" "\$lib/dist/$name.js" "\$@"
LAUNCHER
    chmod 755 "$1/bin/$name"
  done
  "$1/bin/vedette" completion bash >"$share/bash-completion/completions/vedette"
  "$1/bin/vedette" completion zsh >"$share/zsh/vendor-completions/_vedette"
  "$1/bin/vedette" completion fish >"$share/fish/vendor_completions.d/vedette.fish"
  node_modules/.bin/esbuild scripts/man-page.ts --bundle --platform=node --log-level=error \
    --define:__VEDETTE_VERSION__="\"$version\"" | node - | gzip -9n >"$share/man/man1/vedette.1.gz"
}

add_node_to_sbom() {
  node - "$out/vedette-$version.cdx.json" "$node_version" <<'SCRIPT'
const [file, version] = process.argv.slice(2);
const sbom = require(file);
const cpe = `cpe:2.3:a:nodejs:node.js:${version}:*:*:*:*:*:*:*`;
const description = "Included in the Linux archive and the .deb";
sbom.components.push({ type: "platform", name: "node", version, description, cpe, licenses: [{ expression: "MIT" }] });
require("node:fs").writeFileSync(file, `${JSON.stringify(sbom, null, 2)}\n`);
SCRIPT
}

build_linux() {
  local arch name
  arch=$("$node_binary" -p process.arch)
  name=vedette-$version-linux-$arch
  stage_linux_tree "$work/$name"
  tar -czf "$out/$name.tar.gz" -C "$work" --owner=0 --group=0 --numeric-owner "$name"

  mkdir -p "$work/deb/DEBIAN"
  mv "$work/$name" "$work/deb/usr"
  # Redis is only suggested: apt would install a recommended package and start it on Vedette's default port, and the
  # Docker and Kubernetes runtimes do not need it. The `~` sorts a prerelease before its release.
  cat >"$work/deb/DEBIAN/control" <<CONTROL
Package: vedette
Version: ${version/-/\~}
Architecture: ${arch/x64/amd64}
Maintainer: Vedette contributors
Installed-Size: $(du -sk "$work/deb/usr" | cut -f1)
Depends: libatomic1, libc6 (>= 2.28), libgcc-s1, libstdc++6
Suggests: redis-server, redis-tools, prometheus, prometheus-redis-exporter, prometheus-alertmanager, haproxy
Section: database
Priority: optional
Description: highly available Redis with Sentinel
 Vedette deploys, operates and tests Redis with Sentinel, as local processes,
 in Docker Compose or on Kubernetes. This package includes Node.js $node_version.
CONTROL
  dpkg-deb --root-owner-group -Zgzip -z6 --build "$work/deb" "$out/vedette_${version}_${arch/x64/amd64}.deb" >/dev/null
  add_node_to_sbom
}

build_image() {
  local arch
  docker build --tag "vedette-supervisor:$version" . >&2
  arch=$(docker image inspect --format '{{.Architecture}}' "vedette-supervisor:$version")
  docker save "vedette-supervisor:$version" | gzip -n >"$out/vedette-image-$version-$arch.tar.gz"
}

build_chart() {
  # Helm gives the chart the same file name as the npm tarball.
  helm package chart --destination "$work" >/dev/null
  mv "$work/vedette-$version.tgz" "$out/vedette-chart-$version.tgz"
}

# Check all requirements first, because the builds take minutes.
for artifact in $selected; do
  case $artifact in
    npm) require_tool npm npm ;;
    linux)
      require_tool npm linux
      require_tool dpkg-deb linux
      find_node
      ;;
    image)
      require_tool docker image
      docker version >/dev/null || die 'the image requires a running Docker engine (see the error above).'
      ;;
    chart) require_tool helm chart ;;
    *) die "unknown artifact $artifact; valid values are npm, linux, image and chart" ;;
  esac
done

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
rm -rf "$out"
mkdir "$out"
if is_selected npm || is_selected linux; then build_npm; fi
if is_selected linux; then build_linux; fi
if is_selected image; then build_image; fi
if is_selected chart; then build_chart; fi
cd "$out"
sha256sum vedette* | tee SHA256SUMS
