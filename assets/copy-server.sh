#!/bin/sh
# Copies the Redis or Valkey binaries out of their container image, so that they run in the Vedette image. Runs in an init
# container of the supervisor's pod.
#
#   sh copy-server.sh DIR MODULE_LIST
#
# MODULE_LIST is a file with the absolute path of one module per line. Each module is copied to DIR/modules/PATH.
#
# The two images can have different C libraries (glibc or musl), so DIR/bin/NAME is a wrapper that runs the copy with its own
# dynamic loader and libraries. DIR must have the same path in both containers.
set -eu

dir=$1 module_list=$2
rm -rf "${dir:?}/bin" "${dir:?}/lib" "${dir:?}/libexec" "${dir:?}/modules"
mkdir "$dir/bin" "$dir/lib" "$dir/libexec"

# copy_libraries FILE: copies the shared libraries of FILE to DIR/lib. Sets `loader` to the copy of its dynamic loader, or
# to nothing if FILE is statically linked.
copy_libraries() {
  local name arrow path
  loader=
  ldd "$1" >"$dir/ldd.txt" 2>/dev/null || true # fails for a static binary
  while read -r name arrow path _; do
    if [ "$arrow" != '=>' ]; then path=$name; fi
    case $path in /*) ;; *) continue ;; esac
    [ -e "$dir/lib/${name##*/}" ] || cp -L "$path" "$dir/lib/${name##*/}"
    case $name in /*) loader=$dir/lib/${name##*/} ;; esac
  done <"$dir/ldd.txt"
}

for program in server cli benchmark check-rdb check-aof; do
  if ! binary=$(command -v "redis-$program" || command -v "valkey-$program"); then
    case $program in server | cli) ;; *) continue ;; esac
    echo "the image contains neither redis-$program nor valkey-$program; use a Redis or Valkey image" >&2
    exit 1
  fi
  # The name matters, because the server selects its mode by it.
  copy=$dir/libexec/redis-$program
  cp -L "$binary" "$copy"
  copy_libraries "$binary"
  printf '#!/bin/sh\nexec %s "$@"\n' "${loader:+$loader --library-path $dir/lib }$copy" >"$dir/bin/redis-$program"
  chmod 755 "$dir/bin/redis-$program"
  ln -s "redis-$program" "$dir/bin/valkey-$program" # the name that `engine: valkey` requires
done

while IFS= read -r module; do
  # The supervisor's pod must start even without the module, so that commands can report why the nodes do not.
  if [ ! -f "$module" ]; then
    echo "the image does not contain the module $module; if it is on a volume, add that to supervisor.extraVolumeMounts" >&2
    continue
  fi
  mkdir -p "$dir/modules${module%/*}"
  cp -L "$module" "$dir/modules$module"
  copy_libraries "$module"
done <"$module_list"
