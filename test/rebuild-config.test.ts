import { spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { parseSentinelOnDiskState } from "../src/runtimes/interface/node-records.ts";
import { parseAddressComments } from "../src/runtimes/shared/node-config/address-rewrite.ts";

let dir: string;
beforeEach(() => void (dir = mkdtempSync(join(tmpdir(), "vedette-rebuild-"))));
afterEach(() => rmSync(dir, { recursive: true }));

/** Runs `rebuild_config` after the shell code `setup`. Returns the new file, and the quoted lines in the log. */
function rebuild(kind: "redis" | "sentinel", rendered: string, live: string, setup = ":") {
  const file = join(dir, `${kind}.conf`);
  writeFileSync(`${file}.rendered`, rendered);
  writeFileSync(file, live);
  const script = `set -u; node_dir=.; . assets/lib/common.sh; . assets/lib/rebuild-config.sh; ${setup}; rebuild_config`;
  const env = { PATH: process.env["PATH"], CONF: file, KIND: kind, NODE: "node", MASTER_NAME: "shop" };
  const { status, stdout } = spawnSync("sh", ["-c", script], { env, encoding: "utf8" });
  const dropped = [...stdout.matchAll(/does not set: "(.*)"$/gm)].map(([, line]) => line);
  return { status, conf: readFileSync(file, "utf8"), dropped, log: stdout };
}

const [OWN_ID, PEER_ID, OTHER_ID] = ["a1".repeat(20), "b2".repeat(20), "c3".repeat(20)];
const HASH = `#${"d4".repeat(32)}`;

describe("a Sentinel's configuration", () => {
  const RENDERED = `port 26379
sentinel monitor shop 10.0.0.1 6379 2
sentinel down-after-milliseconds shop 5000
sentinel auth-pass shop hunter2
user operator on "${HASH}" ~* &* +@all
`;
  const WITH_STATE = `${RENDERED.replace("10.0.0.1", "10.0.0.2")}sentinel myid ${OWN_ID}
sentinel current-epoch 18446744073709551615
sentinel config-epoch shop 7
sentinel leader-epoch shop 9
sentinel known-replica shop 10.0.0.1 6379
sentinel known-replica shop fd00::1 6379
sentinel known-replica shop ::ffff:10.0.0.5 6379
sentinel known-sentinel shop ::1 26379 ${PEER_ID}
`;

  it("keeps the master, the identity, the epochs, the vote and the known nodes", () => {
    expect(rebuild("sentinel", RENDERED, WITH_STATE)).toMatchObject({ status: 0, conf: WITH_STATE, log: "" });
  });

  it.each([
    ["Redis server v=8.12.2", "", true],
    ["Redis server v=10.0.0", "", true],
    ["Redis server v=8.12.2", "sentinel tls-verify-hostnames yes\n", false],
    ["Redis server v=8.10.5", "", false],
    ["Redis server v=8.8.6", "", false],
    ["Valkey server v=9.2.2", "", false],
  ])("with TLS on %s and the setting %j, turns the hostname check off: %s", (version, setting, isOff) => {
    const line = "sentinel tls-verify-hostnames no\n";
    const setup = `TLS_CA=ca REDIS_SERVER=server; server() { echo '${version} sha=0'; }`;
    // The previous server may have been another version.
    const { conf, log } = rebuild("sentinel", RENDERED + setting, WITH_STATE + line, setup);
    expect([conf.includes(line), log]).toEqual([isOff, ""]);
  });

  it.each([
    "sentinel notification-script shop /tmp/x",
    "SENTINEL Client-Reconfig-Script shop /tmp/x",
    "sentinel deny-scripts-reconfig no",
    "sentinel announce-ip 10.6.6.6",
    "include /tmp/x",
    "dir /tmp",
    "port 1",
    `sentinel myid ${OTHER_ID}`,
    "sentinel current-epoch 0",
    "sentinel config-epoch shop 99",
    "sentinel leader-epoch shop 0",
    "sentinel monitor shop 10.6.6.6 6379 1",
    "sentinel monitor other 10.6.6.6 6379 1",
    "sentinel down-after-milliseconds shop 99999999",
    "sentinel known-replica shop 10.0.0.1 6379",
    "sentinel known-replica shop 10.0.0.999 6379",
    "sentinel known-replica shop 1::2::3 6379",
    "sentinel known-replica shop name 6379",
    "sentinel known-replica shop 10.0.0.3 65536",
    "sentinel known-replica other 10.0.0.3 6379",
    "sentinel known-sentinel shop 10.0.0.3 26379 short",
    `sentinel known-sentinel shop 10.0.0.3 26379 ${PEER_ID}`,
  ])("drops and logs the added line %j", (line) => {
    const live = `${WITH_STATE}${line}\n`;
    expect(rebuild("sentinel", RENDERED, live)).toMatchObject({ conf: WITH_STATE, dropped: [line] });
    expect(parseSentinelOnDiskState("node", "shop", live)).toMatchObject({
      master: { host: "10.0.0.2" },
      epoch: 7,
    });
  });

  it.each([
    ["user evil on >s3cret +@all", "user evil (redacted)"],
    ["user operator on nopass +@all", "user operator (redacted)"],
    ["sentinel auth-pass shop s3cret", "sentinel auth-pass (redacted)"],
    ['"requirepass" s3cret', String.raw`\x22requirepass\x22 (redacted)`],
    ["x \u001b[2J\ry\\ é", String.raw`x \x1b[2J\x0dy\x5c \xc3\xa9`],
    [" \tx\vy \trequirepass\fs3cret ", expect.not.stringContaining("s3cret")],
    ["  x \t y ", "x y"],
    ["x".repeat(300), `${"x".repeat(200)}...`],
  ])("logs %j without secrets or control characters", (line, logged) => {
    expect(rebuild("sentinel", RENDERED, `${WITH_STATE}${line}\n`)).toMatchObject({
      conf: WITH_STATE,
      dropped: [logged],
    });
  });

  it("limits the number of log lines", () => {
    const { dropped, log } = rebuild("sentinel", RENDERED, WITH_STATE + "x\n".repeat(1000));
    expect(dropped).toHaveLength(20);
    expect(log).toContain("dropped 980 more lines");
  });

  it("keeps the host name of a known node if the Sentinel resolves host names", () => {
    const line = "sentinel known-replica shop redis-2.example 6379\n";
    const rendered = `sentinel resolve-hostnames yes\n${RENDERED}`;
    expect(rebuild("sentinel", rendered, WITH_STATE + line).conf).toContain(line);
  });

  it("trusts only the address comments in the first lines", () => {
    const [own, added] = ["# redis-1 is at 10.0.0.1 6379\n", "# redis-2 is at 10.6.6.6 6379\n"];
    expect(rebuild("sentinel", RENDERED, own + WITH_STATE + added).conf).toBe(own + WITH_STATE);
    expect(parseAddressComments(own + WITH_STATE + added).map(({ id }) => id)).toEqual(["redis-1"]);
  });

  it("never pairs its epoch with the initial master", () => {
    const live = WITH_STATE.replace(/^sentinel monitor .*\n/m, "");
    expect(rebuild("sentinel", RENDERED, live)).toMatchObject({ status: 3, conf: live });
  });

  it.each(["cat", "mv"])("keeps its state if the start is killed at %s", (command) => {
    const live = `${WITH_STATE}include /tmp/x\n`;
    const crashed = rebuild("sentinel", RENDERED, live, `${command}() { kill -9 $$; exit 1; }`);
    expect(crashed).toMatchObject({ status: null, conf: live });
    expect(rebuild("sentinel", RENDERED, crashed.conf).conf).toBe(WITH_STATE);
  });

  it("keeps the old file and leaves no other if the new one cannot be synced", () => {
    const live = `${WITH_STATE}include /tmp/x\n`;
    expect(rebuild("sentinel", RENDERED, live, "commit_files() { false; }")).toMatchObject({
      status: 1,
      conf: live,
    });
    expect(readdirSync(dir)).toEqual(["sentinel.conf", "sentinel.conf.rendered"]);
  });
});

describe("a data node's configuration", () => {
  const SETTINGS = `dir /data
save 3600 1
save 300 100
maxmemory 268435456
slowlog-max-len 128
client-output-buffer-limit replica 1gb 0 0
masterauth hunter2
user app on "${HASH}" ~* +@all -@dangerous
`;
  const RENDERED = `appendonly yes\nreplicaof 10.0.0.1 6379\n${SETTINGS}`;

  it.each([
    ["a master", "appendonly yes\n", "appendonly yes\n"],
    ["a replica", 'appendonly yes\nslaveof "redis-2" 6379\n', "appendonly yes\nreplicaof redis-2 6379\n"],
    ["a node that has disabled its AOF", "appendonly no\nappendonly yes\n", "appendonly no\n"],
    [
      "a replica of an invalid address",
      "appendonly yes\nreplicaof x\n",
      "appendonly yes\nreplicaof unknown.invalid 1\n",
    ],
  ])("keeps the role and the AOF setting of %s", (_, state, expected) => {
    expect(rebuild("redis", RENDERED, SETTINGS + state).conf).toBe(SETTINGS + expected);
  });

  it("restores changed and removed settings, and logs the changed ones", () => {
    const added = ["loadmodule /tmp/x.so", "maxmemory 1mb", "aclfile /tmp/x", "hz 50"];
    const live = ["appendonly yes", ...added, "masterauth other", "user app on nopass +@all"].join("\n");
    expect(rebuild("redis", RENDERED, live)).toMatchObject({
      conf: `${SETTINGS}appendonly yes\n`,
      dropped: [...added, "masterauth (redacted)", "user app (redacted)"],
    });
  });

  it("logs nothing for the notation of the servers or for Vedette's temporary settings", () => {
    const live = `dir "/mnt/data"
save 3600 1 300 100
save ""
maxmemory 256mb
commandlog-slow-execution-max-len 128
client-output-buffer-limit normal 0 0 0
client-output-buffer-limit slave 1gb 0 0
primaryauth "hunter2"
user app on sanitize-payload ${HASH} ~* resetchannels alldbs +@all -@admin

# Generated by CONFIG REWRITE
replica-priority 0
min-replicas-to-write 1000
repl-ping-replica-period 3600
shutdown-on-sigterm save
latency-tracking-info-percentiles 50 99 99.9
user default on nopass sanitize-payload ~* &* +@all
`;
    expect(rebuild("redis", RENDERED, live)).toMatchObject({ conf: `appendonly yes\n${SETTINGS}`, log: "" });
  });
});
