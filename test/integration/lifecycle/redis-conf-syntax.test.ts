import { spawn, type ChildProcess } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createConnection } from "node:net";
import { tmpdir } from "node:os";
import path from "node:path";
import * as fc from "fast-check";
import { afterEach, describe, expect, it } from "vitest";
import { parseKeyValueReply } from "../../../src/engine/parse-diagnostics.ts";
import { NO_CREDENTIALS } from "../../../src/redis/access.ts";
import { connect } from "../../../src/redis/connection.ts";
import { parseSlowlog } from "../../../src/redis/diagnostic-replies.ts";
import { formatConfLine } from "../../../src/render/redis/conf-syntax.ts";
import { renderRedisConf } from "../../../src/render/redis/redis-conf.ts";
import { renderSentinelConf } from "../../../src/render/redis/sentinel-conf.ts";
import { parseTopology } from "../../../src/config/load-topology.ts";
import { isPasswordSetting } from "../../../src/config/reserved-directives.ts";
import { reserveTestPorts } from "../../support/live-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

/** Tests that a real `redis-server` parses the generated configuration as intended. */

const dir = mkdtempSync(path.join(tmpdir(), "conf-syntax-"));
const running: ChildProcess[] = [];

afterEach(async () => {
  for (const child of running.splice(0)) {
    const exited = new Promise((resolve) => child.once("exit", resolve));
    child.kill("SIGKILL");
    if (child.exitCode === null && child.signalCode === null) await exited;
  }
  rmSync(dir, { recursive: true, force: true });
  mkdirSync(dir, { recursive: true });
});

/** Starts `redis-server` with the given configuration, and collects its output in `log`. */
function startServer(conf: string, name: string, ...options: string[]) {
  const file = path.join(dir, `${name}.conf`);
  writeFileSync(file, conf);
  const child = spawn("redis-server", [file, ...options], { cwd: dir, stdio: ["ignore", "pipe", "pipe"] });
  running.push(child);
  const output = { log: "", child };
  child.stdout.on("data", (data: Buffer) => (output.log += data.toString()));
  child.stderr.on("data", (data: Buffer) => (output.log += data.toString()));
  return output;
}

/** Waits for `text` in the server log. Fails with the log if the process exits first. */
async function waitForLog(server: ReturnType<typeof startServer>, text: string): Promise<void> {
  await waitFor(
    `"${text}" in the server's log`,
    async () => server.log.includes(text) || server.child.exitCode !== null,
    { timeoutMs: 20_000, intervalMs: 20, describeState: () => server.log },
  );
  expect(server.log).toContain(text);
}

/** Sends an inline command and returns the raw reply once it is at least `bytes` long. */
async function sendInlineCommand(socketPath: string, command: string, bytes: number): Promise<Buffer> {
  return await new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    const socket = createConnection(socketPath, () => socket.write(`${command}\r\n`));
    socket.setTimeout(10_000, () => socket.destroy(new Error(`no reply to ${command}`)));
    socket.on("error", reject);
    socket.on("data", (chunk: Buffer) => {
      chunks.push(chunk);
      const reply = Buffer.concat(chunks);
      if (reply.length < bytes) return;
      socket.destroy();
      resolve(reply);
    });
  });
}

