import { START_FENCE_MIN_REPLICAS } from "../../topology/durability.ts";
import type { Directive } from "../../topology/model.ts";
import { isSensitiveDirective } from "../../topology/owned-directives.ts";
import { parseSize, formatBytes } from "../../topology/units.ts";
import { estimateEvictedBytes } from "../eviction.ts";
import {
  createDoctorFinding,
  type DoctorContext,
  type DoctorNodeContext,
  type DoctorFinding,
} from "./diagnosis.ts";

/** A setting in force that is not as it should be. */
interface SettingDifference {
  name: string;
  actual: string;
  expected: string;
}

/** Does a node run with what the topology says, and with what all others have where that says nothing? */
export function checkSettingDrift(ctx: DoctorContext, node: DoctorNodeContext): DoctorFinding | null {
  const configDrift = findConfigDrift(node);
  const peerDrift = findPeerDrift(ctx, node);
  const differences = [...configDrift, ...peerDrift];
  if (differences.length === 0) return null;
  const evictedBytes = estimateEvictedBytes(node.node, node.status);
  const fixable = configDrift.filter(
    ({ name }) => !IMMUTABLE_SETTINGS.has(name) && !(evictedBytes > 0 && EVICTION_SETTINGS.has(name)),
  );
  const parts = [
    ...(configDrift.length > 0
      ? [`does not run with what vedette.yaml says: ${describeDifferences(configDrift)}`]
      : []),
    ...(peerDrift.length > 0
      ? [`does not run as all other nodes do: ${describeDifferences(peerDrift)}`]
      : []),
  ];
  return createDoctorFinding("SETTING_DRIFT", "warning", node.id, {
    message: `${node.id} ${parts.join(", and ")}`,
    action: listDriftActions(node.id, { fixable, configDrift, peerDrift, evictedBytes }).join("; "),
    risk: "nodes that differ behave differently after a failover, and the next start may take the change back",
    evidence: Object.fromEntries(
      differences.flatMap(({ name, actual, expected }) => [
        [name, actual],
        [`${name} (expected)`, expected],
      ]),
    ),
    remedy:
      fixable.length === 0
        ? null
        : {
            do: "set-config",
            node: node.id,
            settings: fixable.map(({ name, expected }) => [name, expected]),
          },
  });
}

function describeDifferences(differences: readonly SettingDifference[]): string {
  return differences
    .map(({ name, actual, expected }) => `${name} is ${actual || '""'}, expected ${expected || '""'}`)
    .join("; ");
}

/** The settings for which a lower value deletes keys. */
const EVICTION_SETTINGS = new Set(["maxmemory", "maxmemory-policy"]);

interface DriftReport {
  /** The differences that can be set back while the node runs, without losing anything. */
  fixable: SettingDifference[];
  configDrift: SettingDifference[];
  peerDrift: SettingDifference[];
  /** Bytes. */
  evictedBytes: number;
}

function listDriftActions(node: string, report: DriftReport): string[] {
  return [
    suggestRevert(node, report),
    suggestKeepingMemoryLimit(node, report),
    suggestConfiguringSettings(report),
  ].filter((each) => each !== null);
}

function suggestRevert(node: string, { configDrift, fixable }: DriftReport): string | null {
  const restart = configDrift.some(({ name }) => IMMUTABLE_SETTINGS.has(name))
    ? `vedette restart ${node}`
    : null;
  if (fixable.length === 0) return restart && `${restart}: Redis reads that at its start only`;
  const restartHint = restart && `, then ${restart} for what Redis reads at its start only`;
  return `vedette doctor --fix${restartHint ?? ""}; if ${node} is right, write it into vedette.yaml and vedette up`;
}

function suggestKeepingMemoryLimit(node: string, { configDrift, evictedBytes }: DriftReport): string | null {
  const memory = configDrift.filter(({ name }) => EVICTION_SETTINGS.has(name));
  if (memory.length === 0 || evictedBytes === 0) return null;
  const currentSettings = memory.map(({ name, actual }) => `${name}: ${actual}`).join(", ");
  const evictedSize = formatBytes(evictedBytes);
  return `write ${currentSettings} into vedette.yaml (redis.config), then vedette up: with what it says now ${node} would drop ${evictedSize} of keys at once`;
}

/** Where the topology says nothing nobody can tell who is right: the odd one may be the one that was not changed. */
function suggestConfiguringSettings({ peerDrift }: DriftReport): string | null {
  const names = peerDrift.map(({ name }) => name).join(", ");
  return peerDrift.length === 0
    ? null
    : `write what is right of ${names} into vedette.yaml (redis.config), then vedette up`;
}

