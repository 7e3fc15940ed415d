/** The changes that return one node's ACL users to their state before an adoption. */
export interface PostAdoptionAclReset {
  /** Users that were created during the adoption. */
  remove: string[];
  /** Users that were changed during the adoption: the name, then the rules to restore. */
  restore: string[][];
}

/** Flags that some server versions add to the output of `ACL LIST`. They grant no permissions. */
const NEUTRAL_FLAGS: ReadonlySet<string> = new Set(["sanitize-payload", "alldbs"]);

/** Splits the reply of `ACL LIST` into one array per user: the name, then the rules. */
export function parseAclList(reply: unknown): string[][] {
  if (!Array.isArray(reply)) throw new TypeError("the reply to ACL LIST is not a list");
  return reply.map((line) => String(line).split(" ").slice(1));
}

/**
 * Compares a node's ACL users with the expected ones and returns the users to remove or restore. A user that
 * was deleted during the adoption stays deleted.
 *
 * @param managed names of the topology's users, which are rewritten separately
 * @param expected the other users that may exist, in the format of `parseAclList`
 */
export function planPostAdoptionAclReset(
  current: readonly string[][],
  managed: readonly string[],
  expected: readonly string[][],
): PostAdoptionAclReset {
  const reset: PostAdoptionAclReset = { remove: [], restore: [] };
  const normalize = (user: readonly string[]) => user.filter((rule) => !NEUTRAL_FLAGS.has(rule)).join(" ");
  for (const user of current) {
    const [name = ""] = user;
    if (managed.includes(name)) continue;
    const desired = expected.find(([expectedName]) => expectedName === name);
    if (desired === undefined) reset.remove.push(name);
    else if (normalize(desired) !== normalize(user)) reset.restore.push(desired);
  }
  return reset;
}
