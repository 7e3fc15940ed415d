#!/usr/bin/env bash
# Builds a released revision, and records a state directory and a backup store with it into test/samples/COMMIT. See
# test/samples/README.md. Usage: scripts/record-samples.sh REVISION
#
# Requires Redis, unshare from util-linux, and user namespaces.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

if [[ $# != 1 ]]; then
  echo 'Usage: scripts/record-samples.sh REVISION' >&2
  exit 2
fi
commit=$(git rev-parse --verify --short=8 "$1^{commit}")

# Vedette records its paths, so they must be the same on every machine.
work=/tmp/vedette-sample
mkdir -m 700 "$work"
trap 'rm -rf "$work"' EXIT
mkdir "$work/package" "$work/project"

git archive "$commit" | tar --extract --no-same-permissions --directory "$work/package"
if cmp -s package-lock.json "$work/package/package-lock.json"; then
  ln -s "$PWD/node_modules" "$work/package/node_modules"
  node "$work/package/scripts/build.mjs"
else
  "$work/package/scripts/bootstrap.sh" build
fi
cp "$(node -p process.execPath)" "$work/node"

# Vedette also records the names of the host and the user. The namespaces replace them with `sample` and `nobody`.
unshare --map-root-user --uts sh -ec 'hostname sample; exec unshare --map-user=65534 --map-group=65534 "$@"' sh \
  env -i PATH=/usr/local/bin:/usr/bin:/bin HOME="$work" TZ=UTC \
  "$work/node" scripts/record-samples.mjs "$work/package/dist/vedette.js" "$work/project"

# The only edits: the boot ID, and the kernel version in the nodes' INFO output.
for replacement in "$(cat /proc/sys/kernel/random/boot_id)/00000000-0000-4000-8000-000000000000" "$(uname -r)/0.0.0"; do
  grep -rlIF "${replacement%/*}" "$work/project/state" | xargs sed -i "s/$replacement/"
done

# Git would lose the hard links, modes and modification times of the state directory.
sample=test/samples/$commit
rm -rf "$sample"
mkdir -p "$sample"
tar --create --gzip --sort=name --owner=0 --group=0 --numeric-owner --file "$sample/state.tar.gz" \
  --directory "$work/project" .vedette state
cp -R "$work"/project/{store,vedette.yaml,throwaway-identity.txt,expected.json} "$sample"
echo "Recorded $sample."