/** Settings that CONFIG SET refuses as immutable (config.c, IMMUTABLE_CONFIG). */
const IMMUTABLE_SETTINGS = new Set(
  `aclfile always-show-logo aof_rewrite_cpulist appenddirname appendfilename bgsave_cpulist bio_cpulist daemonize databases
  disable-thp enable-debug-command enable-module-command enable-protected-configs io-threads io-threads-do-reads rdbchecksum
  server_cpulist set-proc-title socket-mark-id supervised syslog-enabled syslog-facility syslog-ident tcp-backlog unixsocket
  unixsocketperm`.split(/\s+/),
);

/** The settings that have findings of their own, change while the cluster works, or cannot be told from CONFIG GET. */
const IGNORED_SETTINGS = new Set(
  "appendonly replica-priority include loadmodule rename-command masteruser".split(" "),
);

/** An examination does not have what is secret. */
const isIgnoredSetting = (name: string) => IGNORED_SETTINGS.has(name) || isSensitiveDirective(name);

function findConfigDrift(nodeContext: DoctorNodeContext): SettingDifference[] {
  return [...getExpectedSettings(nodeContext)].flatMap(([name, lines]): SettingDifference[] => {
    const actual = nodeContext.diagnostics.settings[name];
    const expected = lines.map((args) => args.join(" ")).join(" ");
    return isIgnoredSetting(name) || actual === undefined || isSameSettingValue(name, actual, expected)
      ? []
      : [{ name, actual, expected }];
  });
}

/** By name, the arguments of each line that counts. */
function getExpectedSettings({ node, launchConfig }: DoctorNodeContext): Map<string, string[][]> {
  const expected = new Map<string, string[][]>([
    ["bind", [launchConfig.bind]],
    ["replica-announce-ip", [[launchConfig.announced === null ? "" : launchConfig.host]]],
    ["replica-announce-port", [[launchConfig.announced === null ? "0" : String(launchConfig.port)]]],
  ]);
  for (const { name, args } of launchConfig.directives)
    expected.set(name, mergeDirective(name, args, expected.get(name)));
  expected.set("min-replicas-to-write", [[String(node.minReplicas.toWrite)]]);
  expected.set("min-replicas-max-lag", [[String(node.minReplicas.maxLag)]]);
  return expected;
}

/** The settings that are each node's own, and older names of those that are compared under their newer one. */
const NODE_SPECIFIC_SETTING = /slave|^(?:replicaof|dir|port|pidfile|logfile)$|^tls-/;

/** Of what the topology does not name, such as `timeout`, the others tell what is usual: at least two, and all alike. */
function findPeerDrift(
  { nodes }: DoctorContext,
  { id, diagnostics }: DoctorNodeContext,
): SettingDifference[] {
  const others = nodes.filter((each) => each.id !== id);
  const [first] = others;
  if (first === undefined || others.length < 2) return [];
  const configuredNames = new Set(nodes.flatMap((each) => [...getExpectedSettings(each).keys()]));
  return Object.entries(diagnostics.settings).flatMap(([name, actual]): SettingDifference[] => {
    const expected = first.diagnostics.settings[name];
    if (
      expected === undefined ||
      expected === actual ||
      configuredNames.has(name) ||
      isIgnoredSetting(name) ||
      NODE_SPECIFIC_SETTING.test(name)
    )
      return [];
    return others.every((each) => each.diagnostics.settings[name] === expected)
      ? [{ name, actual, expected }]
      : [];
  });
}

/** The last line wins, but for those of which each says something of its own. */
function mergeDirective(name: string, args: Directive["args"], previous: string[][] = []): string[][] {
  return name === "save" || name === "client-output-buffer-limit" ? [...previous, args] : [args];
}

function isSameSettingValue(name: string, actual: string, expected: string): boolean {
  if (name === "min-replicas-to-write" && Number(actual) >= START_FENCE_MIN_REPLICAS) return true; // kept from writes for a moment
  if (name === "client-output-buffer-limit") return areBufferLimitsApplied(actual, expected);
  if (name === "notify-keyspace-events") return sortLetters(actual) === sortLetters(expected);
  return normalizeValue(actual) === normalizeValue(expected);
}

/** CONFIG GET gives all classes, and bytes; the topology names those that it changes. */
function areBufferLimitsApplied(actual: string, expected: string): boolean {
  const effective = parseBufferLimits(actual);
  return [...parseBufferLimits(expected)].every(([name, value]) => effective.get(name) === value);
}

function parseBufferLimits(text: string): Map<string, string> {
  const words = text.split(/\s+/);
  const byClass = new Map<string, string>();
  for (let index = 0; index + 3 < words.length; index += 4) {
    const name = words[index] === "replica" ? "slave" : (words[index] ?? "");
    byClass.set(
      name,
      words
        .slice(index + 1, index + 4)
        .map(normalizeValue)
        .join(" "),
    );
  }
  return byClass;
}

function sortLetters(letters: string): string {
  return letters.split("").toSorted().join("");
}

function normalizeValue(text: string): string {
  const words = text.trim().toLowerCase().split(/\s+/);
  return words.map((word) => String(parseSize(word) ?? word)).join(" ");
}
