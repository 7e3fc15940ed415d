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
    `cli() { timeout ${formatAsSeconds(timeouts.connectMs)} redis-cli ${[...listAccessArgs(cluster), '"$@"'].join(" ")}; }`,
    "",
    "# Prints the master's HOST PORT, as reported by the first Sentinel that responds.",
    "master_address() {",
    `  for sentinel in ${sentinels.map(({ host, port }) => `"${host} ${port}"`).join(" ")}; do`,
    '    set -- $(cli -h "${sentinel% *}" -p "${sentinel#* }" \\',
    `      SENTINEL GET-MASTER-ADDR-BY-NAME ${name} 2>&1)`,
    auth === null
      ? null
      : '    case "$*" in *WRONGPASS*|*NOAUTH*) echo "the Sentinels rejected the password"; return 2 ;; esac',
    `    [ $# -ne 2 ] || { ${printAddress}; return 0; }`,
    "  done",
    "  return 1",
    "}",
    nat.length === 0 ? null : renderNatFunction(nat),
    "",
    "# Runs a command on the master: redis SET order:1 paid. Retries during a failover, so a command may run twice.",
    "# Do not use it for commands that take longer than the timeout above, such as BLPOP.",
    "redis() {",
    `  end=$(($(date +%s) + ${Math.ceil(timeouts.failoverMs / 1_000)}))`,
    "  while :; do",
    "    reply=",
    "    at=$(master_address) && found=0 || found=$?",
    '    if [ $found -eq 0 ] && reply=$(cli -e -h "${at% *}" -p "${at#* }" "$@" 2>&1); then',
    '      printf "%s\\n" "$reply"',
    "      return 0",
    "    fi",
    "    # A failover does not cause these errors, so do not retry.",
    auth === null ? null : "    [ $found -ne 2 ] || { end=0; reply=$at; }",
    "    case $reply in ERR*|WRONG*|NOAUTH*|NOPERM*|OOM*) end=0 ;; esac",
    '    [ "$(date +%s)" -lt "$end" ] || { printf "%s\\n" "${reply:-timed out waiting for a master}" >&2; return 1; }',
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
    ...(tls?.serverName === undefined ? [] : ["--sni", quoteIfNeeded(tls.serverName)]),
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
    "# Maps each address that the Sentinels announce to one that is reachable from this host.",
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
      : "# Percent-encode the password if it contains characters other than letters and digits.",
    tls === null
      ? null
      : "# A URL cannot name a CA. Configure the client to trust only that one, and not the system's.",
    tls?.serverName === undefined
      ? null
      : `# The certificate omits these addresses. Set the client's TLS server name to ${tls.serverName}.`,
    "# For clients that accept a Sentinel URL, such as Lettuce.",
    `REDIS_SENTINEL_URL="redis${tlsSuffix}-sentinel://${credentials}${sentinels.map(formatHostPort).join(",")}/0#${name}"`,
    ...(master === null
      ? ["# REDIS_URL is omitted because the Sentinels currently report no master."]
      : [
          "# The current master, for one-off commands. It changes on failover, so do not use it in an application.",
          `REDIS_URL="redis${tlsSuffix}://${credentials}${formatHostPort(master)}/0"`,
        ]),
  );
}
