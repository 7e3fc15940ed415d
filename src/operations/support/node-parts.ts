import { RedisError } from "../../redis/redis-error.ts";
import { splitArguments } from "../../topology/conf-lines.ts";
import type { ClusterNode } from "../../topology/model.ts";
import { isPassword } from "../../topology/owned-directives.ts";
import { withNode, type Context } from "../context.ts";
import { pairs, withoutPasswords } from "../examine/replies.ts";
import type { KnownSecrets } from "./known-secrets.ts";
import { joined, jsonPart, lacking, only, orLacking, type Gathered, type Part } from "./part.ts";
import { REDACTED } from "./redact.ts";
import { connections, ownUsers, refusals, slowCommands, usersIn } from "./users-data.ts";
import { list } from "../../redis/slow.ts";

/** A node under load has a second for an answer when it is watched, and more here: ms. */
const CONNECT_DEADLINE_MS = 2_000;
const ANSWER_DEADLINE_MS = 8_000;

interface Question {
  file: string;
  what: string;
  ask: readonly [string, ...string[]];
  /** The reply as the bundle has it. */
  show: (reply: unknown, users: readonly string[]) => unknown;
}

/** How many clients are shown: the pattern is what counts. */
const MOST_CLIENTS = 2_000;

/** `CONFIG GET *` and its like: names and values in turn. */
const settingsIn = (reply: unknown) => withoutPasswords(pairs(reply), REDACTED);

/** `SENTINEL MASTERS` and its like: a list of such lists. */
const tablesIn = (reply: unknown) => list(reply).map(settingsIn);

const text = (reply: unknown) => String(reply).replaceAll("\r\n", "\n");

/** A script may answer with an error of any name, which is counted under it. */
function infoText(reply: unknown): string {
  return text(reply).replace(/^errorstat_(?![A-Z]+:)[^:\n]*/gm, "errorstat_[redacted]");
}

const OF_ALL: readonly Question[] = [
  {
    file: "acl.json",
    what: "ACL LIST: users and their rules, without hashes of passwords",
    ask: ["ACL", "LIST"],
    show: (reply) => reply,
  },
  { file: "info.txt", what: "INFO everything", ask: ["INFO", "everything"], show: infoText },
  {
    file: "clients.json",
    what: "CLIENT LIST: connections, without what they send",
    ask: ["CLIENT", "LIST"],
    show: (reply) => {
      const all = connections(reply);
      return { connections: all.length, shown: all.slice(0, MOST_CLIENTS) };
    },
  },
  {
    file: "acl-log.json",
    what: "ACL LOG: who was refused what, without names of keys and channels",
    ask: ["ACL", "LOG", "128"],
    show: refusals,
  },
];

const OF_REDIS: readonly Question[] = [
  {
    file: "config.json",
    what: "CONFIG GET *, passwords replaced",
    ask: ["CONFIG", "GET", "*"],
    show: settingsIn,
  },
  {
    file: "slowlog.json",
    what: "SLOWLOG GET: names of commands and sizes of arguments",
    ask: ["SLOWLOG", "GET", "128"],
    show: slowCommands,
  },
  {
    file: "latency.json",
    what: "LATENCY LATEST: event, time (s), its last and its longest (ms)",
    ask: ["LATENCY", "LATEST"],
    show: (reply) => reply,
  },
  { file: "memory.txt", what: "MEMORY DOCTOR", ask: ["MEMORY", "DOCTOR"], show: text },
];

const OF_SENTINELS: readonly Question[] = [
  { file: "masters.json", what: "SENTINEL MASTERS", ask: ["SENTINEL", "MASTERS"], show: tablesIn },
  { file: "replicas.json", what: "SENTINEL REPLICAS", ask: ["SENTINEL", "REPLICAS", "NAME"], show: tablesIn },
  {
    file: "sentinels.json",
    what: "SENTINEL SENTINELS",
    ask: ["SENTINEL", "SENTINELS", "NAME"],
    show: tablesIn,
  },
  { file: "ckquorum.txt", what: "SENTINEL CKQUORUM", ask: ["SENTINEL", "CKQUORUM", "NAME"], show: text },
  {
    file: "config.json",
    what: "SENTINEL CONFIG GET *, passwords replaced",
    ask: ["SENTINEL", "CONFIG", "GET", "*"],
    show: settingsIn,
  },
];

/** Passwords that nodes have, which may be in no file any more. */
const OF_NODES = "passwords that nodes have";

/** Asks one node everything. A dead one is what is missing then; so is an answer that is an error. */
export function nodeParts(ctx: Context, node: ClusterNode, known: KnownSecrets): Promise<Gathered> {
  const questions = [...OF_ALL, ...(node.kind === "redis" ? OF_REDIS : OF_SENTINELS)];
  const commands = questions.map(({ ask }) => named(ask, ctx.topology.name));
  const folder = `nodes/${node.id}`;
  return orLacking(folder, async () => {
    const replies = await withNode(
      ctx,
      node,
      (redis) => redis.callAll(commands, ANSWER_DEADLINE_MS),
      CONNECT_DEADLINE_MS,
    );
    const users = [...usersIn(replies[0]), ...ownUsers(ctx.topology)];
    return joined(
      questions.map(({ file, what, show }, i) => {
        const [name, reply] = [`${folder}/${file}`, replies[i]];
        if (reply instanceof RedisError) return lacking(name, reply.message);
        if (show === settingsIn) known.add(OF_NODES, passwordsAmong(pairs(reply)));
        return only(partOf(name, what, show(reply, users)));
      }),
    );
  });
}

function named([command, ...args]: Question["ask"], name: string): [string, ...string[]] {
  return [command, ...args.map((arg) => (arg === "NAME" ? name : arg))];
}

function partOf(name: string, what: string, shown: unknown): Part {
  if (typeof shown !== "string") return jsonPart(name, what, shown);
  return { name, what, content: shown.endsWith("\n") ? shown : `${shown}\n` };
}

function passwordsAmong(settings: ReadonlyMap<string, string>): string[] {
  return [...settings].flatMap(([name, value]) => (isPassword(name) ? value : []));
}

/** The configuration of a node as Redis or Sentinel has rewritten it: it says what the node would start as. */
export function liveConfiguration(ctx: Context, node: ClusterNode, known: KnownSecrets): Promise<Gathered> {
  const name = `config/live/${node.id}.conf`;
  return orLacking(name, async () => {
    const content = await ctx.runtime.data.configuration(node);
    if (content === null) return lacking(name, "there is none yet");
    known.add(OF_NODES, passwordsIn(content));
    return only({ name, what: `${node.id}'s configuration as it has rewritten it`, content });
  });
}

/** A password in the configuration may be an older one, or one that somebody has set by hand. */
export function passwordsIn(conf: string): string[] {
  return conf.split("\n").flatMap((line) => {
    const words = splitArguments(line.trim()) ?? [];
    const [name = "", ...args] = words[0]?.toLowerCase() === "sentinel" ? words.slice(1) : words;
    if (name.toLowerCase() === "user") return args.flatMap((rule) => /^[<>](.+)/.exec(rule)?.[1] ?? []);
    return isPassword(name) ? args.slice(name.toLowerCase() === "auth-pass" ? 1 : 0).filter(Boolean) : [];
  });
}
