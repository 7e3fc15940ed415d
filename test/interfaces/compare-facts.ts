const RANGE_PATTERN = /^(.*: accepts (?:integer|number)) (\S+) to (\S+)$/;
const STEP_MARKER_PATTERN = /<!-- interface: (.+?) -->/g;

const getSubject = (fact: string) => fact.split(": ")[0] ?? "";

/**
 * Returns the incompatible changes: each released fact that no longer holds, and each `KEY: required` that a released
 * file may violate. Other additions are compatible, and so is a wider range of numbers.
 */
export function findChanges(released: readonly string[], current: readonly string[]): string[] {
  const holding = new Set([...current, ...current.map(getSubject)]);
  const known = new Set(released);
  const isRequirement = (fact: string) => fact.endsWith(": required");
  const hasReleasedParent = (fact: string) =>
    !fact.includes(".") || known.has(fact.replace(/\.[^.]+$/, ": accepts object"));
  return [
    ...released.filter((fact) => !holding.has(fact) && !isRequirement(fact) && !hasWiderRange(fact, current)),
    ...current.filter((fact) => isRequirement(fact) && !known.has(fact) && hasReleasedParent(fact)),
  ];
}

function hasWiderRange(fact: string, current: readonly string[]): boolean {
  const [, subject, minimum, maximum] = RANGE_PATTERN.exec(fact) ?? [];
  if (subject === undefined) return false;
  return current.some((other) => {
    const [, otherSubject, from, to] = RANGE_PATTERN.exec(other) ?? [];
    return otherSubject === subject && Number(from) <= Number(minimum) && Number(to) >= Number(maximum);
  });
}

/**
 * Returns the facts that upgrade steps name as `<!-- interface: FACT -->`. Only the "Upgrading" sections above the entry
 * of `releasedVersion` count, and a marker must be in a list item or paragraph that has text.
 */
export function listAnnouncedFacts(changelog: string, releasedVersion: string): string[] {
  const entries = changelog.split(/^## /m);
  const releaseIndex = entries.findIndex((entry) => entry.split(/\s/)[0] === releasedVersion);
  if (releaseIndex === -1) throw new Error(`CHANGELOG.md has no entry for the release ${releasedVersion}`);
  return entries
    .slice(0, releaseIndex)
    .flatMap((entry) => entry.split(/^### /m).filter((section) => section.startsWith("Upgrading\n")))
    .flatMap((section) => section.slice("Upgrading".length).split(/\n\n(?! )|\n- /))
    .filter((step) => /\w/.test(step.replaceAll(STEP_MARKER_PATTERN, "")))
    .flatMap((step) => [...step.matchAll(STEP_MARKER_PATTERN)].map(([, fact = ""]) => fact));
}

/**
 * Returns the changes that no upgrade step announces. A step names the fact itself, or something that is gone entirely:
 * `command top` covers the options of that command, but only if the command no longer exists.
 */
export function findUnannouncedChanges(
  released: readonly string[],
  current: readonly string[],
  announced: readonly string[],
): string[] {
  const isPartOf = (fact: string, name: string) =>
    fact.startsWith(name) && /^(?:$|[ :.[])/.test(fact.slice(name.length));
  const removed = announced.filter((name) => !current.some((fact) => isPartOf(fact, name)));
  return findChanges(released, current).filter(
    (fact) => !announced.includes(fact) && !removed.some((name) => isPartOf(fact, name)),
  );
}