describe("generated configuration in redis-server", () => {
  it("reads back quoted and escaped values unchanged", { timeout: 60_000 }, async () => {
    const edgeCases = [
      "plain",
      "two words",
      'say "hi"',
      "it's",
      "back\\slash",
      "#x # y",
      "tab\tnl\ncr\r",
      "é😀\u0085\u00a0",
    ];
    const sampled = await fc.sample(
      fc
        .array(fc.constantFrom(...Array.from(" \t\n\r\u0001\u007f\"'\\#xna0é")), {
          minLength: 1,
          maxLength: 12,
        })
        .map((c) => c.join("")),
      { numRuns: 12, seed: 7 },
    );
    for (const [index, value] of [...edgeCases, ...sampled].entries()) {
      const socket = path.join(dir, `s${index}`);
      const lines = [
        { name: "port", args: ["0"] },
        { name: "unixsocket", args: [socket] },
        { name: "save", args: [""] },
        { name: "syslog-ident", args: [value] },
      ];
      const server = startServer(lines.map(formatConfLine).join("\n"), `s${index}`);
      await waitForLog(server, "eady to accept connections");
      const expected = Buffer.from(
        `*2\r\n$12\r\nsyslog-ident\r\n$${Buffer.byteLength(value)}\r\n${value}\r\n`,
      );
      expect((await sendInlineCommand(socket, "CONFIG GET syslog-ident", expected.length)).toString()).toBe(
        expected.toString(),
      );
      server.child.kill("SIGKILL");
    }
  });

  it(
    "starts with the rendered files for a minimal and a fully customized configuration",
    { timeout: 60_000 },
    async () => {
      const port = await reserveTestPorts(40);
      const full = `
name: full.one
size: large
profile: [store, write-heavy, read-heavy]
bind: 127.0.0.1
announce: 127.0.0.1
redis:
  replicas: 1
  port: ${port}
  config:
    save: [900 1, 60 1000]
    user: app on nopass ~* +@read
    rename-command: 'KEYS ""'
    proc-title-template: "{title} # {listen-addr}"
    shutdown-on-sigterm: save now
    oom-score-adj-values: [0, 100, 200]
    latency-tracking-info-percentiles: [50, 99.9]
    maxmemory-clients: 5%
    hz: 20
    activedefrag: false
sentinel:
  count: 1
  port: ${port + 10}
  config: { master-reboot-down-after-period: 0, maxclients: 500, announce-hostnames: no }
security: off
`;
      const plain = `redis: { replicas: 1, port: ${port + 20} }\nsentinel: { port: ${port + 30} }\n`;
      for (const text of [full, plain]) {
        const { topology } = parseTopology(text, path.join(dir, "vedette.yaml"), "vedette.yaml");
        for (const node of topology.redis.nodes) {
          mkdirSync(node.dataDir, { recursive: true });
          const server = startServer(renderRedisConf(topology, node), `${topology.name}-${node.id}`);
          await waitForLog(
            server,
            node.id === "redis-master" ? "Ready to accept connections" : "Finished with success",
          );
        }
        const [sentinel] = topology.sentinel.nodes;
        mkdirSync(path.join(topology.stateDir, "sentinel", sentinel.id), { recursive: true });
        const conf = renderSentinelConf(topology, sentinel, { paths: "absolute" });
        const server = startServer(conf, `${topology.name}-sentinel`, "--sentinel");
        await waitForLog(server, `+monitor master ${topology.name} 127.0.0.1`);
      }
    },
  );

  it("redacts no setting in the slow log that Vedette would display, except masteruser and its alias", async () => {
    const port = await reserveTestPorts(1);
    await waitForLog(
      startServer(`port ${port}\nslowlog-log-slower-than 0\nslowlog-max-len 2000\n`, "secrets"),
      "eady to accept",
    );
    const redis = await connect({ host: "127.0.0.1", port, ...NO_CREDENTIALS, timeoutMs: 5_000 });
    const names = [...parseKeyValueReply(await redis.call("CONFIG", "GET", "*")).keys()];
    // An unknown setting makes `CONFIG SET` fail without changing anything, but the slow log still records
    // the whole command.
    await redis.callPipelined(
      names.map((name) => ["CONFIG", "SET", name, "hunter2", "no-such-setting", "x"]),
    );
    const commands = parseSlowlog(await redis.call("SLOWLOG", "GET", "-1")).map(({ command }) => command);
    redis.close();
    const secret = commands.flatMap(([, , name = "", value]) => (value === "(redacted)" ? name : []));
    expect(secret).toContain("requirepass");
    expect(secret.filter((name) => !isPasswordSetting(name) && name !== "primaryuser")).toEqual([
      "masteruser",
    ]);
  });

  it("rejects a comment after a value, which is why the loader rejects it too", async () => {
    const server = startServer("port 0\nappendfsync no  # max\n", "comment");
    await waitForLog(server, "wrong number of arguments");
  });
});
