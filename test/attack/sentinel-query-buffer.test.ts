import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { connect as dialPath, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { connect, type RedisConnection } from "../../src/redis/connection.ts";
import { formatConfLine } from "../../src/render/redis/conf-syntax.ts";
import { listSentinelConfLines } from "../../src/render/redis/sentinel-conf.ts";
import { renderAuthLines } from "../../src/runtimes/shared/node-config/auth-config.ts";
import { parseTopology } from "../../src/config/load-topology.ts";
import { createUniformPasswords } from "../support/fixtures/security-fixtures.ts";
import { waitFor } from "../support/wait-timeout.ts";

const SECRET = "a-secret";
const { topology } = parseTopology("security: { auth: acl }", "vedette.yaml", tmpdir());

/** Starts a standalone Sentinel on a Unix socket, with the settings and users of the topology. */
async function startStandaloneSentinel(): Promise<{ path: string; operator: RedisConnection }> {
  const [node] = topology.sentinel.nodes;
  const dir = mkdtempSync(join(tmpdir(), "greedy-"));
  const settings = listSentinelConfLines(topology, node).filter(
    ({ name }) => !["bind", "port", "dir"].includes(name),
  );
  const users = renderAuthLines(topology, node, {
    passwords: createUniformPasswords(SECRET),
    alternatePasswords: {},
  });
  const lines = [...settings, ...users].map(formatConfLine);
  writeFileSync(join(dir, "conf"), ["port 0", "unixsocket s", ...lines, ""].join("\n"));
  const server = spawn("redis-server", ["conf", "--sentinel"], { cwd: dir, stdio: "ignore" });
  onTestFinished(async () => {
    const exited = once(server, "exit");
    server.kill("SIGKILL");
    await exited;
    rmSync(dir, { recursive: true });
  });
  const path = join(dir, "s");
  const connectOptions = {
    host: "s",
    port: 0,
    path,
    username: "operator",
    password: SECRET,
    timeoutMs: 5_000,
  };
  const operator = await waitFor(
    "the Sentinel to accept a connection",
    () => connect(connectOptions).catch(() => null),
    { timeoutMs: 20_000, intervalMs: 20 },
  );
  return { path, operator };
}

it("a Sentinel disconnects an application that tries to exhaust the host's memory with huge arguments", async () => {
  const { path, operator } = await startStandaloneSentinel();
  const sockets = Array.from({ length: 4 }, (): Socket => dialPath(path).on("error", () => {}));
  onTestFinished(() => sockets.forEach((each) => each.destroy()));
  // Redis allocates the buffer for an entire argument as soon as it reads the argument's length.
  for (const socket of sockets)
    socket.write(
      `AUTH ${topology.security.application.name} ${SECRET}\r\n*2\r\n$4\r\nPING\r\n$400000000\r\nx`,
    );
  for (const socket of sockets) socket.resume();
  const countClosed = () => sockets.filter(({ closed }) => closed).length;
  await waitFor("the Sentinel to close all four connections", async () => countClosed() === 4, {
    timeoutMs: 10_000,
    describeState: countClosed,
  });
  expect(await operator.call("PING")).toBe("PONG");
  operator.close();
});
