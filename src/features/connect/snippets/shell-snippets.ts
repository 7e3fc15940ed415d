import { joinSnippetLines, renderPrerequisiteComment, formatAsSeconds } from "./snippet-helpers.ts";
import type { ClientConnectionConfig } from "./client-config.ts";
import { shellQuote } from "../../../base/shell-quote.ts";
import { formatHostPort } from "../../../config/names-and-addresses.ts";

/**
 * Renders shell functions that find the master through Sentinel and run `redis-cli` against it, retrying
 * during a failover.
 */
export function renderRedisCliSnippet(cluster: ClientConnectionConfig): string {
  const { name, sentinels, nat, timeouts, auth } = cluster;
  const printAddress = nat.length === 0 ? 'echo "$1 $2"' : 'translated "$1" "$2"';
  return joinSnippetLines(
    renderPrerequisiteComment(cluster, "#"),
    auth === null ? null : `export REDISCLI_AUTH="$${auth.variable}"`,
    `cli() { timeout ${formatAsSeconds(timeouts.replyMs)} redis-cli ${[...listAccessArgs(cluster), '"$@"'].join(" ")}; }`,
    "",
    "# HOST PORT of the master, as the first Sentinel that answers has it.",
    "master_address() {",
    `  for sentinel in ${sentinels.map(({ host, port }) => `"${host} ${port}"`).join(" ")}; do`,
    '    set -- $(cli -h "${sentinel% *}" -p "${sentinel#* }" \\',
    `      SENTINEL GET-MASTER-ADDR-BY-NAME ${name} 2>&1)`,
    auth === null
      ? null
      : '    case "$*" in *WRONGPASS*|*NOAUTH*) echo "the Sentinels refuse the password"; return 2 ;; esac',
    `    [ $# -ne 2 ] || { ${printAddress}; return 0; }`,
    "  done",
    "  return 1",
    "}",
    nat.length === 0 ? null : renderNatFunction(nat),
    "",
    "# redis SET order:1 paid: on the master; waits for a failover, and may be executed twice. What takes longer than the",
    "# timeout above (BLPOP) is not for it.",
    "redis() {",
    `  end=$(($(date +%s) + ${Math.ceil(timeouts.failoverMs / 1_000)}))`,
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

function listAccessArgs({ auth, tls }: ClientConnectionConfig): string[] {
  return [
    ...(auth === null ? [] : ["--no-auth-warning"]),
    ...(auth?.username == null ? [] : ["--user", quoteIfNeeded(auth.username)]),
    ...(tls === null ? [] : ["--tls", "--cacert", quoteIfNeeded(tls.ca)]),
    ...(tls?.client == null
      ? []
      : ["--cert", quoteIfNeeded(tls.client.cert), "--key", quoteIfNeeded(tls.client.key)]),
  ];
}

/** Quotes a value for a POSIX shell, only if it contains special characters. */
function quoteIfNeeded(text: string): string {
  return /^[\w./:@-]+$/.test(text) ? text : shellQuote(text);
}

function renderNatFunction(nat: ClientConnectionConfig["nat"]): string {
  return joinSnippetLines(
    "",
    "# From the address that Sentinels tell to the one to use from here.",
    "translated() {",
    '  case "$1 $2" in',
    nat.map(
      ({ advertised, reachable }) =>
        `    ${quoteIfNeeded(`${advertised.host} ${advertised.port}`)}) echo ${quoteIfNeeded(`${reachable.host} ${reachable.port}`)} ;;`,
    ),
    '    *) echo "$1 $2" ;;',
    "  esac",
    "}",
  );
}

/** Renders the Sentinel and master URLs as variable assignments for an environment file or a shell. */
export function renderUrlSnippet(cluster: ClientConnectionConfig): string {
  const { name, sentinels, master, auth, tls } = cluster;
  const tlsSuffix = tls === null ? "" : "s";
  const credentials = auth === null ? "" : `${auth.username ?? ""}:\${${auth.variable}}@`;
  return joinSnippetLines(
    renderPrerequisiteComment(cluster, "#"),
    auth === null
      ? null
      : "# A password with other characters than letters and digits must be percent-encoded here.",
    "# For clients that know Sentinels by a URL, such as Lettuce.",
    `REDIS_SENTINEL_URL="redis${tlsSuffix}-sentinel://${credentials}${sentinels.map(formatHostPort).join(",")}/0#${name}"`,
    ...(master === null
      ? ["# No REDIS_URL: the Sentinels name no master now."]
      : [
          "# The master of this moment, for what runs once. It moves: no application may keep this address.",
          `REDIS_URL="redis${tlsSuffix}://${credentials}${formatHostPort(master)}/0"`,
        ]),
  );
}
