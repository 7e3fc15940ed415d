/**
 * One changed directive in a three-way merge of a Redis or Sentinel configuration.
 *
 * Redis and Sentinel rewrite their working copies (`CONFIG REWRITE`, Sentinel's state), reorder lines and
 * strip comments, so a working copy is never compared with its template. Instead, the installed template is
 * compared with the newly rendered one, and only the directives that differ are applied.
 */
export interface ConfChange {
  /**
   * The directive's name, such as `maxmemory`, including its subject where it has one:
   * `sentinel down-after-milliseconds`, `user default`. `sentinel quorum` stands for the last argument of
   * `sentinel monitor`, whose other arguments Sentinel manages.
   */
  name: string;
  /** The directive's complete lines before and after the change. Empty if the directive is absent. */
  from: string[];
  to: string[];
}

/**
 * Directives that set only a node's initial state. Redis and Sentinel manage them afterward, so they are
 * never merged.
 */
const BOOTSTRAP_DIRECTIVES = new Set(["replicaof", "slaveof", "sentinel monitor", "sentinel myid"]);

const DEFAULT_USER = "user default";
const QUORUM = "sentinel quorum";
const MONITOR_LINE = /^sentinel\s+monitor\s+(\S+)\s.*\s(\d+)$/i;

/** Returns the directives that differ between the installed configuration template and the new one. */
export function diffConfTemplates(installed: string, next: string): ConfChange[] {
  const before = groupByDirective(installed);
  const after = groupByDirective(next);
  const names = new Set([...before.keys(), ...after.keys()]);
  const changes = [...names]
    .filter((name) => !BOOTSTRAP_DIRECTIVES.has(name))
    .map((name) => ({ name, from: before.get(name) ?? [], to: after.get(name) ?? [] }))
    .filter((change) => change.from.join("\n") !== change.to.join("\n"));
  // `CONFIG REWRITE` also stores the password as a hash in a `user default` line, which Redis reads after
  // `requirepass`. Remove that line, or it would restore the old password.
  const hasStaleHash = changes.some(({ name }) => name === "requirepass") && !names.has(DEFAULT_USER);
  return hasStaleHash ? [...changes, { name: DEFAULT_USER, from: [], to: [] }] : changes;
}

/**
 * Applies template changes to the text of a working copy, and preserves all other lines as Redis or Sentinel
 * wrote them.
 */
export function applyConfChanges(live: string, changes: readonly ConfChange[]): string {
  const changed = new Set(changes.map((change) => change.name));
  const kept = live.split("\n").filter((line) => !changed.has(parseDirectiveName(line) ?? ""));
  while (kept.at(-1) === "") kept.pop();
  const quorum = changes
    .find(({ name }) => name === QUORUM)
    ?.to[0]?.split(" ")
    .at(-1);
  const lines = quorum === undefined ? kept : kept.map((line) => withQuorum(line, quorum));
  const added = changes.filter(({ name }) => name !== QUORUM).flatMap((change) => change.to);
  return [...lines, ...added, ""].join("\n");
}

function withQuorum(line: string, quorum: string): string {
  return MONITOR_LINE.test(line.trim()) ? line.trim().replace(/\d+$/, quorum) : line;
}

function groupByDirective(text: string): Map<string, string[]> {
  const groups = new Map<string, string[]>();
  for (const line of text.split("\n")) {
    const name = parseDirectiveName(line);
    if (name !== null) groups.getOrInsert(name, []).push(line.trim());
    const [, master, quorum] = MONITOR_LINE.exec(line.trim()) ?? [];
    if (master !== undefined) groups.set(QUORUM, [`${QUORUM} ${master} ${quorum}`]);
  }
  return groups;
}

/**
 * Returns the directive that a configuration line sets, such as `maxmemory`, `sentinel auth-pass` or
 * `user app`. Returns null for a comment or blank line.
 */
export function parseDirectiveName(line: string): string | null {
  const tokens = line.trim().split(/\s+/);
  const first = tokens[0]?.toLowerCase() ?? "";
  if (first === "" || first.startsWith("#")) return null;
  const second = tokens[1]?.replaceAll('"', "") ?? "";
  if (first === "user") return `user ${second}`;
  return first === "sentinel" ? `sentinel ${second.toLowerCase()}` : first;
}
