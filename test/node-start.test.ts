import { spawn, spawnSync, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { endianness, tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { systemClock, until } from "../src/clock.ts";
import { currentBoot, identify } from "../src/runtimes/state/identity.ts";
import { statePaths, type StatePaths } from "../src/runtimes/state/paths.ts";
import { startEnv } from "../src/runtimes/local/next-start.ts";
import { replaceable } from "../src/cluster/replaceable.ts";
import type { Snapshot } from "../src/cluster/snapshot.ts";
import type { RedisNode, Topology } from "../src/topology/model.ts";
import { seedCluster } from "./kit/cluster.ts";

// Safe start with stubs in the place of Redis: `redis-cli` answers from files, `redis-server` notes its arguments
// and sleeps. The directory's name has what shells and configurations stumble over.

const SCRIPT = resolve("assets/node-start.sh");

const REDIS_CLI = `#!/bin/sh
# Where nodes answer only once so many are asked, who asks one after the other gets no answer.
meet() {
  [ -e "$FAKE/meet-$1" ] || return 0
  echo >>"$FAKE/met-$1"
  until [ "$(wc -l <"$FAKE/met-$1")" -ge "$(cat "$FAKE/meet-$1")" ]; do sleep 0.02; done
}
while [ $# -gt 0 ]; do
  case $1 in
    -h) host=$2; shift 2 ;;
    -p) port=$2; shift 2 ;;
    --no-auth-warning | --tls) shift ;;
    --cacert | --cert | --key) shift 2 ;;
    *) break ;;
  esac
done
case $* in
  '')
    while read -r line; do
      case $line in
        'connect '*) port=\${line##* } ;;
        'SENTINEL MASTER '*)
          meet sentinels
          [ ! -e "$FAKE/late-$port" ] || sleep 0.1
          [ ! -e "$FAKE/silent-$port" ] || exec sleep 60
          echo "$port" >>"$FAKE/heard"
          cat "$FAKE/$port.sentinel"
          ;;
        'SENTINEL '*) ;;
        *) echo "$host $port $line" >>"$FAKE/asked" ;;
      esac
    done
    ;;
  INFO) echo "$port" >>"$FAKE/looked"; meet peers; cat "$FAKE/$port.info" ;;
  *) echo "$host $port $*" >>"$FAKE/asked" ;;
esac
`;

const REDIS_SERVER = `#!/bin/sh
printf '%s\\n' "$@" -- >>"$FAKE/started"
exec sleep 60
`;

interface Opinion {
  /** Port of the master it names. */
  names: number;
  /** Port of the master in its table: another one while it ends a failover. */
  watches?: number;
  epoch?: number;
  flags?: string;
  /** That it knows of. */
  replicas?: number;
  id?: string;
}

let dir: string;
let fake: string;
let topology: Topology;
let paths: StatePaths;
let children: ChildProcess[];

beforeEach(() => {
  dir = join(mkdtempSync(join(tmpdir(), "vedette-start-")), `it's "here" $HOME`);
  fake = join(dir, "fake");
  children = [];
  mkdirSync(join(dir, "bin"), { recursive: true });
  mkdirSync(fake);
  stub("redis-cli", REDIS_CLI);
  stub("redis-server", REDIS_SERVER);
  use(seedCluster().topology);
});

afterEach(async () => {
  for (const child of children) {
    try {
      process.kill(-(child.pid ?? NaN), "SIGKILL");
    } catch {
      // ended already
    }
  }
  rmSync(resolve(dir, ".."), { recursive: true, force: true });
});

function stub(name: string, text: string): void {
  writeFileSync(join(dir, "bin", name), text);
  chmodSync(join(dir, "bin", name), 0o755);
}

/** Lays out the state directory of every data node: with data, as the initial configuration makes them. */
function use(wanted: Topology): void {
  topology = { ...wanted, stateDir: join(dir, "state") };
  topology.redis.nodes.forEach((node) => (node.dataDir = join(dir, "data", node.id)));
  paths = statePaths(topology);
  mkdirSync(paths.run, { recursive: true });
  const [first] = topology.redis.nodes;
  for (const node of topology.redis.nodes) {
    mkdirSync(paths.redis(node.id), { recursive: true });
    mkdirSync(join(node.dataDir, "appendonlydir"), { recursive: true });
    writeFileSync(join(node.dataDir, "appendonlydir", "appendonly.aof.1.incr.aof"), "data");
    conf(node.id, node === first ? null : first.port);
    // The Sentinels that it met at its last start.
    keep(node.id, "sentinels", topology.sentinel.nodes.map(({ port }) => `id-${port}\n`).join(""));
  }
}

function conf(id: string, follows: number | null): void {
  const line = follows === null ? "" : `replicaof 127.0.0.1 ${follows}\n`;
  writeFileSync(join(paths.redis(id), "redis.conf"), `port 1\nrequirepass secret\n${line}appendonly yes\n`);
}

function confOf(id: string): string {
  return readFileSync(join(paths.redis(id), "redis.conf"), "utf8");
}

function node(id: string): RedisNode {
  const found = topology.redis.nodes.find((each) => each.id === id);
  if (found === undefined) throw new Error(`no node ${id}`);
  return found;
}

function keep(id: string, file: string, text: string): void {
  writeFileSync(join(paths.redis(id), file), text);
}

/** The Sentinels' answers, in their order; null does not answer. */
function sentinels(...opinions: (Opinion | null)[]): void {
  topology.sentinel.nodes.forEach(({ port }, at) => {
    const file = join(fake, `${port}.sentinel`);
    const said = opinions[at] ?? null;
    if (said === null) return rmSync(file, { force: true });
    const { names, watches = names, epoch = 0, flags = "master", replicas = 0, id = `id-${port}` } = said;
    const table = [
      id,
      "127.0.0.1",
      names,
      "name",
      "mymaster",
      "ip",
      "127.0.0.1",
      "port",
      watches,
      "runid",
      "",
      "flags",
      flags,
      "config-epoch",
      epoch,
      "num-slaves",
      replicas,
    ];
    return writeFileSync(file, [...table, ""].join("\n"));
  });
}

function info(id: string, lines: string[]): void {
  writeFileSync(join(fake, `${node(id).port}.info`), [...lines, ""].join("\r\n"));
}

function empty(id: string): void {
  rmSync(node(id).dataDir, { recursive: true });
  mkdirSync(node(id).dataDir);
}

const EMPTY_REPLICA = ["loading:0", "role:slave", "slave_priority:0"];

function launch(id: string, env: Record<string, string> = {}): ChildProcess {
  const binaries = { server: join(dir, "bin", "redis-server"), cli: join(dir, "bin", "redis-cli") };
  keep(id, "start.env", startEnv(topology, node(id), paths, binaries));
  const child = spawn("sh", [SCRIPT, paths.redis(id)], {
    detached: true,
    stdio: ["ignore", "pipe", "pipe"],
    env: { PATH: `${join(dir, "bin")}:${process.env["PATH"]}`, FAKE: fake, ...env },
  });
  children.push(child);
  return child;
}

/** Arguments of every start of the server. */
function starts(): string[][] {
  const file = join(fake, "started");
  if (!existsSync(file)) return [];
  return readFileSync(file, "utf8")
    .split("--\n")
    .slice(0, -1)
    .map((each) => each.trimEnd().split("\n"));
}

function asked(): string {
  return existsSync(join(fake, "asked")) ? readFileSync(join(fake, "asked"), "utf8") : "";
}

/** How a start goes: the server's arguments behind the configuration, or why it waits. */
async function start(id: string): Promise<string> {
  launch(id);
  const outcome = await until(async () => startedWith() ?? reason(id), { deadlineMs: 10_000, everyMs: 10 });
  return outcome ?? "nothing happened";
}

function startedWith(): string | null {
  const last = starts().at(-1);
  return last === undefined ? null : last.slice(1).join(" ");
}

function reason(id: string): string | null {
  return existsSync(paths.wait(id)) ? `waits: ${readFileSync(paths.wait(id), "utf8").trim()}` : null;
}

/** Starts the first Sentinel with this configuration and returns what it finds when it runs. */
async function startSentinel(confText: string, env: Record<string, string> = {}): Promise<string> {
  const [sentinel] = topology.sentinel.nodes;
  const home = paths.sentinel(sentinel.id);
  const binaries = { server: join(dir, "bin", "redis-server"), cli: join(dir, "bin", "redis-cli") };
  mkdirSync(home, { recursive: true });
  writeFileSync(join(home, "sentinel.conf"), confText, { mode: 0o600 });
  writeFileSync(join(home, "start.env"), startEnv(topology, sentinel, paths, binaries));
  const child = spawn("sh", [SCRIPT, home], {
    detached: true,
    stdio: "ignore",
    env: { PATH: process.env["PATH"], FAKE: fake, ...env },
  });
  children.push(child);
  expect(await until(async () => startedWith(), { deadlineMs: 10_000, everyMs: 10 })).toBe("--sentinel");
  return readFileSync(join(home, "sentinel.conf"), "utf8");
}

const FENCED = "--replica-priority 100 --min-replicas-to-write 1000 --min-replicas-max-lag 10";
const REPLICA = "--replica-priority 0 --min-replicas-to-write 0 --min-replicas-max-lag 10";
const MASTER = 6379;
const [SELF, OTHER] = [{ names: 6379 }, { names: 6380 }];

describe("what a node starts as", () => {
  /** The kernel's table of sockets, in which a user listens on ports of 127.0.0.1. */
  const listening = (user: number, ports: number[]) => {
    const [host, none] = [endianness() === "LE" ? "0100007F" : "7F000001", "00000000:0000"];
    const rows = ports.map((port, at) => {
      const hex = port.toString(16).toUpperCase().padStart(4, "0");
      return `${at}: ${host}:${hex} ${none} 0A 0:0 0:0 0 ${user} 0 ${at + 1}\n`;
    });
    writeFileSync(join(fake, "tcp"), rows.join(""));
  };
  const outcome = (id: string) =>
    until(async () => startedWith() ?? reason(id), { deadlineMs: 10_000, everyMs: 10 });

  it("says no password to a master that is no node of the cluster, whoever names it", async () => {
    const stranger = { names: 7777, epoch: 1 };
    sentinels(stranger, stranger, stranger);
    keep("redis-slave-1", "secret", "password");
    launch("redis-slave-1", { KERNEL_NET: join(fake, "none") });
    expect(await outcome("redis-slave-1")).toMatch(/^waits: .*127.0.0.1 7777 as master, which is no node/);
    expect(await start("redis-slave-2")).toContain("--replica-priority 0");
  });

  it.each([
    [7777, "yes", /--replica-priority 0/],
    [7777, "", /^waits/],
    [7778, "yes", /^waits/],
  ])(
    "that has copied %i goes on with that server alone, and only in a container (%j)",
    async (copied, isContained, then) => {
      const adopted = { names: 7777, epoch: 1 };
      sentinels(adopted, adopted, adopted);
      keep("redis-slave-1", "secret", "password");
      conf("redis-slave-1", copied);
      launch("redis-slave-1", { KERNEL_NET: join(fake, "none"), COPIES_ON: isContained });
      expect(await outcome("redis-slave-1")).toMatch(then);
    },
  );

  it.each([
    ["without TLS", "127.0.0.1", {}],
    ["with TLS", "127.0.0.1", { TLS_CA: "ca", TLS_CERT: "cert", TLS_KEY: "key" }],
    ["at a host name", "redis.example.com", {}],
  ])("sends no password to another user's listener on a Sentinel's port, %s", async (_, host, env) => {
    for (const sentinel of topology.sentinel.nodes) sentinel.host = host;
    const [first, ...others] = topology.sentinel.nodes.map(({ port }) => port);
    const named = { names: topology.redis.nodes[0].port };
    sentinels(named, named, named);
    keep("redis-slave-1", "secret", "password");
    const own = process.getuid?.() ?? 0;
    listening(own + 1, [first ?? 0, ...others]);
    const heard = () => existsSync(join(fake, "heard"));
    launch("redis-slave-1", { KERNEL_NET: fake, ...env });
    expect(await outcome("redis-slave-1")).toMatch(/^waits: only 0 of 3 Sentinels answer/);
    expect(heard()).toBe(false);
    listening(own, others);
    await until(async () => startedWith(), { deadlineMs: 10_000, everyMs: 10 });
    expect(readFileSync(join(fake, "heard"), "utf8").split("\n")).not.toContain(String(first));
  });

  it("is master behind the fence when a majority names it", async () => {
    sentinels(SELF, null, SELF);
    expect(await start("redis-master")).toBe(FENCED);
    expect(starts()[0]?.[0]).toBe(join(paths.redis("redis-master"), "redis.conf"));
    expect(confOf("redis-master")).not.toContain("replicaof");
    expect(reason("redis-master")).toBeNull();
  });

  it("is a replica, not to be promoted, of another that a majority names", async () => {
    sentinels({ ...OTHER, epoch: 3 }, { ...OTHER, epoch: 3 }, null);
    expect(await start("redis-master")).toBe(REPLICA);
    expect(confOf("redis-master")).toBe(
      "port 1\nrequirepass secret\nappendonly yes\nreplicaof 127.0.0.1 6380\n",
    );
  });

  it("replaces whom it followed before", async () => {
    sentinels({ ...OTHER, epoch: 3 }, { ...OTHER, epoch: 3 }, null);
    await start("redis-slave-2");
    expect(confOf("redis-slave-2").match(/replicaof .*/g)).toEqual(["replicaof 127.0.0.1 6380"]);
  });

  it("follows whom it followed last, though the Sentinels have forgotten every failover", async () => {
    conf("redis-slave-2", 6380);
    keep("redis-slave-2", "started", "3 replica 127.0.0.1 6380\n");
    sentinels(OTHER, OTHER, OTHER);
    expect(await start("redis-slave-2")).toBe(REPLICA);
  });

  it("keeps a configuration with a password to its owner", async () => {
    sentinels(SELF, SELF, SELF);
    await start("redis-master");
    expect(statSync(join(paths.redis("redis-master"), "redis.conf")).mode & 0o077).toBe(0);
  });

  it("follows the highest epoch, whoever answers first", async () => {
    sentinels({ ...SELF, epoch: 1 }, { ...OTHER, epoch: 2 }, { ...OTHER, epoch: 2 });
    expect(await start("redis-master")).toBe(REPLICA);
  });

  it("goes with the majority when one Sentinel says otherwise at the same epoch", async () => {
    sentinels(SELF, OTHER, OTHER);
    expect(await start("redis-master")).toBe(REPLICA);
  });

  it("asks all Sentinels at once when one answers late or never, as on a machine that is gone", async () => {
    writeFileSync(join(fake, "meet-sentinels"), "3");
    sentinels(SELF, SELF, SELF);
    expect(await start("redis-master")).toBe(FENCED);
  });

  it("asks all peers at once, when it must know what they hold", async () => {
    empty("redis-master");
    for (const { id } of topology.redis.nodes.slice(1)) info(id, EMPTY_REPLICA);
    sentinels(SELF, SELF, SELF);
    writeFileSync(join(fake, "meet-peers"), "3");
    expect(await start("redis-master")).toBe(FENCED);
  });

  it("asks no peer when it has its data and knows the Sentinels", async () => {
    sentinels(SELF, SELF, SELF);
    expect(await start("redis-master")).toBe(FENCED);
    const looked = join(fake, "looked");
    const peers = existsSync(looked) ? readFileSync(looked, "utf8").split("\n") : [];
    expect(peers.filter((port) => port !== "" && Number(port) !== MASTER)).toEqual([]);
  });

  it("asks nobody about data when `vedette up` has just seen that there is none", async () => {
    empty("redis-master");
    sentinels(SELF, SELF, SELF);
    keep("redis-master", "newborn", `${Math.floor(Date.now() / 1000) + 30}\n`);
    expect(await start("redis-master")).toBe(FENCED);
    expect(existsSync(join(paths.redis("redis-master"), "newborn"))).toBe(false);
  });

  it("works with one Sentinel and no replica", async () => {
    const { topology } = seedCluster();
    const [first] = topology.redis.nodes;
    const [sentinel] = topology.sentinel.nodes;
    use({ ...topology, redis: { nodes: [first] }, sentinel: { ...topology.sentinel, nodes: [sentinel] } });
    sentinels(SELF);
    expect(await start("redis-master")).toBe(FENCED);
  });

  it("needs three of five Sentinels", async () => {
    use(seedCluster().sentinels(2).topology);
    sentinels(SELF, SELF, null, null, null);
    expect(await start("redis-master")).toBe(
      "waits: only 2 of 5 Sentinels answer, and 3 must name the master",
    );
    sentinels(SELF, SELF, null, null, SELF);
    await until(async () => startedWith(), { deadlineMs: 5_000 });
    expect(startedWith()).toBe(FENCED);
  });
});

describe("a node waits", () => {
  it.each<[string, () => void, RegExp]>([
    [
      "before Sentinels that answer with errors alone",
      () => {
        sentinels(SELF, SELF, SELF);
        for (const { port } of topology.sentinel.nodes.slice(1))
          writeFileSync(join(fake, `${port}.sentinel`), `id-${port}\n\nERR No such master with that name\n`);
      },
      /^waits: only 1 of 3 Sentinels answer, and 2 must/,
    ],
    [
      "when its own record follows another, in the old word and with quotes",
      () => {
        sentinels(SELF, SELF, SELF);
        const text = 'port 1\nreplicaof 127.0.0.1 1\nslaveof "127.0.0.1" 6380\nappendonly yes\n';
        writeFileSync(join(paths.redis("redis-master"), "redis.conf"), text);
      },
      /by its own record it followed 127\.0\.0\.1 6380:/,
    ],
    ["without Sentinels", () => sentinels(), /^waits: only 0 of 3 Sentinels answer, and 2 must/],
    ["with a minority of them", () => sentinels(SELF), /^waits: only 1 of 3/],
    ["while they disagree", () => sentinels(SELF, OTHER), /do not agree .*1 of 3 name/],
    [
      "when only one knows the highest epoch, and others are up through whom it can tell",
      () => {
        sentinels({ ...SELF, epoch: 4 }, SELF, SELF);
        info("redis-slave-3", ["loading:0", "role:slave", "slave_priority:100"]);
      },
      /do not agree .*config epoch 4: 1 of 3/,
    ],
    [
      "during a failover",
      () => sentinels(SELF, { ...SELF, flags: "master,failover_in_progress" }, SELF),
      /a failover is in progress/,
    ],
    ["when held", () => hold(60), /held back from starting as master: a failover is asked for/],
    [
      "when it followed another",
      () => conf("redis-master", 6381),
      /by its own record it followed 127.0.0.1 6381/,
    ],
    [
      "when it lived through a later epoch",
      () => keep("redis-master", "started", "2 master \n"),
      /epoch 0, but this node has lived through epoch 2/,
    ],
    [
      "when it was reconfigured after a later epoch",
      () => keep("redis-master", "started", "0 replica 127.0.0.1 6380\n"),
      /lived through epoch 1/,
    ],
    [
      "with an empty directory while a peer has keys",
      () => {
        empty("redis-master");
        info("redis-slave-3", [
          "loading:0",
          "role:slave",
          "slave_priority:0",
          "db0:keys=3,expires=0",
          "db7:keys=4,expires=1",
        ]);
      },
      /empty while redis-slave-3 holds 7 keys/,
    ],
    [
      "with an empty directory after a failover",
      () => {
        empty("redis-master");
        const known = { ...SELF, epoch: 1 };
        sentinels(known, known, known);
      },
      /empty although config epoch 1/,
    ],
    [
      "with an empty directory when that there is no data was seen long ago",
      () => {
        empty("redis-master");
        keep("redis-master", "newborn", `${Math.floor(Date.now() / 1000) - 1}\n`);
      },
      /3 of 3 other nodes have not said yet/,
    ],
    [
      "with an empty directory after a failover, whatever was seen before",
      () => {
        empty("redis-master");
        keep("redis-master", "newborn", `${Math.floor(Date.now() / 1000) + 30}\n`);
        const known = { ...SELF, epoch: 1 };
        sentinels(known, known, known);
      },
      /empty although config epoch 1/,
    ],
    [
      "with an empty directory once a master has had replicas, whatever was seen before",
      () => {
        empty("redis-master");
        keep("redis-master", "newborn", `${Math.floor(Date.now() / 1000) + 30}\n`);
        sentinels(SELF, { ...SELF, replicas: 3 }, SELF);
      },
      /3 of 3 other nodes have not said yet/,
    ],
    [
      "with an empty directory until all peers have said the same",
      () => {
        empty("redis-master");
        info("redis-slave-1", EMPTY_REPLICA);
        info("redis-slave-2", ["loading:1", "role:slave"]);
      },
      /2 of 3 other nodes have not said yet/,
    ],
    [
      "when its data is in a file that Redis would not read",
      () => {
        empty("redis-master");
        writeFileSync(join(node("redis-master").dataDir, "dump.rdb"), "REDIS0010");
        for (const id of ["redis-slave-1", "redis-slave-2", "redis-slave-3"]) info(id, EMPTY_REPLICA);
      },
      /its data is in dump.rdb alone/,
    ],
    [
      "before Sentinels it has never met that know of no failover, until a majority of the nodes is up",
      () => {
        keep("redis-master", "sentinels", "");
        info("redis-slave-1", EMPTY_REPLICA);
      },
      /not the ones this node knew, and only 1 of 3 other nodes/,
    ],
  ])("%s", async (_, given, why) => {
    sentinels(SELF, SELF, SELF);
    given();
    expect(await start("redis-master")).toMatch(why);
    expect(starts()).toEqual([]);
  });

  it("for one and the same reason, whichever of two Sentinels that disagree answers first", async () => {
    const [first, second] = topology.sentinel.nodes.map(({ port }) => join(fake, `late-${port}`));
    const heard = () => readFileSync(join(fake, "heard"), "utf8").split("\n").length;
    sentinels(SELF, OTHER);
    writeFileSync(second ?? "", "");
    const why = await start("redis-master");
    rmSync(second ?? "");
    writeFileSync(first ?? "", "");
    const before = heard();
    expect(await until(async () => heard() > before + 9, { deadlineMs: 10_000 })).toBe(true);
    expect(reason("redis-master")).toBe(why);
  });

  it("and goes on as soon as the reason is gone", async () => {
    sentinels(SELF);
    await start("redis-master");
    sentinels(SELF, SELF);
    expect(await until(async () => startedWith(), { deadlineMs: 5_000 })).toBe(FENCED);
    expect(reason("redis-master")).toBeNull();
  });

  it("until a hold has expired", async () => {
    sentinels(SELF, SELF, SELF);
    hold(-1);
    expect(await start("redis-master")).toBe(FENCED);
  });

  it("rather than start in its old role when its new one cannot be written down", async () => {
    stub(
      "mv",
      `#!/bin/sh\nfor last; do :; done\ncase $last in *redis.conf) exit 1 ;; esac\nexec /bin/mv "$@"\n`,
    );
    const said = { ...OTHER, epoch: 1 };
    sentinels(said, said, said);
    expect(await start("redis-master")).toMatch(/cannot write its records/);
    expect(starts()).toEqual([]);
  });

  it("is not held back for hours: a clock that was ahead has noted that", async () => {
    sentinels(SELF, SELF, SELF);
    hold(7200);
    expect(await start("redis-master")).toBe(FENCED);
  });

  function hold(seconds: number): void {
    writeFileSync(
      paths.hold("redis-master"),
      `${Math.floor(Date.now() / 1000) + seconds} a failover is asked for\n`,
    );
  }
});

/**
 * The master dies, and while the Sentinels put redis-slave-1 in its place a second one of them all. Nobody may wait for a
 * node that is itself held back. `first` leads the failover; the second to die is away in what the others say.
 */
describe("two failures in a row", () => {
  const [OLD, NEXT] = [6379, 6380];
  const leading = "master,s_down,o_down,failover_in_progress";
  const before: Opinion = { names: OLD, flags: "master,s_down" };
  const after: Opinion = { names: NEXT, epoch: 1 };
  const PHASES = {
    chosen: { leader: { ...before, flags: leading }, others: before },
    "promoted and seen": { leader: { ...after, watches: OLD, flags: leading }, others: before },
    told: { leader: { ...after, watches: OLD, flags: leading }, others: after },
    over: { leader: after, others: after },
  };
  type Second =
    | "successor"
    | "leader"
    | "other Sentinel"
    | "successor, with a Sentinel away"
    | "all replicas";
  type Outcome = "master" | "replica" | "waits";

  // The roles that the old master and its successor are started in, and whether the Sentinels can replace them should they stay down.
  it.each<[keyof typeof PHASES, Second, old: [Outcome, boolean], next: [Outcome, boolean]]>([
    // Sentinel gives up after its timeout, and chooses another one.
    ["chosen", "successor", ["waits", true], ["replica", false]],
    ["chosen", "successor, with a Sentinel away", ["waits", true], ["replica", false]],
    ["chosen", "leader", ["master", true], ["replica", false]],
    ["chosen", "other Sentinel", ["waits", true], ["replica", false]],
    ["chosen", "all replicas", ["waits", false], ["replica", false]],
    // It tells the others within a tick, through a node that is up.
    ["promoted and seen", "successor", ["waits", true], ["waits", false]],
    ["promoted and seen", "successor, with a Sentinel away", ["waits", true], ["waits", false]],
    ["promoted and seen", "leader", ["master", true], ["replica", false]],
    ["promoted and seen", "all replicas", ["waits", false], ["master", false]],
    ["told", "successor", ["replica", false], ["master", true]],
    // The leader waits for the successor without end, and the other one is no majority.
    ["told", "successor, with a Sentinel away", ["replica", false], ["master", false]],
    ["told", "leader", ["replica", false], ["master", true]],
    ["told", "all replicas", ["replica", false], ["master", false]],
    ["over", "successor", ["replica", false], ["master", true]],
    ["over", "successor, with a Sentinel away", ["replica", false], ["master", true]],
    ["over", "leader", ["replica", false], ["master", true]],
    ["over", "all replicas", ["replica", false], ["master", false]],
  ])("%s, then %s", async (phase, second, old, next) => {
    const { leader, others } = PHASES[phase];
    const away = second === "other Sentinel" || second.includes("away");
    const said = [second === "leader" ? null : leader, others, away ? null : others];
    const up = second === "all replicas" ? [] : ["redis-slave-2", "redis-slave-3"];
    sentinels(...said);
    for (const id of up) info(id, ["loading:0", "role:slave", "slave_priority:100", "db0:keys=1,expires=0"]);
    if (phase !== "chosen") conf("redis-slave-1", null); // as its promotion has written it
    const snapshot = seen(said, up);
    for (const [id, [outcome, canBeReplaced]] of [
      ["redis-master", old] as const,
      ["redis-slave-1", next] as const,
    ]) {
      expect(replaceable(topology, snapshot, id), `${id} can be replaced`).toBe(canBeReplaced);
      const begun = await start(id);
      expect(begun.startsWith("waits") ? "waits" : begun === FENCED ? "master" : "replica", id).toBe(outcome);
      rmSync(join(fake, "started"), { force: true });
    }
  });

  function seen(said: (Opinion | null)[], up: string[]): Snapshot {
    const { snapshot } = seedCluster();
    const nodeAt = (port: number) => topology.redis.nodes.find((each) => each.port === port)?.id ?? null;
    return {
      ...snapshot,
      nodes: snapshot.nodes.map((each) =>
        up.includes(each.node) ? each : { ...each, state: "down", role: null },
      ),
      sentinels: snapshot.sentinels.map((each, at) => {
        const opinion = said[at] ?? null;
        if (opinion === null) return { ...each, up: false, watches: null };
        return { ...each, watches: nodeAt(opinion.watches ?? opinion.names) };
      }),
    };
  }
});

describe("a node without an append-only file", () => {
  beforeEach(() => {
    const { topology } = seedCluster();
    topology.redis.nodes.forEach((each) => (each.appendOnly = false));
    use(topology);
    writeFileSync(join(node("redis-master").dataDir, "dump.rdb"), "REDIS0010");
    info("redis-slave-1", ["loading:0", "role:slave", "slave_priority:100", "db0:keys=1,expires=0"]);
    sentinels(SELF, SELF, SELF);
  });

  it("leaves the decision to the Sentinels after a crash", async () => {
    expect(await start("redis-master")).toMatch(
      /did not stop cleanly, so redis-slave-1 may hold newer writes/,
    );
  });

  it("comes up beside newer data where the Sentinels wait for it, so that they can choose again", async () => {
    const flags = "master,s_down,failover_in_progress";
    sentinels({ ...SELF, epoch: 1, watches: 6381, flags }, { ...SELF, epoch: 1 }, null);
    expect(await start("redis-master")).toBe(REPLICA);
    expect(confOf("redis-master")).toContain("replicaof 127.0.0.1 6380\n");
  });

  it("comes back as master after a clean stop, once", async () => {
    keep("redis-master", "clean-stop", "");
    expect(await start("redis-master")).toBe(FENCED);
    expect(existsSync(join(paths.redis("redis-master"), "clean-stop"))).toBe(false);
  });
});

describe("--force-master", () => {
  it("starts without asking anybody, once, and unfenced", async () => {
    writeFileSync(paths.force("redis-slave-1"), "");
    sentinels();
    keep("redis-slave-1", "started", "3 replica 127.0.0.1 6379\n");
    expect(await start("redis-slave-1")).toBe(
      "--replica-priority 100 --min-replicas-to-write 0 --min-replicas-max-lag 10",
    );
    expect(confOf("redis-slave-1")).not.toContain("replicaof");
    expect(existsSync(paths.force("redis-slave-1"))).toBe(false);
  });

  it("does not lock out the node when the Sentinels turn it back into a replica", async () => {
    writeFileSync(paths.force("redis-slave-1"), "");
    const said = { names: MASTER, epoch: 3 };
    sentinels(said, said, said);
    await start("redis-slave-1");
    conf("redis-slave-1", MASTER); // CONFIG REWRITE after Sentinel's REPLICAOF
    await end();
    rmSync(join(fake, "started"));
    expect(await start("redis-slave-1")).toBe(REPLICA);
  });
});

describe("records after a power cut", () => {
  it.each(["", "\0\0\0\0", "3 mas", "x master \n"])(
    "does not start as master with the start record %j",
    async (record) => {
      sentinels(SELF, SELF, SELF);
      keep("redis-master", "started", record);
      expect(await start("redis-master")).toMatch(/^waits: its start record .* is empty or damaged/);
    },
  );

  it("follows only its previous master with an empty start record", async () => {
    sentinels(SELF, SELF, SELF);
    conf("redis-slave-1", null); // it was promoted, and the Sentinels have lost that
    for (const id of ["redis-slave-1", "redis-slave-2"]) keep(id, "started", "");
    expect(await start("redis-slave-1")).toMatch(/^waits: its start record/);
    expect(await start("redis-slave-2")).toBe(REPLICA);
  });

  it("writes a valid start record when it is forced to start with an empty one", async () => {
    keep("redis-master", "started", "");
    writeFileSync(paths.force("redis-master"), "");
    await start("redis-master");
    expect(readFileSync(join(paths.redis("redis-master"), "started"), "utf8")).toBe("0 forced \n");
  });

  it("exits if the configuration is empty", async () => {
    sentinels(SELF, SELF, SELF);
    keep("redis-master", "redis.conf", "");
    const child = launch("redis-master");
    await until(async () => child.exitCode ?? startedWith() ?? reason("redis-master"), {
      deadlineMs: 10_000,
    });
    expect([child.exitCode, starts()]).toEqual([1, []]);
  });

  it("syncs each record before its rename, and the directories before the server starts", async () => {
    // Records only paths that exist, so a temporary file that was already renamed is missing from the list.
    stub("sync", '#!/bin/sh\nfor path; do [ ! -e "$path" ] || echo "$path" >>"$FAKE/synced"; done\n');
    writeFileSync(join(fake, "synced"), "");
    sentinels(SELF, SELF, SELF);
    expect(await start("redis-master")).toBe(FENCED);
    const [home, { dataDir }] = [paths.redis("redis-master"), node("redis-master")];
    const records = [
      `${home}/redis.conf`,
      `${home}/started`,
      `${home}/sentinels`,
      `${dataDir}/vedette-data-id`,
    ];
    expect(readFileSync(join(fake, "synced"), "utf8").split("\n")).toEqual(
      expect.arrayContaining([
        ...records.map((file) => `${file}.tmp.${children[0]?.pid}`),
        home,
        dataDir,
        paths.run,
      ]),
    );
  });

  it("keeps its configuration and waits if a full disk truncates the copy", async () => {
    // The file size limit is in blocks of 512 or 1,024 bytes: the small records fit, and the configuration does not.
    stub("sh", '#!/bin/sh\ntrap "" XFSZ\nulimit -f 2\nexec /bin/sh "$@"\n');
    const whole = `${"# padding\n".repeat(500)}requirepass secret\n`;
    keep("redis-master", "redis.conf", whole);
    sentinels(SELF, SELF, SELF);
    expect(await start("redis-master")).toMatch(/^waits: cannot write its records/);
    expect(confOf("redis-master")).toBe(whole);
  });

  it("waits if the records cannot be synced", async () => {
    stub("sync", "#!/bin/sh\nexit 1\n");
    sentinels(SELF, SELF, SELF);
    expect(await start("redis-master")).toMatch(/^waits: cannot write its records/);
  });
});

describe("in a container", () => {
  const outcome = (id: string) =>
    until(async () => startedWith() ?? reason(id), { deadlineMs: 10_000, everyMs: 10 });
  const template = () => join(dir, "template.conf");

  it("gives a steward time to hold it back, before it becomes master again", async () => {
    // The hold comes in the very moment that the script leaves for it.
    const held = `${Math.floor(Date.now() / 1000) + 60} a failover is asked for`;
    stub(
      "sleep",
      `#!/bin/sh\n[ "$1" != 0.55 ] || { echo '${held}' >"$HELD"; exit 0; }\nexec /bin/sleep "$@"\n`,
    );
    sentinels(SELF, SELF, SELF);
    launch("redis-master", { RESTART_GRACE: "0.55", HELD: paths.hold("redis-master") });
    expect(await outcome("redis-master")).toMatch(/held back from starting as master/);
    rmSync(paths.hold("redis-master"));
    expect(await until(async () => startedWith(), { deadlineMs: 5_000 })).toBe(FENCED);
  });

  it("keeps the fence up while it is held, if the hold came too late for the start", async () => {
    sentinels(SELF, SELF, SELF);
    info("redis-master", ["loading:0", "role:master"]);
    writeFileSync(paths.hold("redis-master"), "0 none\n");
    await start("redis-master");
    writeFileSync(
      paths.hold("redis-master"),
      `${Math.floor(Date.now() / 1000) + 60} a failover is asked for\n`,
    );
    await systemClock.sleep(2_000); // allow-sleep: nothing may happen in this window
    expect(asked()).toBe("");
    rmSync(paths.hold("redis-master"));
    expect(
      await until(async () => asked().includes("min-replicas-to-write"), { deadlineMs: 8_000 }),
    ).not.toBeNull();
  });

  it("makes its working copy at its first start, with the password, for nobody else to read", async () => {
    writeFileSync(template(), "port 6380\nreplicaof 127.0.0.1 6379\n");
    const secret = join(dir, "secret");
    writeFileSync(secret, "pass");
    rmSync(join(paths.redis("redis-slave-1"), "redis.conf"));
    sentinels(SELF, SELF, SELF);
    launch("redis-slave-1", { TEMPLATE: template(), SECRET_FILE: secret, KERNEL_NET: join(fake, "none") });
    expect(await outcome("redis-slave-1")).toBe(REPLICA);
    expect(confOf("redis-slave-1")).toBe(
      "port 6380\nrequirepass pass\nmasterauth pass\nreplicaof 127.0.0.1 6379\n",
    );
    const file = join(paths.redis("redis-slave-1"), "redis.conf");
    expect(statSync(file).mode & 0o777).toBe(0o600);
    expect(readFileSync(`${file}.rendered`, "utf8")).toContain("masterauth pass\n");
  });

  it("leaves a working copy that is there alone", async () => {
    writeFileSync(template(), "port 7\n");
    sentinels(SELF, SELF, SELF);
    launch("redis-slave-1", { TEMPLATE: template() });
    expect(await outcome("redis-slave-1")).toBe(REPLICA);
    expect(confOf("redis-slave-1")).toContain("appendonly yes\n");
  });

  it("says what it cannot read", async () => {
    rmSync(join(paths.redis("redis-slave-1"), "redis.conf"));
    const child = launch("redis-slave-1", { TEMPLATE: join(dir, "nowhere.conf") });
    const said = child.stdout?.setEncoding("utf8").toArray();
    await once(child, "exit");
    expect(child.exitCode).toBe(1);
    expect(String(await said)).toMatch(/cannot read .*nowhere\.conf: user \d+ needs to read it/);
  });
});

describe("after the start", () => {
  it("lifts the fence only after looks that were calm for more than a second", async () => {
    const down = { ...SELF, flags: "master,s_down" };
    sentinels(SELF, down, down);
    info("redis-master", ["loading:0", "role:master"]);
    // Looks in quick succession: that there were some is not enough, their time is what counts.
    stub("sleep", '#!/bin/sh\n[ "$1" != 0.6 ] || set -- 0.02\nexec /bin/sleep "$@"\n');
    await start("redis-master");
    await systemClock.sleep(1_500); // allow-sleep: nothing may happen in this window
    expect(asked()).toBe("");
    sentinels(SELF, down, SELF); // one that cannot reach the master begins no failover
    const calm = performance.now();
    await until(async () => asked().includes("min-replicas-to-write"), { deadlineMs: 8_000 });
    expect(performance.now() - calm).toBeGreaterThan(1_150);
    expect(asked()).toBe(
      "127.0.0.1 6379 CONFIG SET min-replicas-max-lag 10\n127.0.0.1 6379 CONFIG SET min-replicas-to-write 0\n",
    );
  });

  it("waits for longer while a Sentinel says nothing, which may be replacing it out of its reach", async () => {
    sentinels(SELF, SELF, SELF);
    info("redis-master", ["loading:0", "role:master"]);
    await start("redis-master");
    const [, , last] = topology.sentinel.nodes;
    writeFileSync(join(fake, `silent-${last?.port}`), "");
    const begun = performance.now();
    await until(async () => asked().includes("min-replicas-to-write"), { deadlineMs: 20_000 });
    expect(performance.now() - begun).toBeGreaterThan(4_500);
  });

  it("turns a fenced node into a replica when the Sentinels have moved on", async () => {
    sentinels(SELF, SELF, SELF);
    await start("redis-master");
    const said = { ...OTHER, epoch: 1 };
    sentinels(said, said, null);
    info("redis-master", ["loading:0", "role:master"]);
    await until(async () => asked().includes("CONFIG REWRITE"), { deadlineMs: 8_000 });
    expect(asked()).toMatch(
      /^127.0.0.1 6379 REPLICAOF 127.0.0.1 6380\n127.0.0.1 6379 CONFIG SET replica-priority 0\n/,
    );
    expect(asked()).not.toContain("min-replicas");
  });

  it("gives a replica its priority after its sync, not before", async () => {
    sentinels(SELF, SELF, SELF);
    const synced = ["# Persistence", "loading:0", "async_loading:0", "# Replication", "role:slave"];
    synced.push("master_link_status:up", "master_sync_in_progress:0");
    const early = [
      synced.with(1, "loading:1"),
      synced.with(5, "master_link_status:down"),
      synced.with(6, "master_sync_in_progress:1"),
    ];
    info("redis-slave-1", early[0] ?? []);
    await start("redis-slave-1");
    for (const told of early) {
      info("redis-slave-1", told);
      await systemClock.sleep(700); // allow-sleep: nothing may happen in this window
      expect(asked(), told.join()).toBe("");
    }
    info("redis-slave-1", synced);
    await until(async () => asked().includes("replica-priority"), { deadlineMs: 8_000 });
    expect(asked()).toContain("127.0.0.1 6380 CONFIG SET replica-priority 100\n");
  });

  it("leaves the server no child to wait for", async () => {
    sentinels(SELF, SELF, SELF);
    await start("redis-master");
    expect(childrenOf(children[0]?.pid ?? 0)).toEqual([]);
  });
});

describe("one process a node", () => {
  beforeEach(() => sentinels(SELF, SELF, SELF));

  it.each<[string, () => string]>([
    ["a dead process", () => `${spawnSync("true").pid} 1 ${currentBoot()}`],
    ["a process that has the pid now", () => `${process.pid} 1 ${currentBoot()}`],
    ["another boot", () => `${process.pid} ${identify(process.pid)?.start} 0-0-0`],
    ["a disk that was full", () => ""],
  ])("is not kept from starting by the pid file of %s", async (_, content) => {
    writeFileSync(paths.pid("redis-master"), `${content()}\n`);
    expect(await start("redis-master")).toBe(FENCED);
    const [pid, started] = readFileSync(paths.pid("redis-master"), "utf8").split(" ");
    expect(Number(pid)).toBe(children[0]?.pid);
    expect(started).toBe(identify(Number(pid))?.start);
  });

  it.runIf(process.platform === "linux")("takes a zombie for dead", async () => {
    const parent = spawn("sh", ["-c", "sleep 0 & exec sleep 60"], { detached: true });
    children.push(parent);
    const zombie = await until(
      async () => childrenOf(parent.pid ?? 0).find((pid) => statOf(pid)[0] === "Z"),
      { deadlineMs: 5_000 },
    );
    writeFileSync(paths.pid("redis-master"), `${zombie} ${statOf(zombie ?? 0)[19]} ${currentBoot()}\n`);
    expect(await start("redis-master")).toBe(FENCED);
  });

  it("leaves a living one alone", async () => {
    const held = `${process.pid} ${identify(process.pid)?.start} ${currentBoot()}\n`;
    writeFileSync(paths.pid("redis-master"), held);
    const [code] = await once(launch("redis-master"), "exit");
    expect(code).toBe(0);
    expect(starts()).toEqual([]);
    expect(readFileSync(paths.pid("redis-master"), "utf8")).toBe(held);
  });

  it.each([
    ["to clear a dead pid file away", "rm", '"-f "*.pid'],
    ["between seeing that it is dead and clearing it away", "ln", "*.clear"],
  ])("of several starters one wins, also when one is slow %s", async (_, tool, slowly) => {
    const real = `exec /bin/${tool} "$@"`;
    stub(tool, `#!/bin/sh\ncase $* in ${slowly}) [ -z "$SLOW" ] || sleep 0.5 ;; esac\n${real}\n`);
    writeFileSync(paths.pid("redis-master"), `${process.pid} 1 ${currentBoot()}\n`);
    const slow = launch("redis-master", { SLOW: "yes" });
    // Time for it to see that the file is dead, and not enough to remove it.
    await systemClock.sleep(250); // allow-sleep: it has no sign to give before it is done
    const others = [launch("redis-master"), launch("redis-master"), launch("redis-master")];
    const all = [slow, ...others];
    const ended = () => all.filter((each) => each.exitCode !== null).length;
    await until(async () => ended() === 3 && starts().length > 0, { deadlineMs: 8_000 });
    expect(ended()).toBe(3);
    expect(starts()).toHaveLength(1);
    const winner = all.find((each) => each.exitCode === null)?.pid;
    expect(readFileSync(paths.pid("redis-master"), "utf8")).toMatch(new RegExp(`^${winner} `));
  });

  it("fails at once where it cannot write its pid file", async () => {
    rmSync(paths.run, { recursive: true });
    const [code] = await once(launch("redis-master"), "exit");
    expect(code).toBe(1);
  });
});

async function end(): Promise<void> {
  for (const child of children) {
    process.kill(-(child.pid ?? NaN), "SIGKILL");
    if (child.exitCode === null && child.signalCode === null) await once(child, "exit");
  }
  children = [];
}

function childrenOf(parent: number): number[] {
  const table = spawnSync("ps", ["-A", "-o", "ppid=,pid="], { encoding: "utf8" }).stdout.trim().split("\n");
  return table
    .map((row) => row.trim().split(/\s+/).map(Number))
    .flatMap(([ppid, pid]) => (ppid === parent && pid ? [pid] : []));
}

/** The fields of /proc/PID/stat behind the command. */
function statOf(pid: number): string[] {
  const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
  return stat.slice(stat.lastIndexOf(")") + 2).split(" ");
}

describe("a Sentinel", () => {
  const MONITOR = "sentinel monitor mymaster 127.0.0.1 6379 2\n";
  const downAfter = (ms: number, name = "mymaster") =>
    `sentinel down-after-milliseconds ${name} ${ms}\nsentinel failover-timeout ${name} 4000\n`;
  const REST = "sentinel myid 0123\nuser default on nopass\n";

  it.each([
    ["too short for the periods it starts with", downAfter(1000), downAfter(1500)],
    ["short enough as it is", downAfter(1500), downAfter(1500)],
    ["raised by a pause", downAfter(1_800_000), downAfter(1_800_000)],
    ["of another master, which is not ours to set", downAfter(300, "other"), downAfter(300, "other")],
    ["not written at all", "", ""],
  ])("starts with a down-after that is safe: one that is %s", async (_, before, after) => {
    topology.sentinel.startDownAfterMs = 1500;
    expect(await startSentinel(MONITOR + before + REST)).toBe(MONITOR + after + REST);
    const [sentinel] = topology.sentinel.nodes;
    expect(statSync(join(paths.sentinel(sentinel.id), "sentinel.conf")).mode & 0o777).toBe(0o600);
  });

  describe("in a container, which stays when its Sentinel starts anew", () => {
    const rests = () => join(dir, "rest");
    const begin = async () => {
      const home = paths.sentinel(topology.sentinel.nodes[0].id);
      mkdirSync(home, { recursive: true });
      writeFileSync(join(home, "sentinel.conf.rendered"), MONITOR);
      await startSentinel(MONITOR + REST, { REST_FILE: rests() });
      const [shell] = children;
      if (shell === undefined) throw new Error("nothing was started");
      return shell;
    };
    const soon = async (condition: () => boolean) =>
      expect(await until(async () => condition(), { deadlineMs: 10_000, everyMs: 10 })).toBe(true);

    it("hands its configuration out, and takes what comes back", async () => {
      const shell = await begin();
      shell.kill("SIGHUP");
      await soon(() => existsSync(rests()));
      expect(readFileSync(rests(), "utf8")).toBe(MONITOR + REST);
      expect(starts()).toHaveLength(1);
      writeFileSync(`${rests()}.next`, `${MONITOR}sentinel myid 4567\n`);
      rmSync(rests());
      await soon(() => starts().length === 2);
      const home = paths.sentinel(topology.sentinel.nodes[0].id);
      expect(readFileSync(join(home, "sentinel.conf"), "utf8")).toBe(`${MONITOR}sentinel myid 4567\n`);
      expect(existsSync(`${rests()}.next`)).toBe(false);
    });

    it.each(["while it runs", "while it rests"])("ends with it when told to %s", async (when) => {
      const shell = await begin();
      if (when === "while it rests") {
        shell.kill("SIGHUP");
        await soon(() => existsSync(rests()));
      }
      const ended = once(shell, "exit");
      shell.kill("SIGTERM");
      await ended;
      expect(starts()).toHaveLength(1);
    });

    it("ends when its Sentinel does, so that the engine starts it again", async () => {
      const shell = await begin();
      // The shell's own, until it has started the server.
      const running = () =>
        Number(readFileSync(paths.pid(topology.sentinel.nodes[0].id), "utf8").split(" ")[0]);
      await soon(() => running() !== shell.pid);
      const ended = once(shell, "exit");
      process.kill(running(), "SIGKILL");
      expect(await ended).toEqual([137, null]);
    });
  });

  it("does not start when its configuration cannot be made safe", async () => {
    const [sentinel] = topology.sentinel.nodes;
    const home = paths.sentinel(sentinel.id);
    mkdirSync(home, { recursive: true });
    const binaries = { server: join(dir, "bin", "redis-server"), cli: join(dir, "bin", "redis-cli") };
    writeFileSync(join(home, "start.env"), startEnv(topology, sentinel, paths, binaries));
    const ended = spawnSync("sh", [SCRIPT, home], {
      encoding: "utf8",
      env: { PATH: process.env["PATH"], FAKE: fake },
    });
    expect(ended.status).toBe(1);
    expect(ended.stdout).toContain("cannot read or write");
    expect(starts()).toEqual([]);
  });
});
