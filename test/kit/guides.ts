import { readFileSync } from "node:fs";

/** Client guides that can run wherever Redis does; `redis-py` where Debian's python3-redis is. */
export const RUN = ["ioredis", "node-redis", "redis-py", "cli"] as const;
export type Guide = (typeof RUN)[number];

/** The code of docs/clients.md, by client. Tests and benches run where the package is. */
export function guides(): Map<string, string> {
  const text = readFileSync("docs/clients.md", "utf8");
  const blocks = text.matchAll(/<!-- ([a-z-]+) -->\n\n```\w+\n([\s\S]*?)\n```\n\n<!-- end -->/g);
  return new Map([...blocks].map(([, name = "", code = ""]) => [name, code]));
}

/** The default cluster's code with the addresses and the name of another one. */
export function codeFor(code: string, name: string, sentinelPorts: readonly number[]): string {
  return code
    .replaceAll("mymaster", name)
    .replaceAll(/\b263(?:79|80|81)\b/g, (port) => String(sentinelPorts[Number(port) - 26379]));
}

/**
 * The code that turns a guide into a client: it writes `PREFIX0`, `PREFIX1`, … and tells of each, `ok N` or `no N why`. First it
 * tells what it found at a replica, `role WHAT`. It ends when nobody listens any more.
 */
export function driver(guide: Guide, prefix: string, everyMs: number): string {
  const [key, every] = [JSON.stringify(prefix), everyMs];
  switch (guide) {
    case "ioredis":
      return `${role("(await replica.role())[0]")}\n${javascript(key, every)}`;
    case "node-redis":
      return `${role('(await replica.sendCommand(true, ["ROLE"]))[0]')}\n${javascript(key, every)}`;
    case "redis-py":
      return PYTHON.replace("PREFIX", key).replace("EVERY", String(every / 1_000));
    case "cli":
      return SHELL.replace("PREFIX", key).replace("EVERY", String(every / 1_000));
  }
}

const role = (expression: string) => `console.log("role", ${expression});`;

/** A write each time, whatever became of those before it, as in a server with many requests. */
function javascript(key: string, every: number): string {
  return `let next = 0;
setInterval(() => {
  const at = next++;
  redis.set(${key} + at, String(at)).then(
    () => console.log("ok", at),
    (error) => console.log("no", at, error.message),
  );
}, ${every});`;
}

const PYTHON = `
import itertools
import sys
import time

print("role", replica.execute_command("ROLE")[0].decode(), flush=True)
for at in itertools.count():
    try:
        patiently(lambda: master.set(PREFIX + str(at), at))
        print("ok", at, flush=True)
    except Exception as error:
        print("no", at, repr(error), flush=True)
    time.sleep(EVERY)
`;

const SHELL = `
echo role none
at=0
while :; do
  if said=$(redis SET PREFIX$at $at 2>&1) && [ "$said" = OK ]; then echo "ok $at"; else echo "no $at $said"; fi
  at=$((at + 1))
  sleep EVERY
done
`;
