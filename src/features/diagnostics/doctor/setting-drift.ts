import {
  advise,
  APPLY_CONFIG,
  CONFIG_FILE,
  joinAdvice,
  setting,
  vedette,
  type Advice,
} from "../../../base/remedy.ts";
import { START_FENCE_MIN_REPLICAS } from "../../../config/settings/durability.ts";
import type { Directive } from "../../../config/topology.ts";
import { isSensitiveDirective } from "../../../config/reserved-directives.ts";
import { parseSize, formatBytes } from "../../../base/units.ts";
import {
  estimateEvictedBytes,
  EVICTION_SETTINGS,
  getMemorySettings,
} from "../../../cluster/resources/eviction.ts";
import {
  createDoctorFinding,
  type DoctorContext,
  type DoctorNodeContext,
  type DoctorFinding,
} from "./diagnosis.ts";

/** A setting whose effective value differs from the expected one. */
interface SettingDifference {
  name: string;
  actual: string;
  expected: string;
}

/**
 * Reports the settings of a node that differ from the configured value or, for unconfigured settings, from
 * the value on all other nodes. Returns null if none differs.
 */
export function checkSettingDrift(ctx: DoctorContext, node: DoctorNodeContext): DoctorFinding | null {
  const configDrift = findConfigDrift(node);
  const peerDrift = findPeerDrift(ctx, node);
  const differences = [...configDrift, ...peerDrift];
  if (differences.length === 0) return null;
  const evictedBytes = estimateEvictedBytes(getMemorySettings(node.node), node.status);
  const fixable = configDrift.filter(
    ({ name }) => !IMMUTABLE_SETTINGS.has(name) && !(evictedBytes > 0 && EVICTION_SETTINGS.has(name)),
  );
  const parts = [
    ...(configDrift.length > 0
      ? [`has settings that differ from vedette.yaml: ${describeDifferences(configDrift)}`]
      : []),
    ...(peerDrift.length > 0
      ? [`has settings that differ from all other nodes: ${describeDifferences(peerDrift)}`]
      : []),
  ];
  return createDoctorFinding("SETTING_DRIFT", "warning", node.id, {
    message: `${node.id} ${parts.join(", and ")}`,
    action: joinAdvice(listDriftActions(node.id, { fixable, configDrift, peerDrift, evictedBytes }), "; "),
    evidence: Object.fromEntries(
      differences.flatMap(({ name, actual, expected }) => [
        [name, actual],
        [`${name} (expected)`, expected],
      ]),
    ),
    fix:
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

interface DriftReport {
  /** The differences that can be corrected at runtime without losing data. */
  fixable: SettingDifference[];
  configDrift: SettingDifference[];
  peerDrift: SettingDifference[];
  /** The bytes of keys that applying the configured memory settings would evict. */
  evictedBytes: number;
}

function listDriftActions(node: string, report: DriftReport): Advice[] {
  return [
    suggestRevert(node, report),
    suggestKeepingMemoryLimit(node, report),
    suggestConfiguringSettings(report),
  ].filter((each) => each !== null);
}

function suggestRevert(node: string, { configDrift, fixable }: DriftReport): Advice | null {
  const restart = configDrift.some(({ name }) => IMMUTABLE_SETTINGS.has(name))
    ? vedette`restart ${node}`
    : null;
  if (fixable.length === 0) return restart && advise`${restart} (Redis reads these settings only at startup)`;
  const restartHint = restart && advise`, then ${restart} for settings that Redis reads only at startup`;
  return advise`run ${vedette`doctor --fix`}${restartHint ?? ""}; to keep the values of ${node} instead, add them to ${CONFIG_FILE} and run ${APPLY_CONFIG}`;
}

function suggestKeepingMemoryLimit(node: string, { configDrift, evictedBytes }: DriftReport): Advice | null {
  const memory = configDrift.filter(({ name }) => EVICTION_SETTINGS.has(name));
  if (memory.length === 0 || evictedBytes === 0) return null;
  const currentSettings = memory.map(({ name, actual }) => `${name}: ${actual}`).join(", ");
  const evictedSize = formatBytes(evictedBytes);
  return advise`set ${currentSettings} in ${CONFIG_FILE} (${setting("redis.config")}), then run ${APPLY_CONFIG}; with the currently configured values, ${node} would immediately evict ${evictedSize} of keys`;
}

/**
 * Suggests adding the differing settings to the configuration file. Without a configured value, the correct
 * one is unknown: the outlier may be the only node that was not changed.
 */
function suggestConfiguringSettings({ peerDrift }: DriftReport): Advice | null {
  const names = peerDrift.map(({ name }) => name).join(", ");
  return peerDrift.length === 0
    ? null
    : advise`set ${names} to the intended value in ${CONFIG_FILE} (${setting("redis.config")}), then run ${APPLY_CONFIG}`;
}

/** Settings that `CONFIG SET` rejects as immutable (`IMMUTABLE_CONFIG` in config.c). */
const IMMUTABLE_SETTINGS = new Set(
  `aclfile always-show-logo aof_rewrite_cpulist appenddirname appendfilename bgsave_cpulist bio_cpulist daemonize databases
  disable-thp enable-debug-command enable-module-command enable-protected-configs io-threads io-threads-do-reads rdbchecksum
  server_cpulist set-proc-title socket-mark-id supervised syslog-enabled syslog-facility syslog-ident tcp-backlog unixsocket
  unixsocketperm forkless-infrastructure-enabled io-threads-client-types`.split(/\s+/),
);

/**
 * Settings that are not compared because they have their own findings, change during normal operation, or
 * cannot be read with `CONFIG GET`.
 */
const IGNORED_SETTINGS = new Set(
  "appendonly replica-priority include loadmodule rename-command masteruser".split(" "),
);

/**
 * Returns true if a setting is not compared. This includes secrets, which are redacted in the collected
 * diagnostics.
 */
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

/**
 * Returns the expected settings of a node, mapping each name to the arguments of every directive that takes
 * effect.
 */
function getExpectedSettings({ node, launchConfig }: DoctorNodeContext): Map<string, string[][]> {
  const expected = new Map<string, string[][]>([
    ["bind", [launchConfig.bind]],
    ["replica-announce-ip", [[launchConfig.announceOrigin === null ? "" : launchConfig.host]]],
    ["replica-announce-port", [[launchConfig.announceOrigin === null ? "0" : String(launchConfig.port)]]],
  ]);
  for (const { name, args } of launchConfig.directives)
    expected.set(name, mergeDirective(name, args, expected.get(name)));
  expected.set("min-replicas-to-write", [[String(node.minReplicas.toWrite)]]);
  expected.set("min-replicas-max-lag", [[String(node.minReplicas.maxLag)]]);
  return expected;
}

/**
 * Matches node-specific settings, and the legacy `slave` aliases of settings that are compared under their
 * newer names.
 */
const NODE_SPECIFIC_SETTING = /slave|^(?:replicaof|dir|port|pidfile|logfile)$|^tls-/;

/**
 * Finds unconfigured settings, such as `timeout`, that differ from the other nodes. Requires at least two
 * other nodes that all have the same value.
 */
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

/**
 * Adds a directive to the earlier ones of the same name. The last one wins, except for `save` and
 * `client-output-buffer-limit`, which accumulate.
 */
function mergeDirective(name: string, args: Directive["args"], previous: string[][] = []): string[][] {
  return name === "save" || name === "client-output-buffer-limit" ? [...previous, args] : [args];
}

function isSameSettingValue(name: string, actual: string, expected: string): boolean {
  if (name === "min-replicas-to-write" && Number(actual) >= START_FENCE_MIN_REPLICAS) return true; // the node is temporarily fenced
  if (name === "client-output-buffer-limit") return areBufferLimitsApplied(actual, expected);
  if (name === "notify-keyspace-events") return sortLetters(actual) === sortLetters(expected);
  return normalizeValue(actual) === normalizeValue(expected);
}

/**
 * Returns true if the configured client output buffer limits are in effect. `CONFIG GET` lists all client
 * classes in bytes, while the topology lists only the classes that it changes.
 */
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
