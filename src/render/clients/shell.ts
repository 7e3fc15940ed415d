import { lines, needs, seconds } from "./code.ts";
import type { ClientCluster } from "./cluster.ts";
import { shellQuote } from "../shell-word.ts";
import { authority } from "../../topology/names.ts";

export function redisCli(cluster: ClientCluster): string {
  const { name, sentinels, nat, patience, auth } = cluster;
  const told = nat.length === 0 ? 'echo "$1 $2"' : 'translated "$1" "$2"';
  return lines(
    needs(cluster, "#"),
    auth === null ? null : `export REDISCLI_AUTH="$${auth.variable}"`,
    `cli() { timeout ${seconds(patience.answer)} redis-cli ${[...ways(cluster), '"$@"'].join(" ")}; }`,
    "",
    "# HOST PORT of the master, as the first Sentinel that answers has it.",
    "master_address() {",
    `  for sentinel in ${sentinels.map(({ host, port }) => `"${host} ${port}"`).join(" ")}; do`,
    '    set -- $(cli -h "${sentinel% *}" -p "${sentinel#* }" \\',
    `      SENTINEL GET-MASTER-ADDR-BY-NAME ${name} 2>&1)`,
    auth === null
      ? null
      : '    case "$*" in *WRONGPASS*|*NOAUTH*) echo "the Sentinels refuse the password"; return 2 ;; esac',
    `    [ $# -ne 2 ] || { ${told}; return 0; }`,
    "  done",
    "  return 1",
    "}",
    nat.length === 0 ? null : translation(nat),
    "",
    "# redis SET order:1 paid: on the master; waits for a failover, and may be executed twice. What takes longer than the",
    "# timeout above (BLPOP) is not for it.",
    "redis() {",
    `  end=$(($(date +%s) + ${Math.ceil(patience.failover / 1_000)}))`,
    "  while :; do",
    "    said=",
    "    at=$(master_address) && found=0 || found=$?",
    '    if [ $found -eq 0 ] && said=$(cli -e -h "${at% *}" -p "${at#* }" "$@" 2>&1); then',
    '      printf "%s\\n" "$said"',
    "      return 0",
    "    fi",
    "    # These are not the failover's doing.",
    auth === null ? null : "    [ $found -ne 2 ] || { end=0; said=$at; }",
    "    case $said in ERR*|WRONG*|NOAUTH*|NOPERM*|OOM*) end=0 ;; esac",
    '    [ "$(date +%s)" -lt "$end" ] || { printf "%s\\n" "${said:-no master that answers in time}" >&2; return 1; }',
    "    sleep 0.2",
    "  done",
    "}",
  );
}

function ways({ auth, tls }: ClientCluster): string[] {
  return [
    ...(auth === null ? [] : ["--no-auth-warning"]),
    ...(auth?.username == null ? [] : ["--user", quoted(auth.username)]),
    ...(tls === null ? [] : ["--tls", "--cacert", quoted(tls.ca)]),
    ...(tls?.client == null ? [] : ["--cert", quoted(tls.client.cert), "--key", quoted(tls.client.key)]),
  ];
}

/** As a POSIX shell takes it; plain where that is the same. */
function quoted(text: string): string {
  return /^[\w./:@-]+$/.test(text) ? text : shellQuote(text);
}

function translation(nat: ClientCluster["nat"]): string {
  return lines(
    "",
    "# From the address that Sentinels tell to the one to use from here.",
    "translated() {",
    '  case "$1 $2" in',
    nat.map(
      ({ told, use }) =>
        `    ${quoted(`${told.host} ${told.port}`)}) echo ${quoted(`${use.host} ${use.port}`)} ;;`,
    ),
    '    *) echo "$1 $2" ;;',
    "  esac",
    "}",
  );
}

/** Lines of an environment file or a shell. */
export function url(cluster: ClientCluster): string {
  const { name, sentinels, master, auth, tls } = cluster;
  const plus = tls === null ? "" : "s";
  const login = auth === null ? "" : `${auth.username ?? ""}:\${${auth.variable}}@`;
  return lines(
    needs(cluster, "#"),
    auth === null
      ? null
      : "# A password with other characters than letters and digits must be percent-encoded here.",
    "# For clients that know Sentinels by a URL, such as Lettuce.",
    `REDIS_SENTINEL_URL="redis${plus}-sentinel://${login}${sentinels.map(authority).join(",")}/0#${name}"`,
    ...(master === null
      ? ["# No REDIS_URL: the Sentinels name no master now."]
      : [
          "# The master of this moment, for what runs once. It moves: no application may keep this address.",
          `REDIS_URL="redis${plus}://${login}${authority(master)}/0"`,
        ]),
  );
}
