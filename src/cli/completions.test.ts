import { afterEach, describe, expect, it, vi } from "vitest";
import { buildCompletionTree, canBeNodeName } from "./completions.ts";

const candidates = {
  redis: ["redis-master", "redis-slave-1"],
  sentinels: ["redis-sentinel-1"],
  files: ["vedette.yaml", "$(touch here).yaml", "a;b.yaml", "`id`.yaml", "größer.yaml"],
  drills: [],
  clients: ["ioredis", "redis-py"],
};

afterEach(() => vi.restoreAllMocks());

/** Returns the completions offered for the last argument. */
function getCompletions(...words: string[]): string[] {
  const lines: string[] = [];
  vi.spyOn(console, "log").mockImplementation((line: string) => void lines.push(line));
  const nodes = canBeNodeName(words) ? {} : { redis: [], sentinels: [] };
  buildCompletionTree(words, { ...candidates, ...nodes }).parse(words);
  return lines.slice(0, -1).map((line) => line.split("\t")[0] ?? "");
}

describe("shell completion", () => {
  it.each<[string[], string[]]>([
    [["connect-"], ["connect-master", "connect-info", "connect-slave-1", "connect-sentinel-1"]],
    [
      ["connect", "redis-s"],
      ["redis-slave-1", "redis-sentinel-1"],
    ],
    [
      ["connect", "--role", ""],
      ["master", "replica"],
    ],
    [["connect", "--role=r"], ["replica"]],
    [["connect-info", "--client", "re"], ["redis-py"]],
    [
      ["drill", "--through", ""],
      ["sentinels", "proxy"],
    ],
    [
      ["start", ""],
      ["redis-master", "redis-slave-1", "redis-sentinel-1"],
    ],
    [
      ["up", "--force-master", ""],
      ["redis-master", "redis-slave-1"],
    ],
    [
      ["slowlog", ""],
      ["redis-master", "redis-slave-1"],
    ],
    [["logs", "--follow", "redis-master", "sup"], ["supervisor"]],
    [["switchover", "--to", "redis-s"], ["redis-slave-1"]],
    [["backup", "--from=redis-s"], ["redis-slave-1"]],
    [["config", ""], ["show"]],
    [["config", "show", "--js"], ["--json"]],
    [["service", "install", "--pr"], ["--print"]],
    // An attacker could create a file named `$(…).yaml`, which bash would execute when a user presses Tab.
    [
      ["-f", ""],
      ["vedette.yaml", "größer.yaml"],
    ],
    [["-f", "vedette.yaml", "slowlog", "redis-m"], ["redis-master"]],
    [["status", "--wa"], ["--watch"]],
    [["sentinel", ""], ["reset"]],
    [["rotate", "--c"], ["--commit"]],
    [["up", "--rec"], []],
    [["resume", "--ex"], []],
    [["completion", "z"], ["zsh"]],
    [["up", "--runtime", "k"], ["kubernetes"]],
    [["restore", "redis"], []],
  ])("completes %j with %j", (words, expected) => {
    expect(getCompletions(...words)).toEqual(expected);
  });

  it("offers every visible command exactly once for an empty command line", () => {
    const words = getCompletions("");
    expect(words).toEqual([...new Set(words)]);
    expect(words).toEqual(expect.arrayContaining(["up", "down", "config", "service", "connect-master"]));
    expect(words).not.toContain("complete");
  });
});
