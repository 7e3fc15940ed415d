import { REDIS_SECTION, SENTINEL_SECTION } from "./settings/node-settings.ts";
import { isSensitiveDirective } from "./reserved-directives.ts";
import type { ClusterNode, Directive, ResolvedTopology, Topology, RuntimeKind } from "./topology.ts";
import type { ConfigKeyValuePair } from "./config-keys.ts";
import { ROOT_SECTION } from "./settings/cluster-settings.ts";
import type { SettingOrigin } from "./value-resolver.ts";
import { listStaticDirectives } from "./additional-users.ts";

/** One line of `vedette config show`. */
export interface EffectiveSettingRow {
  /** The dotted path of the key in the configuration file, such as `redis.config.maxmemory`. */
  key: string;
  /** The effective value. Secrets are hidden. */
  value: string;
  /** The value's source, such as `default`, `profile store` or `vedette.yaml:12:3`. */
  origin: string;
}

/**
 * Returns every effective setting with its origin. Passwords are never included: the topology holds only the
 * paths of password files.
 */
export function listEffectiveSettings(resolved: ResolvedTopology): EffectiveSettingRow[] {
  const { topology } = resolved;
  return [
    ...listSettingRows(topology).map(([key, value]) => {
      return {
        key,
        value,
        origin: describeSettingOrigin(resolved.origins.get(key) ?? { from: "default" }, topology),
      };
    }),
    ...listDirectiveRows(topology, topology.redis.nodes, "redis"),
    ...listNodeRows(resolved, topology.redis.nodes),
    ...listDirectiveRows(topology, topology.sentinel.nodes, "sentinel"),
    ...listNodeRows(resolved, topology.sentinel.nodes),
  ];
}

/** Formats the origin of a value, for example `default`, `profile store` or `vedette.yaml:12:3`. */
export function describeSettingOrigin(origin: SettingOrigin, topology: Topology): string {
  switch (origin.from) {
    case "default":
      return "default";
    case "size":
    case "profile":
    case "failover.detection":
    case "durability":
      return `${origin.from} ${origin.name}`;
    case "derived":
      return `derived: ${origin.reason}`;
    case "file":
      break;
  }
  return origin.included ?? `${getConfigFileName(topology)}:${origin.line}:${origin.column}`;
}

function getConfigFileName(topology: Topology): string {
  return topology.file?.split("/").at(-1) ?? "vedette.yaml";
}

function listSettingRows({
  images,
  resources,
  docker,
  kubernetes,
  hosts,
  sshConfig,
  agentPort,
  redis,
  sentinel,
  ...topology
}: Topology): ConfigKeyValuePair[] {
  const { nodes, ...timing } = sentinel;
  const runtimeSections: Record<RuntimeKind, Partial<Topology>> = {
    local: {},
    docker: { images, resources, docker },
    kubernetes: { images, resources, docker, kubernetes },
    hosts: { hosts, sshConfig, agentPort },
  };
  return [
    ...ROOT_SECTION.toRows({ ...topology, ...runtimeSections[topology.runtime] }, ""),
    ...REDIS_SECTION.toRows({ replicas: redis.nodes.length - 1, modules: topology.bundledModules }, "redis"),
    ...SENTINEL_SECTION.toRows({ ...timing, count: nodes.length }, "sentinel"),
  ];
}

/** Returns one row for a directive that has the same value on all nodes, and otherwise one row per node. */
function listDirectiveRows(
  topology: Topology,
  nodes: readonly ClusterNode[],
  kind: "redis" | "sentinel",
): EffectiveSettingRow[] {
  const perNode = nodes.map((node) => ({
    node,
    grouped: groupDirectives(listStaticDirectives(node), topology.name),
  }));
  const names = new Set(perNode.flatMap(({ grouped }) => [...grouped.keys()]));
  return [...names].flatMap((name) => {
    const values = perNode.map(({ node, grouped }) => ({ node, group: grouped.get(name) ?? null }));
    const [first] = values;
    const isUniform =
      first?.group != null && values.every(({ group }) => group?.value === first.group?.value);
    if (isUniform && first.group !== null)
      return [createRow(`${kind}.config.${name}`, first.group, topology)];
    return values.flatMap(({ node, group }) =>
      group === null ? [] : [createRow(`${kind}.nodes.${node.id}.config.${name}`, group, topology)],
    );
  });
}

interface DirectiveGroup {
  value: string;
  origin: SettingOrigin;
}

function createRow(key: string, group: DirectiveGroup, topology: Topology): EffectiveSettingRow {
  return { key, value: group.value, origin: describeSettingOrigin(group.origin, topology) };
}

function groupDirectives(directives: readonly Directive[], master: string): Map<string, DirectiveGroup> {
  const groups = new Map<string, DirectiveGroup>();
  for (const directive of directives) {
    const { name, args } = toConfigKey(directive, master);
    const value = isSensitiveDirective(name)
      ? "(hidden)"
      : args.map((arg) => (arg === "" ? '""' : arg)).join(" ");
    const previous = groups.get(name);
    groups.set(name, {
      value: previous === undefined ? value : `${previous.value}, ${value}`,
      origin: directive.origin,
    });
  }
  return groups;
}

/**
 * Converts a directive to its form in `vedette.yaml`: `sentinel notification-script mymaster /path` becomes
 * `notification-script: /path`.
 */
function toConfigKey({ name, args }: Directive, master: string): { name: string; args: string[] } {
  const [key, ...rest] = args;
  if (name !== "sentinel" || key === undefined) return { name, args };
  return { name: key, args: rest[0] === master ? rest.slice(1) : rest };
}

function listNodeRows(resolved: ResolvedTopology, nodes: readonly ClusterNode[]): EffectiveSettingRow[] {
  const { topology, origins } = resolved;
  return nodes.flatMap((node) => {
    const key = `${node.kind}.nodes.${node.id}`;
    const values: [string, string][] = [
      ["bind", node.bind.join(" ")],
      ["port", String(node.port)],
      ...(node.announceOrigin ? [["announce", node.host] satisfies [string, string]] : []),
      ...(node.kind === "redis" ? [["dataDir", node.dataDir] satisfies [string, string]] : []),
    ];
    return values.map(([setting, value]) => {
      const derived: SettingOrigin = { from: "derived", reason: "nodes have different addresses" };
      const fallback: SettingOrigin = setting === "announce" ? derived : { from: "default" };
      const origin = origins.get(`${key}.${setting}`) ?? fallback;
      return { key: `${key}.${setting}`, value, origin: describeSettingOrigin(origin, topology) };
    });
  });
}
