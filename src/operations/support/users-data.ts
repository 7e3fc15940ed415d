import type { Examination, NodeExamined } from "../../cluster/doctor/examination.ts";
import { parseSlowlog, list, type SlowEntry } from "../../redis/slow.ts";
import type { Topology } from "../../topology/model.ts";
import { USERS, userName } from "../../topology/users.ts";
import { clientIn, clientsIn, pairs } from "../examine/replies.ts";

/** The nodes' answers without users' data: of a command its name and sizes, of a key nothing. */

/** Redis shows so much of an argument, and says how much more there was. */
const SHORTENED = /^(.*)\.\.\. \((\d+) more bytes\)$/s;
const MORE_ARGUMENTS = /^\.\.\. \((\d+) more arguments\)$/;
const SUBCOMMANDS = new Set(
  "acl client cluster command config debug function latency memory module object pubsub script sentinel slowlog xgroup xinfo".split(
    " ",
  ),
);

interface SlowCommand extends Omit<SlowEntry, "command"> {
  /** Its name, with the subcommand where it has one. */
  command: string;
  /** How many there were, the command's name included. */
  arguments: number;
  /** Of those that the server shows, in bytes. */
  argumentBytes: number[];
}

/** `SLOWLOG GET` */
export function slowCommands(reply: unknown): SlowCommand[] {
  return parseSlowlog(reply).map(({ command, ...rest }) => {
    const more = Number(MORE_ARGUMENTS.exec(command.at(-1) ?? "")?.[1] ?? 0);
    const shown = more > 0 ? command.slice(0, -1) : command;
    const [name = "", sub = ""] = shown;
    const hasSub = SUBCOMMANDS.has(name.toLowerCase()) && isWord(sub);
    return {
      ...rest,
      command: hasSub ? `${name} ${sub}` : nameOrSize(name),
      arguments: shown.length + more,
      argumentBytes: shown.map(bytesOf),
    };
  });
}

function bytesOf(argument: string): number {
  const [, shown, more] = SHORTENED.exec(argument) ?? [];
  return Buffer.byteLength(shown ?? argument) + Number(more ?? 0);
}

const OF_A_CLIENT = new Set(
  "id addr laddr name age idle flags db sub psub ssub multi watch qbuf argv-mem multi-mem obl oll omem tot-mem events cmd user redir resp lib-name lib-ver".split(
    " ",
  ),
);

/** `CLIENT LIST`, without what they send. */
export function connections(reply: unknown): Record<string, string>[] {
  return clientsIn(reply).map(connection);
}

function connection(fields: Record<string, string>): Record<string, string> {
  return Object.fromEntries(Object.entries(fields).filter(([name]) => OF_A_CLIENT.has(name)));
}

/** The users that `ACL LIST` names. */
export function usersIn(reply: unknown): string[] {
  return list(reply).flatMap((rule) => /^user (\S+)/.exec(String(rule))?.[1] ?? []);
}

/** Those that Vedette makes. */
export function ownUsers({ security }: Topology): string[] {
  return ["default", ...USERS.map((user) => userName(user, security.application))];
}

/**
 * `ACL LOG`: who was refused what. Keys and channels are users' data, and what came as the name of a user that is none
 * is often a password.
 */
export function refusals(reply: unknown, users: readonly string[]): Record<string, unknown>[] {
  const known = (user: string) => (users.includes(user) ? user : "(no user of this server)");
  return list(reply).map((entry) => {
    const {
      object = "",
      username = "",
      "client-info": info = "",
      ...rest
    } = Object.fromEntries(pairs(entry));
    const client = connection(clientIn(info));
    return {
      ...rest,
      object: targetOf(rest["reason"] ?? "", object),
      username: known(username),
      client: client["user"] === undefined ? client : { ...client, user: known(client["user"]) },
    };
  });
}

/** The doctor's examination without users' data: findings name the biggest key, and who was refused what. */
export function withoutUsersData(examination: Examination, topology: Topology): Examination {
  const users = ownUsers(topology);
  const without = (node: NodeExamined): NodeExamined => ({
    ...node,
    bigKeys: node.bigKeys && {
      ...node.bigKeys,
      found: node.bigKeys.found.map((each) => ({ ...each, key: sizeOf(each.key) })),
    },
    refusals: node.refusals.map((each) => ({
      ...each,
      what: targetOf(each.reason, each.what),
      user: users.includes(each.user) ? each.user : "somebody of another name",
    })),
    slow: node.slow.map((each) => ({ ...each, command: nameOrSize(each.command) })),
  });
  return { ...examination, nodes: examination.nodes.map(without) };
}

/** The target of a refusal: a command such as `get` or `config|set`, or else a key or a channel. */
function targetOf(reason: string, target: string): string {
  const isCommand = (reason === "command" || reason === "auth") && target.split("|").every(isWord);
  return isCommand ? target : sizeOf(target);
}

/** The text that a client sent as a command may be anything: a name has letters. */
function nameOrSize(command: string): string {
  return isWord(command) ? command : sizeOf(command);
}

function isWord(text: string): boolean {
  return /^[a-z][a-z._-]{0,31}$/i.test(text);
}

function sizeOf(text: string): string {
  return `(${bytesOf(text)} bytes)`;
}
