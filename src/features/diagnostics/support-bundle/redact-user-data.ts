import { toNamePattern } from "../../../base/untrusted-names.ts";
import type { ClusterDiagnostics, NodeDiagnostics } from "../../../cluster/status/diagnostic-data.ts";
import { parseSlowlog, toReplyArray, type SlowlogEntry } from "../../../redis/diagnostic-replies.ts";
import { type Topology, listManagedUserNames } from "../../../config/topology.ts";
import { parseClientInfo, parseClientList, parseKeyValueReply } from "../../../engine/parse-diagnostics.ts";

/**
 * Removes user data from diagnostic replies. Commands are reduced to their name and argument sizes, and key
 * names are hidden. Client names are reduced to their fixed parts.
 */

/**
 * Matches a slow log argument that Redis truncated, and captures the retained prefix and the number of
 * omitted bytes.
 */
const TRUNCATED_ARGUMENT = /^(.*)\.\.\. \((\d+) more bytes\)$/s;
const OMITTED_ARGUMENTS = /^\.\.\. \((\d+) more arguments\)$/;
const CONTAINER_COMMANDS = new Set(
  "acl client cluster command config debug function latency memory module object pubsub script sentinel slowlog xgroup xinfo".split(
    " ",
  ),
);

interface RedactedSlowCommand extends Omit<SlowlogEntry, "command"> {
  /** The command name, including the subcommand if there is one. */
  command: string;
  /** The number of arguments, including the command name. */
  arguments: number;
  /** The size in bytes of each argument that the slow log lists. */
  argumentBytes: number[];
}

/**
 * Parses a `SLOWLOG GET` reply and reduces each command to its name and argument sizes, so that no user data
 * remains.
 */
export function redactSlowlog(reply: unknown): RedactedSlowCommand[] {
  return parseSlowlog(reply).map(({ command, ...rest }) => {
    const omittedCount = Number(OMITTED_ARGUMENTS.exec(command.at(-1) ?? "")?.[1] ?? 0);
    const loggedArgs = omittedCount > 0 ? command.slice(0, -1) : command;
    const [name = "", subcommand = ""] = loggedArgs;
    const hasSubcommand = CONTAINER_COMMANDS.has(name.toLowerCase()) && isCommandName(subcommand);
    return {
      ...rest,
      clientName: rest.clientName && toNamePattern(rest.clientName),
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

/** Parses a `CLIENT LIST` reply and keeps only the fields that contain no user data. */
export function redactClientList(reply: unknown): Record<string, string>[] {
  return parseClientList(reply).map(pickSafeClientFields);
}

function pickSafeClientFields(fields: Record<string, string>): Record<string, string> {
  const safe = Object.entries(fields).filter(([name]) => SAFE_CLIENT_FIELDS.has(name));
  return Object.fromEntries(
    safe.map(([name, value]) => [name, name === "name" ? toNamePattern(value) : value]),
  );
}

/** Returns the user names in an `ACL LIST` reply. */
export function parseAclUserNames(reply: unknown): string[] {
  return toReplyArray(reply).flatMap((rule) => /^user (\S+)/.exec(String(rule))?.[1] ?? []);
}

/**
 * Parses an `ACL LOG` reply and removes sensitive values. Keys and channels are user data, and an unknown
 * user name is often a password that was sent in the wrong argument.
 */
export function redactAclLog(reply: unknown, users: readonly string[]): Record<string, unknown>[] {
  const redactUserName = (user: string) => (users.includes(user) ? user : "(unknown user)");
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

/**
 * Returns a copy of the `vedette doctor` diagnostics without user data. Otherwise, findings would quote big
 * keys, ACL denials and slow commands.
 */
export function redactDiagnostics(diagnostics: ClusterDiagnostics, topology: Topology): ClusterDiagnostics {
  const users = listManagedUserNames(topology);
  const redactNode = (node: NodeDiagnostics): NodeDiagnostics => ({
    ...node,
    aclDenials: node.aclDenials.map((each) => ({
      ...each,
      object: redactDeniedObject(each.reason, each.object),
      user: users.includes(each.user) ? each.user : "an unmanaged or unknown user",
    })),
    slowLog: node.slowLog.map((each) => ({ ...each, command: redactCommandName(each.command) })),
  });
  const largeKeys = diagnostics.largeKeys.map((key) => ({ ...key, name: key.pattern }));
  return { ...diagnostics, largeKeys, nodes: diagnostics.nodes.map(redactNode) };
}

/**
 * Returns the object of an ACL denial if it is a command, such as `get` or `config|set`. For a key or
 * channel, returns only its size.
 */
function redactDeniedObject(reason: string, target: string): string {
  const isCommand = (reason === "command" || reason === "auth") && target.split("|").every(isCommandName);
  return isCommand ? target : formatSizePlaceholder(target);
}

/**
 * Returns the text if it resembles a command name, and otherwise only its size. A client can send arbitrary
 * data as a command.
 */
function redactCommandName(command: string): string {
  return isCommandName(command) ? command : formatSizePlaceholder(command);
}

function isCommandName(text: string): boolean {
  return /^[a-z][a-z._-]{0,31}$/i.test(text);
}

function formatSizePlaceholder(text: string): string {
  return `(${getOriginalByteLength(text)} bytes)`;
}
