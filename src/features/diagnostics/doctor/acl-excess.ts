/** The commands of each ACL category, as `ACL CAT` lists them: `get`, `config|set`. */
export type AclCategories = ReadonlyMap<string, readonly string[]>;

/** Stands for commands in no category, such as those of a module. Only `+@all` grants them. */
const UNCATEGORIZED = "@all";

const ALIASES: ReadonlyMap<string, string> = new Map([
  ["allkeys", "~*"],
  ["allchannels", "&*"],
  ["allcommands", "+@all"],
  ["nocommands", "-@all"],
]);
const SELECTOR = /(?:^| )\(.*?\)(?= |$)/g;

/** Valkey 9.2 grants a user the permissions of its roles. */
const isRole = (rule: string): boolean => /^role=./.test(rule);

/** Returns the rules outside selectors as `ACL LIST` spells them, and the number of selectors. */
function normalizeRules(rules: readonly string[]): { rules: string[]; selectors: number } {
  const text = rules.join(" ");
  const outside = text.replaceAll(SELECTOR, "").split(" ");
  return {
    rules: outside.map((rule) => ALIASES.get(rule.toLowerCase()) ?? rule.replace(/^%(?:RW|WR)~/, "~")),
    selectors: text.match(SELECTOR)?.length ?? 0,
  };
}

/**
 * Lists what a user's rules on a node grant beyond its rules in the topology, such as `1 password` or `~*`. Never includes a hash.
 *
 * Servers rewrite command rules in their own form, so both sides are expanded to sets of commands.
 */
export function findExcessAclPermissions(
  nodeRules: readonly string[],
  topologyRules: readonly string[],
  categories: AclCategories,
): string[] {
  const { rules: actual, selectors } = normalizeRules(nodeRules);
  const { rules: expected, selectors: expectedSelectors } = normalizeRules(topologyRules);
  const extra = actual.filter((rule) => !expected.includes(rule));
  const passwords = extra.filter((rule) => rule.startsWith("#")).length;
  const keys = expected.includes("~*") ? [] : extra.filter((rule) => /^[~%]/.test(rule));
  const channels = expected.includes("&*") ? [] : extra.filter((rule) => rule.startsWith("&"));
  const allowed = expandCommands(expected, categories);
  const commands = [...expandCommands(actual, categories)].filter((command) => !allowed.has(command));
  return [
    ...(passwords === 0 ? [] : [`${passwords} ${passwords === 1 ? "password" : "passwords"}`]),
    ...(selectors > expectedSelectors ? ["a selector"] : []),
    ...extra.filter(isRole),
    ...keys,
    ...channels,
    ...commands.map((command) => `+${command}`),
  ];
}

/**
 * Returns true if these ACL rules allow any `@admin` command. Any selector or role counts as allowing one, because
 * they are not evaluated.
 */
export function allowsAdminCommands(rules: readonly string[], categories: AclCategories): boolean {
  if (rules.some((rule) => rule.startsWith("(") || isRole(rule))) return true;
  const allowed = expandCommands(rules, categories);
  return (categories.get("admin") ?? []).some((command) => allowed.has(command));
}

/**
 * Expands ACL rules to the set of allowed commands. A rule for a container command such as `config` applies
 * to all its subcommands (ACLChangeSelectorPerm in acl.c).
 */
function expandCommands(rules: readonly string[], categories: AclCategories): Set<string> {
  const known = [...new Set([...categories.values()].flat())];
  const subcommands = known.filter((command) => command.includes("|"));
  const expand = (command: string) => {
    const own = subcommands.filter((each) => each.startsWith(`${command}|`));
    return own.length > 0 ? own : [command];
  };
  const resolve = (name: string) => {
    if (name === "@all") return [UNCATEGORIZED, ...known];
    return name.startsWith("@") ? (categories.get(name.slice(1)) ?? []) : [name];
  };
  const allowed = new Set<string>();
  for (const rule of rules) {
    if (!/^[+-]/.test(rule)) continue;
    for (const command of resolve(rule.slice(1).toLowerCase()).flatMap(expand))
      if (rule.startsWith("+")) allowed.add(command);
      else allowed.delete(command);
  }
  return allowed;
}
