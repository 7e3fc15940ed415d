import { afterEach, describe, expect, it, vi } from "vitest";
import { buildCompletionTree } from "./completions.ts";

const candidates = {
  redis: ["redis-master", "redis-slave-1"],
  sentinels: ["redis-sentinel-1"],
  files: ["vedette.yaml", "$(touch here).yaml", "a;b.yaml", "`id`.yaml", "größer.yaml"],
};

afterEach(() => vi.restoreAllMocks());

/** The completions offered in place of the last word. */
function getCompletions(...words: string[]): string[] {
  const lines: string[] = [];
  vi.spyOn(console, "log").mockImplementation((line: string) => void lines.push(line));
  buildCompletionTree(candidates).parse(words);
  return lines.slice(0, -1).map((line) => line.split("\t")[0] ?? "");
}

describe("completion offers", () => {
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
      ["test-failover", "--fault", ""],
      ["kill", "stop", "hang"],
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
      ["monitor", ""],
      ["redis-master", "redis-slave-1"],
    ],
    [["logs", "--follow", "redis-master", "ste"], ["steward"]],
    [["config", ""], ["show"]],
    [["config", "show", "--js"], ["--json"]],
    [["service", "install", "--pr"], ["--print"]],
    // An attacker who may make a file where somebody presses Tab may call it `$(…).yaml`, and bash would carry that out.
    [
      ["-f", ""],
      ["vedette.yaml", "größer.yaml"],
    ],
    [["-f", "vedette.yaml", "monitor", "redis-m"], ["redis-master"]],
    [["status", "--wa"], ["--watch"]],
    [["completion", "z"], ["zsh"]],
    [["up", "--runtime", "k"], ["kubernetes"]],
    [["restore", "redis"], []],
  ])("%j: %j", (words, expected) => {
    expect(getCompletions(...words)).toEqual(expected);
  });

  it("every command at the beginning, each once", () => {
    const words = getCompletions("");
    expect(words).toEqual([...new Set(words)]);
    expect(words).toEqual(expect.arrayContaining(["up", "down", "config", "service", "connect-slave-1"]));
    expect(words).not.toContain("complete");
  });
});
