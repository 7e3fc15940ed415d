import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { UsageError } from "../../errors.ts";
import { requireNode, type Context } from "../../operations/context.ts";
import { commandJson, slowJson, watchSlow, type SlowEvent } from "../../operations/inspect/slow-watch.ts";
import type { Access } from "../../redis/access.ts";
import { parseMonitorLine } from "../../redis/slow.ts";
import type { Program } from "../../runtimes/runtime.ts";
import { dial, type RedisNode, type Topology } from "../../topology/model.ts";
import type { Invocation } from "../command.ts";
import { noteForeign } from "../foreign-note.ts";
import { untilInterrupted, type Io } from "../io.ts";
import { openAnyway } from "../open.ts";
import { slowPrinter } from "../print/slow.ts";
import { redisCli } from "../redis-cli.ts";
import { withConnection } from "../../redis/client.ts";

const RETRY_EVERY_MS = 1_000;
const CONNECT_DEADLINE_MS = 1_000;

export async function run({ io, args, options }: Invocation): Promise<number> {
  const ctx = openAnyway(io, options);
  await noteForeign(io, ctx);
  const nodes = chooseNodes(ctx.topology, args[0]);
  const names = nodes.map(({ id }) => id);
  const print = options.json ? slowJson : slowPrinter(names, io.colours);
  const show = (event: SlowEvent) => io.out(print(event, ctx.clock.now()));
  if (options.raw) return raw(io, ctx, nodes, options.json === true, show);
  const signal = untilInterrupted();
  if (!options.json) io.note("new entries of the slow log and latency events; Ctrl-C ends");
  await Promise.all(nodes.map(async (node) => watchSlow(ctx, node, signal, show)));
  return 0;
}

/** MONITOR through redis-cli until Ctrl-C. */
async function raw(
  io: Io,
  ctx: Context,
  nodes: readonly RedisNode[],
  json: boolean,
  show: (event: SlowEvent) => void,
): Promise<number> {
  const [node, another] = nodes;
  if (node === undefined || another !== undefined) {
    throw new UsageError("monitoring every command: of which node?", {
      next: `name one, since it slows the node down: vedette monitor --raw ${nodes.at(-1)?.id ?? "NODE"}`,
    });
  }
  io.note(`every command of ${node.id}: MONITOR can halve its throughput while this runs; Ctrl-C ends`);
  const line = (text: string) => {
    const command = json ? parseMonitorLine(text) : null;
    io.out(command === null ? text : commandJson(node.id, command));
  };
  const program = await ctx.runtime.program("redis-cli");
  const target = { program, node, access: ctx.access };
  const signal = untilInterrupted();
  // When the node dies that is told, and MONITOR goes on once it is back.
  let lost = false;
  const begun = () => {
    if (lost) show({ node: node.id, kind: "back", restarted: false });
    lost = false;
  };
  while (!signal.aborted) {
    const refusal = await reachable(target);
    if (refusal === null)
      await monitorOnce(target, signal, { begun, line, complaint: (text) => io.note(text) });
    if (signal.aborted) break;
    if (!lost) show({ node: node.id, kind: "lost", reason: refusal ?? "the connection was closed" });
    lost = true;
    await ctx.clock.sleep(RETRY_EVERY_MS, signal);
  }
  return 0;
}

function chooseNodes(topology: Topology, name: string | undefined): readonly RedisNode[] {
  if (name === undefined) return topology.redis.nodes;
  const node = requireNode(topology, name);
  if (node.kind === "redis") return [node];
  throw new UsageError(`monitoring ${name}: a Sentinel keeps no slow log`, {
    next: `its log shows what it does: vedette logs --follow ${name}`,
  });
}

interface RawTarget {
  program: Program;
  node: RedisNode;
  access: Access;
}

/** Null when the node takes commands from us, else why not. */
async function reachable({ node, access }: RawTarget): Promise<string | null> {
  try {
    const options = { ...dial(node), ...access, deadlineMs: CONNECT_DEADLINE_MS };
    await withConnection(options, (redis) => redis.call("PING"));
    return null;
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}

/** Resolves when redis-cli has ended: the connection was closed, or we were told to stop. `begun`: no command is missed. */
async function monitorOnce(
  { program, node, access }: RawTarget,
  signal: AbortSignal,
  use: { begun: () => void; line: (text: string) => void; complaint: (text: string) => void },
): Promise<void> {
  const call = redisCli(program, node, access, ["MONITOR"]);
  const child = spawn(call.program, call.args, { stdio: ["ignore", "pipe", "pipe"], env: call.env });
  const stop = () => void child.kill("SIGTERM");
  signal.addEventListener("abort", stop, { once: true });
  const ended = new Promise<void>((resolve, reject) => {
    child.once("error", reject);
    child.once("close", () => resolve());
  });
  createInterface({ input: child.stdout }).on("line", (text) => {
    if (text === "OK") use.begun();
    else if (text !== "") use.line(text);
  });
  createInterface({ input: child.stderr }).on("line", use.complaint);
  try {
    await ended;
  } finally {
    signal.removeEventListener("abort", stop);
  }
}
