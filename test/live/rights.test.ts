import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, describe, expect, it } from "vitest";
import { until } from "../../src/clock.ts";
import { connect, type RedisConnection } from "../../src/redis/client.ts";
import { formatLine } from "../../src/render/conf-syntax.ts";
import { authLines } from "../../src/runtimes/auth-lines.ts";
import { parseTopology } from "../../src/topology/load.ts";
import { nodeRules, sentinelRules, USERS, userName } from "../../src/topology/users.ts";
import { RIGHTS, type Rights } from "../kit/rights.ts";
import { shared } from "../kit/secrets.ts";

/** Every command of a real server, tried as every user, against the list that people have thought about. */

const { topology } = parseTopology("security: { auth: acl }", "vedette.yaml", tmpdir());
const { application } = topology.security;
const SECRET = "a-secret";

/** Where the first argument decides: one of those that a user is given. */
const ARGUMENTS: Record<string, string[]> = { replconf: ["capa", "eof"] };

const dirs: string[] = [];
const running: ChildProcess[] = [];

afterEach(async () => {
  for (const child of running.splice(0)) {
    const ended = once(child, "exit");
    child.kill("SIGKILL");
    await ended;
  }
  for (const dir of dirs.splice(0)) rmSync(dir, { recursive: true, force: true });
});

/** A server of its own with the users of the topology, behind a socket. */
async function serverFor(kind: Rights["at"]): Promise<RedisConnection> {
  const [node] = topology[kind].nodes;
  if (node === undefined) throw new Error("a topology has nodes");
  const dir = mkdtempSync(join(tmpdir(), "rights-"));
  dirs.push(dir);
  const users = authLines(topology, node, { passwords: shared(SECRET), also: {} });
  const lines = users.filter(({ name }) => name === "user").map(formatLine);
  writeFileSync(join(dir, "conf"), ["port 0", "unixsocket s", 'save ""', ...lines, ""].join("\n"));
  const args = ["conf", ...(kind === "sentinel" ? ["--sentinel"] : [])];
  running.push(spawn("redis-server", args, { cwd: dir, stdio: "ignore" }));
  const way = { host: "s", port: 0, path: join(dir, "s"), username: "operator", password: SECRET, tls: null };
  const open = () => connect({ ...way, deadlineMs: 5_000 }).catch(() => null);
  const connection = await until(open, { deadlineMs: 20_000, everyMs: 20 });
  if (connection === null) throw new Error("the server does not start with these users");
  return connection;
}

/** Names of all commands that can be sent, and how many words each takes at least. */
async function commandsOf(server: RedisConnection): Promise<Map<string, number>> {
  const found = new Map<string, number>();
  const walk = (command: unknown): void => {
    const [name, arity, , , , , , , , subcommands] = command as [string, number, ...unknown[]] & unknown[];
    if (Array.isArray(subcommands) && subcommands.length > 0) subcommands.forEach(walk);
    else found.set(name, Math.abs(arity));
  };
  ((await server.call("COMMAND")) as unknown[]).forEach(walk);
  return found;
}

/** The users who may send each command, as the server itself says it. */
async function rightsOf(server: RedisConnection, kind: Rights["at"]): Promise<Map<string, string>> {
  const users = USERS.filter(
    (user) =>
      user !== "operator" && (kind === "redis" ? nodeRules(user, application) : sentinelRules(user)) !== null,
  );
  const commands = await commandsOf(server);
  const found = new Map<string, string>();
  for (const [name, words] of commands) {
    const sent = [...name.split("|"), ...(ARGUMENTS[name] ?? [])];
    const all = [...sent, ...Array.from({ length: Math.max(0, words - sent.length) }, () => "1")];
    const answers = await server.callAll(
      users.map((user) => ["ACL", "DRYRUN", userName(user, application), ...all] as const),
    );
    const said = answers.map(String);
    expect(
      said.filter((each) => !/^OK$|no permissions/.test(each)),
      name,
    ).toEqual([]);
    found.set(name, users.filter((_, at) => !said[at]?.includes("permissions to run")).join(" "));
  }
  return found;
}

describe.each(["redis", "sentinel"] as const)("at a %s node", (kind) => {
  it("each user may send the commands that its task takes, and no other", async () => {
    const server = await serverFor(kind);
    const version = /redis_version:(\S+)/.exec(String(await server.call("INFO", "server")))?.[1];
    const may = await rightsOf(server, kind);
    server.close();
    const list = new Map(
      RIGHTS.filter(({ at }) => at === kind).flatMap(({ who, commands }) =>
        commands.split(/\s+/).map((name) => [name, who.join(" ")] as const),
      ),
    );
    const wrong = [...may].flatMap(([name, who]) => {
      const wanted = list.get(name);
      if (wanted === who) return [];
      return wanted === undefined
        ? `Redis ${version} has ${name}, which nobody has thought about: say in test/kit/rights.ts who needs it for his task (now: ${who || "nobody"}), and let topology/users.ts agree`
        : `${name}: may be sent by ${who || "nobody"}, and should be by ${wanted || "nobody"}`;
    });
    expect(wrong).toEqual([]);
  });
});
