import { RedisError } from "../../../redis/redis-error.ts";
import { splitArguments } from "../../../config/conf-parser.ts";
import { type ClusterNode, listManagedUserNames } from "../../../config/topology.ts";
import { isPasswordSetting } from "../../../config/reserved-directives.ts";
import { withNodeConnection, type Context } from "../../../engine/context.ts";
import { parseKeyValueReply, redactPasswordSettings } from "../../../engine/parse-diagnostics.ts";
import type { SecretsToRedact } from "./known-secrets.ts";
import {
  mergeCollectedBundleFiles,
  createJsonBundleFile,
  toMissingBundleFileResult,
  toCollectedBundleFiles,
  collectOrReportMissing,
  type CollectedBundleFiles,
  type SupportBundleFile,
} from "./bundle-file.ts";
import { REDACTED } from "./redact.ts";
import { redactClientList, redactAclLog, redactSlowlog, parseAclUserNames } from "./redact-user-data.ts";
import { toReplyArray } from "../../../redis/diagnostic-replies.ts";

/** Longer than the one second that monitoring allows, so that a node under load can still reply (ms). */
const CONNECT_TIMEOUT_MS = 2_000;
const REPLY_TIMEOUT_MS = 8_000;

interface DiagnosticQuery {
  file: string;
  description: string;
  command: readonly [string, ...string[]];
  /** Converts the reply to the content of the bundle file. */
  format: (reply: unknown, users: readonly string[]) => unknown;
}

/** The maximum number of clients in the bundle. A sample is enough to show the usage pattern. */
const MAX_LISTED_CLIENTS = 2_000;

/** Parses a flat list of names and values, such as the reply to `CONFIG GET *`, and redacts the passwords. */
const formatSettings = (reply: unknown) => redactPasswordSettings(parseKeyValueReply(reply), REDACTED);

/** Parses a list of name-value lists, such as the reply to `SENTINEL MASTERS`, and redacts the passwords. */
const formatSettingsList = (reply: unknown) => toReplyArray(reply).map(formatSettings);

const formatText = (reply: unknown) => String(reply).replaceAll("\r\n", "\n");

/**
 * Formats an `INFO` reply and redacts custom error names. A script can return an error with any name, and
 * Redis reports that name as `errorstat_NAME`.
 */
function formatInfo(reply: unknown): string {
  return formatText(reply).replace(/^errorstat_(?![A-Z]+:)[^:\n]*/gm, "errorstat_[redacted]");
}

const COMMON_QUERIES: readonly DiagnosticQuery[] = [
  {
    file: "acl.json",
    description: "ACL LIST: users and their rules, without password hashes",
    command: ["ACL", "LIST"],
    format: (reply) => reply,
  },
  { file: "info.txt", description: "INFO everything", command: ["INFO", "everything"], format: formatInfo },
  {
    file: "clients.json",
    description: "CLIENT LIST: connections, without command data",
    command: ["CLIENT", "LIST"],
    format: (reply) => {
      const clients = redactClientList(reply);
      return { connections: clients.length, clients: clients.slice(0, MAX_LISTED_CLIENTS) };
    },
  },
  {
    file: "acl-log.json",
    description: "ACL LOG: denied requests, without key or channel names",
    command: ["ACL", "LOG", "128"],
    format: redactAclLog,
  },
];

const REDIS_QUERIES: readonly DiagnosticQuery[] = [
  {
    file: "config.json",
    description: "CONFIG GET *, with passwords redacted",
    command: ["CONFIG", "GET", "*"],
    format: formatSettings,
  },
  {
    file: "slowlog.json",
    description: "SLOWLOG GET: command names and argument sizes",
    command: ["SLOWLOG", "GET", "128"],
    format: redactSlowlog,
  },
  {
    file: "latency.json",
    description: "LATENCY LATEST: event, Unix time (s), latest latency (ms), maximum latency (ms)",
    command: ["LATENCY", "LATEST"],
    format: (reply) => reply,
  },
  { file: "memory.txt", description: "MEMORY DOCTOR", command: ["MEMORY", "DOCTOR"], format: formatText },
];

