import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, describe, expect, it } from "vitest";
import { connect, type RedisConnection } from "../../../src/redis/connection.ts";
import { formatConfLine } from "../../../src/render/redis/conf-syntax.ts";
import { renderAuthLines } from "../../../src/runtimes/shared/node-config/auth-config.ts";
import { parseTopology } from "../../../src/config/load-topology.ts";
import {
  getDataNodeAclRules,
  getSentinelAclRules,
  ACL_USERS,
  getAclUserName,
} from "../../../src/config/acl-users.ts";
import { EXPECTED_PERMISSIONS, type CommandPermissions } from "../../support/attacks/command-permissions.ts";
import { createUniformPasswords } from "../../support/fixtures/security-fixtures.ts";
import { getAclContext } from "../../../src/config/server-user.ts";
import { waitFor } from "../../support/wait-timeout.ts";

/**
 * Checks every command of a real server for every ACL user, and compares the result with the reviewed
 * permission list.
 */

const { topology } = parseTopology("security: { auth: acl }", "vedette.yaml", tmpdir());
const { application } = topology.security;
const SECRET = "a-secret";

/** Arguments that a user is allowed to pass, for commands whose permission depends on the first argument. */
const ALLOWED_ARGUMENTS: Record<string, string[]> = { replconf: ["capa", "eof"] };

const dirs: string[] = [];
const running: ChildProcess[] = [];

afterEach(async () => {
  for (const child of running.splice(0)) {
    const exited = once(child, "exit");
    child.kill("SIGKILL");
    await exited;
  }
  for (const dir of dirs.splice(0)) rmSync(dir, { recursive: true, force: true });
});

/**
 * Starts a standalone server with the topology's ACL users on a Unix socket, and returns a connection as
 * `operator`.
 */
async function startServer(kind: CommandPermissions["serverKind"]): Promise<RedisConnection> {
  const [node] = topology[kind].nodes;
  if (node === undefined) throw new Error("the topology has no nodes");
  const dir = mkdtempSync(join(tmpdir(), "acl-permissions-"));
  dirs.push(dir);
  const users = renderAuthLines(topology, node, {
    passwords: createUniformPasswords(SECRET),
    alternatePasswords: {},
  });
  const lines = users.filter(({ name }) => name === "user").map(formatConfLine);
  writeFileSync(join(dir, "conf"), ["port 0", "unixsocket s", 'save ""', ...lines, ""].join("\n"));
  const args = ["conf", ...(kind === "sentinel" ? ["--sentinel"] : [])];
  running.push(spawn("redis-server", args, { cwd: dir, stdio: "ignore" }));
  const connectOptions = {
    host: "s",
    port: 0,
    path: join(dir, "s"),
    username: "operator",
    password: SECRET,
    tls: null,
  };
  const tryConnect = () => connect({ ...connectOptions, timeoutMs: 5_000 }).catch(() => null);
  return waitFor("the server to start with these ACL users", tryConnect, {
    timeoutMs: 20_000,
    intervalMs: 20,
  });
}

/**
 * Returns every command and subcommand of the server, with its minimum number of arguments (including the
 * name).
 */
async function listCommandArities(server: RedisConnection): Promise<Map<string, number>> {
  const arities = new Map<string, number>();
  const walk = (command: unknown): void => {
    const [name, arity, , , , , , , , subcommands] = command as [string, number, ...unknown[]] & unknown[];
    if (Array.isArray(subcommands) && subcommands.length > 0) subcommands.forEach(walk);
    else arities.set(name, Math.abs(arity));
  };
  ((await server.call("COMMAND")) as unknown[]).forEach(walk);
  return arities;
}

/** Returns, for each command, the space-separated users that may run it according to `ACL DRYRUN`. */
async function listAllowedUsers(
  server: RedisConnection,
  kind: CommandPermissions["serverKind"],
): Promise<Map<string, string>> {
  const users = ACL_USERS.filter(
    (user) =>
      user !== "operator" &&
      (kind === "redis"
        ? getDataNodeAclRules(user, getAclContext(topology))
        : getSentinelAclRules(user, getAclContext(topology))) !== null,
  );
  const commands = await listCommandArities(server);
  const usersByCommand = new Map<string, string>();
  for (const [name, arity] of commands) {
    const leadingArgs = [...name.split("|"), ...(ALLOWED_ARGUMENTS[name] ?? [])];
    const argv = [
      ...leadingArgs,
      ...Array.from({ length: Math.max(0, arity - leadingArgs.length) }, () => "1"),
    ];
    const rawReplies = await server.callPipelined(
      users.map((user) => ["ACL", "DRYRUN", getAclUserName(user, application), ...argv] as const),
    );
    const replies = rawReplies.map(String);
    expect(
      replies.filter((reply) => !/^OK$|no permissions/.test(reply)),
      name,
    ).toEqual([]);
    usersByCommand.set(
      name,
      users.filter((_, index) => !replies[index]?.includes("permissions to run")).join(" "),
    );
  }
  return usersByCommand;
}

describe.each(["redis", "sentinel"] as const)("ACL permissions on a %s node", (kind) => {
  it("allows each user exactly the commands that its role requires", async () => {
    const server = await startServer(kind);
    const version = /redis_version:(\S+)/.exec(String(await server.call("INFO", "server")))?.[1];
    const actualUsers = await listAllowedUsers(server, kind);
    server.close();
    const expectedUsers = new Map(
      EXPECTED_PERMISSIONS.filter(({ serverKind }) => serverKind === kind).flatMap(({ users, commands }) =>
        commands.split(/\s+/).map((name) => [name, users.join(" ")] as const),
      ),
    );
    const mismatches = [...actualUsers].flatMap(([name, actual]) => {
      const expected = expectedUsers.get(name);
      if (expected === actual) return [];
      return expected === undefined
        ? `Redis ${version} has the unclassified command ${name}: list the users that need it in test/support/attacks/command-permissions.ts (currently allowed: ${actual || "none"}), and update config/acl-users.ts to match`
        : `${name}: allowed for ${actual || "no user"}, expected ${expected || "no user"}`;
    });
    expect(mismatches).toEqual([]);
  });
});
