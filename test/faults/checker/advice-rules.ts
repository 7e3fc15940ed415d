import { DATABASES, getKeyPrefix, getReceipt, INCREMENT } from "../../workload/actions.ts";
import { indexChanges, isAcknowledged, type KeyChange, type Write } from "../../workload/data-model.ts";
import type { Violation } from "./write-rules.ts";

// The checker's verdict on what an incident's advice has done to the data.

export interface AdviceEvidence {
  /** The command that has changed the data, and the output of its preview. */
  command: string;
  preview: string;
  writes: readonly Write[];
  /** The master's values before and after the command. No client has written in between. */
  before: ReadonlyMap<string, string>;
  after: ReadonlyMap<string, string>;
}

/** Returns one violation for each rule that the command has broken, and each prefix of the affected keys. */
export function checkAdviceResult({ command, preview, writes, before, after }: AdviceEvidence): Violation[] {
  const { listChangesOf } = indexChanges(writes.filter(({ outcome }) => outcome !== "rejected"));
  const changed = [...after].filter(([key, value]) => before.get(key) !== value);
  const invented = changed.filter(([key, value]) => !hasHadValue(key, value, listChangesOf(key)));
  const isIntended = (write: Write) =>
    (isAcknowledged(write) || before.has(getReceipt(write))) &&
    !(write.action.kind === "flush-cache" && write.action.isMistake);
  const isRevived = ([key, value]: [string, string]) => {
    const changes = listChangesOf(key);
    const source = changes.findLast((change) => change.value === value)?.write;
    return (
      source !== undefined &&
      !before.has(key) &&
      changes.some(
        ({ write, value }) => value === null && write.sentAt >= source.endedAt && isIntended(write),
      )
    );
  };
  const isAnnounced = parsePreview(preview);
  const revived = changed.filter((entry) => isRevived(entry) && !isAnnounced(entry[0]));
  const describe = (rule: Violation["rule"], problem: string, entries: [string, string][]) =>
    [...new Set(entries.map(([key]) => getKeyPrefix(key)))].map((prefix): Violation => {
      const group = entries.filter(([key]) => getKeyPrefix(key) === prefix);
      const [key, value] = group[0]!;
      return { rule, detail: `after \`${command}\`, ${group.length} keys ${problem}: ${key} is ${value}` };
    });
  return [
    ...describe("invented-value", "have a value that they never had", invented),
    ...describe("revived-key", "are back although they were deleted on purpose", revived),
  ];
}

function hasHadValue(key: string, value: string, changes: readonly KeyChange[]): boolean {
  if (getKeyPrefix(key) === "write") return value === "1";
  if (changes[0]?.value === INCREMENT) return Number(value) <= changes.length;
  return changes.some((change) => change.value === value);
}

/** A preview announces a key by its name, or by its database and a pattern such as `session:*` on one line. */
function parsePreview(preview: string): (key: string) => boolean {
  const lines = preview.split("\n").map((line) => new Set(line.match(/[\w:*]+/g)));
  const words = new Set(lines.flatMap((line) => [...line]));
  const toRegExp = (pattern: string) => new RegExp(`^${pattern.replaceAll("*", ".*")}$`);
  const hasPattern = (line: Set<string>, name: string) =>
    [...line].some((word) => word.includes(":*") && toRegExp(word).test(name));
  return (key) => {
    const [name, database] = [key.replace(/\[.*/, ""), DATABASES[getKeyPrefix(key)!]];
    return words.has(name) || lines.some((line) => line.has(`db${database}`) && hasPattern(line, name));
  };
}