const SENTINEL_QUERIES: readonly DiagnosticQuery[] = [
  {
    file: "masters.json",
    description: "SENTINEL MASTERS",
    command: ["SENTINEL", "MASTERS"],
    format: formatSettingsList,
  },
  {
    file: "replicas.json",
    description: "SENTINEL REPLICAS",
    command: ["SENTINEL", "REPLICAS", "NAME"],
    format: formatSettingsList,
  },
  {
    file: "sentinels.json",
    description: "SENTINEL SENTINELS",
    command: ["SENTINEL", "SENTINELS", "NAME"],
    format: formatSettingsList,
  },
  {
    file: "ckquorum.txt",
    description: "SENTINEL CKQUORUM",
    command: ["SENTINEL", "CKQUORUM", "NAME"],
    format: formatText,
  },
  {
    file: "config.json",
    description: "SENTINEL CONFIG GET *, with passwords redacted",
    command: ["SENTINEL", "CONFIG", "GET", "*"],
    format: formatSettings,
  },
];

/** The manifest label for passwords that the nodes report. These may no longer be in any file. */
const NODE_PASSWORDS_LABEL = "passwords configured on the nodes";

/**
 * Runs all diagnostic queries on one node or Sentinel, and adds the passwords in the replies to `known`. An
 * unreachable node or an error reply is reported as missing.
 */
export function collectNodeDiagnosticFiles(
  ctx: Context,
  node: ClusterNode,
  known: SecretsToRedact,
): Promise<CollectedBundleFiles> {
  const queries = [...COMMON_QUERIES, ...(node.kind === "redis" ? REDIS_QUERIES : SENTINEL_QUERIES)];
  const commands = queries.map(({ command }) => substituteMasterName(command, ctx.topology.name));
  const folder = `nodes/${node.id}`;
  return collectOrReportMissing(folder, async () => {
    const replies = await withNodeConnection(
      ctx,
      node,
      (redis) => redis.callPipelined(commands, REPLY_TIMEOUT_MS),
      CONNECT_TIMEOUT_MS,
    );
    const users = [...parseAclUserNames(replies[0]), ...listManagedUserNames(ctx.topology)];
    return mergeCollectedBundleFiles(
      queries.map(({ file, description, format }, i) => {
        const [name, reply] = [`${folder}/${file}`, replies[i]];
        if (reply instanceof RedisError) return toMissingBundleFileResult(name, reply.message);
        if (format === formatSettings)
          known.add(NODE_PASSWORDS_LABEL, findPasswordValues(parseKeyValueReply(reply)));
        return toCollectedBundleFiles(createReplyFile(name, description, format(reply, users)));
      }),
    );
  });
}

function substituteMasterName(
  [command, ...args]: DiagnosticQuery["command"],
  masterName: string,
): [string, ...string[]] {
  return [command, ...args.map((arg) => (arg === "NAME" ? masterName : arg))];
}

function createReplyFile(name: string, description: string, formatted: unknown): SupportBundleFile {
  if (typeof formatted !== "string") return createJsonBundleFile(name, description, formatted);
  return { name, description, content: formatted.endsWith("\n") ? formatted : `${formatted}\n` };
}

function findPasswordValues(settings: ReadonlyMap<string, string>): string[] {
  return [...settings].flatMap(([name, value]) => (isPasswordSetting(name) ? value : []));
}

/**
 * Collects a node's configuration file as Redis or Sentinel last rewrote it, which shows the role that the
 * node would start with. Adds the file's passwords to `known`.
 */
export function collectLiveConfigFile(
  ctx: Context,
  node: ClusterNode,
  known: SecretsToRedact,
): Promise<CollectedBundleFiles> {
  const name = `config/live/${node.id}.conf`;
  return collectOrReportMissing(name, async () => {
    const content = await ctx.runtime.data.readConfig(node);
    if (content === null) return toMissingBundleFileResult(name, "the file does not exist yet");
    known.add(NODE_PASSWORDS_LABEL, findPasswordsInConfig(content));
    return toCollectedBundleFiles({
      name,
      description: `configuration file of ${node.id}, as last rewritten by the server`,
      content,
    });
  });
}

/**
 * Returns the passwords in a Redis or Sentinel configuration file. These may be outdated or set manually, and
 * therefore absent from the secret files.
 */
export function findPasswordsInConfig(conf: string): string[] {
  return conf.split("\n").flatMap((line) => {
    const tokens = splitArguments(line.trim()) ?? [];
    const [name = "", ...args] = tokens[0]?.toLowerCase() === "sentinel" ? tokens.slice(1) : tokens;
    if (name.toLowerCase() === "user") return args.flatMap((rule) => /^[<>](.+)/.exec(rule)?.[1] ?? []);
    return isPasswordSetting(name)
      ? args.slice(name.toLowerCase() === "auth-pass" ? 1 : 0).filter(Boolean)
      : [];
  });
}
