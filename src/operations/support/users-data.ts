import type { ClusterDiagnostics, NodeDiagnostics } from "../../cluster/doctor/examination.ts";
import { parseSlowlog, toReplyArray, type SlowlogEntry } from "../../redis/slow.ts";
import type { Topology } from "../../topology/model.ts";
import { ACL_USERS, getAclUserName } from "../../topology/users.ts";
import { parseClientInfo, parseClientList, parseKeyValueReply } from "../examine/replies.ts";

/** The nodes' answers without users' data: of a command its name and sizes, of a key nothing. */

/** Redis shows so much of an argument, and says how much more there was. */
const TRUNCATED_ARGUMENT = /^(.*)\.\.\. \((\d+) more bytes\)$/s;
const OMITTED_ARGUMENTS = /^\.\.\. \((\d+) more arguments\)$/;
const CONTAINER_COMMANDS = new Set(
  "acl client cluster command config debug function latency memory module object pubsub script sentinel slowlog xgroup xinfo".split(
    " ",
  ),
);

interface RedactedSlowCommand extends Omit<SlowlogEntry, "command"> {
  /** Its name, with the subcommand where it has one. */
  command: string;
  /** How many there were, the command's name included. */
  arguments: number;
  /** Of those that the server shows, in bytes. */
  argumentBytes: number[];
}

/** `SLOWLOG GET` */
export function redactSlowlog(reply: unknown): RedactedSlowCommand[] {
  return parseSlowlog(reply).map(({ command, ...rest }) => {
    const omittedCount = Number(OMITTED_ARGUMENTS.exec(command.at(-1) ?? "")?.[1] ?? 0);
    const loggedArgs = omittedCount > 0 ? command.slice(0, -1) : command;
    const [name = "", subcommand = ""] = loggedArgs;
    const hasSubcommand = CONTAINER_COMMANDS.has(name.toLowerCase()) && isCommandName(subcommand);
    return {
      ...rest,
      command: hasSubcommand ? `${name} ${subcommand}` : redactCommandName(name),
      arguments: loggedArgs.length + omittedCount,
      argumentBytes: loggedArgs.map(getOriginalByteLength),
    };
  });
}

function getOriginalByteLength(argument: string): number {
  const [, prefix, omittedBytes] = TRUNCATED_ARGUMENT.exec(argument) ?? [];
  return Buffer.byteLength(prefix ?? argument) + Number(omittedBytes ?? 0);
}

const SAFE_CLIENT_FIELDS = new Set(
  "id addr laddr name age idle flags db sub psub ssub multi watch qbuf argv-mem multi-mem obl oll omem tot-mem events cmd user redir resp lib-name lib-ver".split(
    " ",
  ),
);

/** `CLIENT LIST`, without what they send. */
export function redactClientList(reply: unknown): Record<string, string>[] {
  return parseClientList(reply).map(pickSafeClientFields);
}

function pickSafeClientFields(fields: Record<string, string>): Record<string, string> {
  return Object.fromEntries(Object.entries(fields).filter(([name]) => SAFE_CLIENT_FIELDS.has(name)));
}

/** The users that `ACL LIST` names. */
export function parseAclUserNames(reply: unknown): string[] {
  return toReplyArray(reply).flatMap((rule) => /^user (\S+)/.exec(String(rule))?.[1] ?? []);
}

/** Those that Vedette makes. */
export function listManagedUserNames({ security }: Topology): string[] {
  return ["default", ...ACL_USERS.map((user) => getAclUserName(user, security.application))];
}

/**
 * `ACL LOG`: who was refused what. Keys and channels are users' data, and what came as the name of a user that is none
 * is often a password.
 */
export function redactAclLog(reply: unknown, users: readonly string[]): Record<string, unknown>[] {
  const redactUserName = (user: string) => (users.includes(user) ? user : "(no user of this server)");
  return toReplyArray(reply).map((entry) => {
    const {
      object = "",
      username = "",
      "client-info": info = "",
      ...rest
    } = Object.fromEntries(parseKeyValueReply(entry));
    const client = pickSafeClientFields(parseClientInfo(info));
    return {
      ...rest,
      object: redactDeniedObject(rest["reason"] ?? "", object),
      username: redactUserName(username),
      client: client["user"] === undefined ? client : { ...client, user: redactUserName(client["user"]) },
    };
  });
}

/** The doctor's examination without users' data: findings name the biggest key, and who was refused what. */
export function redactDiagnostics(diagnostics: ClusterDiagnostics, topology: Topology): ClusterDiagnostics {
  const users = listManagedUserNames(topology);
  const redactNode = (node: NodeDiagnostics): NodeDiagnostics => ({
    ...node,
    bigKeys: node.bigKeys && {
      ...node.bigKeys,
      found: node.bigKeys.found.map((each) => ({ ...each, key: formatSizePlaceholder(each.key) })),
    },
    refusals: node.refusals.map((each) => ({
      ...each,
      what: redactDeniedObject(each.reason, each.what),
      user: users.includes(each.user) ? each.user : "somebody of another name",
    })),
    slow: node.slow.map((each) => ({ ...each, command: redactCommandName(each.command) })),
  });
  return { ...diagnostics, nodes: diagnostics.nodes.map(redactNode) };
}

/** The target of a refusal: a command such as `get` or `config|set`, or else a key or a channel. */
function redactDeniedObject(reason: string, target: string): string {
  const isCommand = (reason === "command" || reason === "auth") && target.split("|").every(isCommandName);
  return isCommand ? target : formatSizePlaceholder(target);
}

/** The text that a client sent as a command may be anything: a name has letters. */
function redactCommandName(command: string): string {
  return isCommandName(command) ? command : formatSizePlaceholder(command);
}

function isCommandName(text: string): boolean {
  return /^[a-z][a-z._-]{0,31}$/i.test(text);
}

function formatSizePlaceholder(text: string): string {
  return `(${getOriginalByteLength(text)} bytes)`;
}
