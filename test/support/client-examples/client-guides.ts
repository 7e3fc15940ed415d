import { readFileSync } from "node:fs";

/**
 * The client guides whose examples run without a download. `redis-py` needs Debian's python3-redis; the others run
 * wherever Redis does.
 */
export const RUNNABLE_GUIDES = ["ioredis", "node-redis", "redis-py", "cli"] as const;
export type RunnableGuide = (typeof RUNNABLE_GUIDES)[number];

/**
 * Returns a guide's code examples by the name in their `<!-- name -->` marker. The working directory must be the
 * package root, as it is for tests and benchmarks.
 */
export function readGuideExamples(guide = "docs/guides/clients.md"): Map<string, string> {
  const text = readFileSync(guide, "utf8");
  const blocks = text.matchAll(/<!-- ([a-z-]+) -->\n\n```\w+\n([\s\S]*?)\n```\n\n<!-- end -->/g);
  return new Map([...blocks].map(([, name = "", code = ""]) => [name, code]));
}

/**
 * Returns the code that turns a guide's example into a client that writes the keys `<prefix>0`, `<prefix>1`
 * and so on.
 *
 * The client first prints `role <role>` if it has a replica connection, then `ok N` or `no N <reason>` for each
 * write. It exits when its stdout is closed.
 */
export function renderGuideDriver(guide: RunnableGuide, prefix: string, intervalMs: number): string {
  const [key, periodMs] = [JSON.stringify(prefix), intervalMs];
  const write = `redis.set(${key} + at, String(at))`;
  switch (guide) {
    case "ioredis":
      return `console.log("role", (await replica.role())[0]);\n${renderJavaScriptLoop(write, periodMs)}`;
    case "node-redis":
      return renderJavaScriptLoop(`withRetry((redis) => ${write})`, periodMs);
    case "redis-py":
      return PYTHON_DRIVER.replace("PREFIX", key).replace("EVERY", String(periodMs / 1_000));
    case "cli":
      return SHELL_DRIVER.replace("PREFIX", key).replace("EVERY", String(periodMs / 1_000));
  }
}

/**
 * Returns a JavaScript loop that writes at a fixed interval without waiting for earlier writes, like a server
 * that handles concurrent requests.
 */
function renderJavaScriptLoop(write: string, periodMs: number): string {
  return `let next = 0;
setInterval(() => {
  const at = next++;
  ${write}.then(
    () => console.log("ok", at),
    (error) => console.log("no", at, error.message),
  );
}, ${periodMs});`;
}

const PYTHON_DRIVER = `
import itertools
import sys
import time

print("role", replica.execute_command("ROLE")[0].decode(), flush=True)
for at in itertools.count():
    try:
        with_retry(lambda: master.set(PREFIX + str(at), at))
        print("ok", at, flush=True)
    except Exception as error:
        print("no", at, repr(error), flush=True)
    time.sleep(EVERY)
`;

const SHELL_DRIVER = `
at=0
while :; do
  if said=$(redis SET PREFIX$at $at 2>&1) && [ "$said" = OK ]; then echo "ok $at"; else echo "no $at $said"; fi
  at=$((at + 1))
  sleep EVERY
done
`;
