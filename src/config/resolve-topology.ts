import path from "node:path";
import { SENTINEL_DEFAULTS } from "./settings/tuning-profiles.ts";
import { IMAGE_FROM_ENGINE, withDefaultRedisImage } from "./settings/container-settings.ts";
import { getNodeSubnetAddress } from "./docker-subnet.ts";
import { getFastFailoverTiming, getSentinelConfDownAfterMs } from "./settings/failover-profiles.ts";
import { readDirectiveLayer, type DirectiveLayerReadContext } from "./config-file-layer.ts";
import {
  mergeDirectiveLayers,
  createBuiltInDirectiveLayer,
  toDirectives,
  toSentinelDirectives,
  hasReplicaAnnouncedOff,
  preventHiddenReplicaPromotion,
  capReplicationBacklog,
  thinSavePoints,
  limitReplySize,
  listBuiltInRedisLayers,
  type DirectiveLayer,
} from "./directive-layers.ts";
import {
  getMajority,
  usesBridgeNetwork,
  type Directive,
  type RedisNode,
  type ResolvedTopology,
  type RuntimeKind,
  type SentinelNode,
  type Topology,
} from "./topology.ts";
import { RUNTIME_TRAITS } from "./runtime-traits.ts";
import {
  REDIS_SECTION,
  SENTINEL_SECTION,
  type PerNodeOverrides,
  type RedisSettings,
  type SentinelSettings,
} from "./settings/node-settings.ts";
import { toPodSecuritySettings } from "./container-view.ts";
import { applyKubernetesDefaults, getKubernetesServiceHost } from "./settings/kubernetes-settings.ts";
import {
  parseBindEntry,
  splitBindEntries,
  normalizeHost,
  findExposedAddress,
  isWildcardAddress,
  listPodNodeIds,
  listRedisNodeIds,
  listSentinelIds,
} from "./names-and-addresses.ts";
import { ConfigValueResolver } from "./value-resolver.ts";
import { enableAnnounceIfNeeded, checkNodeNames, enableSentinelHostnames } from "./settings/peer-settings.ts";
import type { ConfigProblem } from "./config-problems.ts";
import { checkTopologyRules } from "./validation-rules.ts";
import {
  AGENT_PORT_OFFSET,
  applyHostsDefaults,
  getHostNodeId,
  LOCAL_HOST_FILE,
  type ClusterHost,
} from "./settings/host-settings.ts";
import { tryOrNull } from "../base/errors.ts";
import type { RawConfig } from "./config-schema.ts";
import { resolveSecretPaths } from "./settings/security-settings.ts";
import { ROOT_SECTION, RUNTIME_KINDS, type ClusterSettings } from "./settings/cluster-settings.ts";
import { addDiscoveryUsers, expandDefaultCommands, toUserDirective } from "./additional-users.ts";
import { getServerDir } from "./server-user.ts";
import { getDefaultDurability, type Durability } from "./settings/durability.ts";
import { expandDefaultRule } from "./acl-users.ts";
import { listLoadedModules, MODULES_KEY } from "./bundled-modules.ts";
import { getModuleFile } from "./module-files.ts";

/**
 * Resolves the contents of a configuration file into a topology by applying defaults, sizes, profiles, units
 * and derived values, then checks the cross-field rules.
 *
 * @param raw the file's contents, already validated against the schema
 * @param file absolute path of the file, or null for the built-in defaults
 * @param runtime the runtime from the command line, which overrides the file's
 * @param env the environment, which supplies the nodes' addresses in a Kubernetes pod
 * @returns a best-effort topology that is valid only if `errors` is empty; `errors` includes problems that
 *   were collected earlier
 */
export function resolveTopology(
  raw: RawConfig,
  file: string | null,
  sources: DirectiveLayerReadContext,
  runtime?: RuntimeKind,
  env: Environment = {},
): TopologyWithProblems & { resolved: ResolvedTopology } {
  const { problems } = sources;
  const resolved = new TopologyResolver(raw, file, sources, runtime, env).resolve();
  checkTopologyRules(resolved, problems);
  return { resolved: { ...resolved, advice: problems.advice }, errors: problems.errors };
}

/** A topology with all its errors in file order. `resolved` is null if the file could not be parsed. */
export interface TopologyWithProblems {
  resolved: ResolvedTopology | null;
  errors: readonly ConfigProblem[];
}

type Environment = Readonly<Record<string, string | undefined>>;

/** The defaults, secret locations and node names that differ between runtimes. */
interface RuntimeConventions {
  /** Set if the `hosts` key determines the nodes. */
  usesHostList?: true;
  hasMasterService?: true;
  applyDefaults?: typeof applyHostsDefaults;
  resolveSecurity: typeof toPodSecuritySettings;
  listRedisIds: typeof listRedisNodeIds;
  listSentinelIds: typeof listSentinelIds;
}

const DEFAULT_CONVENTIONS: RuntimeConventions = {
  resolveSecurity: (security, stateDir) => resolveSecretPaths(security, stateDir),
  listRedisIds: listRedisNodeIds,
  listSentinelIds,
};

const CONVENTIONS: Record<RuntimeKind, RuntimeConventions> = {
  local: DEFAULT_CONVENTIONS,
  docker: DEFAULT_CONVENTIONS,
  kubernetes: {
    hasMasterService: true,
    applyDefaults: applyKubernetesDefaults,
    resolveSecurity: toPodSecuritySettings,
    listRedisIds: (replicas) => listPodNodeIds("redis", replicas + 1),
    listSentinelIds: (count) => listPodNodeIds("sentinel", count),
  },
  hosts: { ...DEFAULT_CONVENTIONS, usesHostList: true, applyDefaults: applyHostsDefaults },
};

class TopologyResolver {
  readonly #file: string | null;
  readonly #sources: DirectiveLayerReadContext;
  readonly #values: ConfigValueResolver;
  readonly #settings: ClusterSettings;
  readonly #redis: RedisSettings;
  readonly #sentinel: SentinelSettings;
  /** Empty unless the runtime is `hosts`. */
  readonly #hosts: ClusterHost[];
  /** The absolute path of the cluster's state directory. */
  readonly #stateDir: string;
  readonly #durability: Durability;

  constructor(
    raw: RawConfig,
    file: string | null,
    sources: DirectiveLayerReadContext,
    runtime: RuntimeKind | undefined,
    private readonly env: Environment,
  ) {
    this.#sources = sources;
    this.#file = file;
    this.#values = new ConfigValueResolver(sources.baseDir, sources.problems);
    const implied = raw.hosts == null ? undefined : "hosts";
    if (implied !== undefined)
      this.#values.addPresets({ runtime: implied }, { from: "derived", reason: "hosts is set" });
    const selected = runtime ?? RUNTIME_KINDS.find((kind) => kind === raw.runtime) ?? implied;
    if (selected !== undefined) CONVENTIONS[selected].applyDefaults?.(raw.security, this.#values);
    if ([raw.profile].flat().includes("cache"))
      this.#values.addPresets({ "backup.schedule": "off" }, { from: "profile", name: "cache" });
    this.#settings = ROOT_SECTION.read(raw, "", this.#values);
    if (runtime !== undefined && runtime !== this.#settings.runtime) {
      this.#settings.runtime = runtime;
      const reason = "from --runtime, or the runtime that the cluster was started with";
      this.#values.origins.set("runtime", { from: "derived", reason });
    }
    this.#stateDir = path.join(this.#settings.stateDir, this.#settings.name);
    this.#hosts = CONVENTIONS[this.#settings.runtime].usesHostList ? this.#settings.hosts : [];
    if (this.#hosts.length > 0) {
      const replicas = Math.max(0, this.#listHostsOf("redis").length - 1);
      const counts = { "redis.replicas": replicas, "sentinel.count": this.#hosts.length };
      this.#values.addPresets(counts, { from: "derived", reason: "one per host" });
    }
    this.#redis = REDIS_SECTION.read(raw.redis, "redis", this.#values);
    const { durability, profile } = this.#settings;
    this.#durability = durability ?? getDefaultDurability([profile ?? []].flat(), this.#redis.replicas);
    if (this.#settings.failover.detection === "fast")
      this.#values.addPresets(getFastFailoverTiming(this.#redis.replicas), {
        from: "failover.detection",
        name: "fast",
      });
    this.#sentinel = SENTINEL_SECTION.read(raw.sentinel, "sentinel", this.#values);
  }

  resolve(): ResolvedTopology {
    const settings = this.#settings;
    const { modules } = this.#redis;
    const { application } = settings.security;
    const commands = expandDefaultRule(application.commands, modules, application.keys.includes("*"));
    const security = { ...settings.security, application: { ...application, commands } };
    const nodes = this.#resolveNodes();
    // A `min-replicas-*` directive of 0 in the file gives up the default fence.
    const isUnfenced = nodes.redis.nodes.some(
      ({ minReplicas }) => minReplicas.toWrite * minReplicas.maxLag === 0,
    );
    // Support bundles show the fields in this order.
    const topology: Topology = {
      name: settings.name,
      runtime: settings.runtime,
      engine: settings.engine,
      hosts: this.#hosts,
      localHost: this.#readLocalHostName(),
      usesDefaultImage: settings.images.redis === IMAGE_FROM_ENGINE,
      sshConfig: settings.sshConfig,
      agentPort: settings.agentPort ?? this.#redis.port + AGENT_PORT_OFFSET,
      binaries: settings.binaries,
      images: withDefaultRedisImage(settings.images, settings.engine, this.#values),
      resources: settings.resources,
      docker: settings.docker,
      kubernetes: settings.kubernetes,
      production: settings.production,
      durability: settings.durability ?? (isUnfenced ? "async" : this.#durability),
      usesDefault: {
        auth: security.auth === "acl" && this.#values.origins.get("security.auth")?.from === "default",
        durability: settings.durability === null,
        backupSchedule: this.#values.origins.get("backup.schedule")?.from === "default",
      },
      failover: settings.failover,
      file: this.#file,
      baseDir: this.#sources.baseDir,
      stateDir: this.#stateDir,
      backup: settings.backup,
      standby: settings.standby,
      proxy: settings.proxy,
      console: settings.console,
      monitoring: settings.monitoring,
      bundledModules: modules,
      ...nodes,
      security: CONVENTIONS[settings.runtime].resolveSecurity(security, this.#stateDir, settings),
      supervisor: settings.supervisor,
      logs: settings.logs,
      lostWrites: settings.lostWrites,
      slo: settings.slo,
      ...(CONVENTIONS[settings.runtime].hasMasterService && {
        masterService: {
          host: getKubernetesServiceHost(settings.name, "master", this.env),
          port: this.#redis.port,
        },
      }),
    };
    enableAnnounceIfNeeded(topology);
    enableSentinelHostnames(topology);
    return { topology, origins: this.#values.origins, advice: [] };
  }

  #readLocalHostName(): string | null {
    if (this.#hosts.length === 0) return null;
    return tryOrNull(() => this.#sources.read(path.join(this.#sources.baseDir, LOCAL_HOST_FILE)).trim());
  }

  /** Returns the hosts that run a node of this kind, in the order of the nodes. */
  #listHostsOf(kind: "redis" | "sentinel"): ClusterHost[] {
    return this.#hosts.filter(({ witness }) => kind === "sentinel" || !witness);
  }

  /** Names the nodes after their hosts, so that adding or removing a host renames no node. Null without hosts. */
  #listHostNodeIds(kind: "redis" | "sentinel"): string[] | null {
    const ids = this.#listHostsOf(kind).map(({ name }) => getHostNodeId(kind, name));
    return ids.length === 0 ? null : ids;
  }

  #resolveNodes(): Pick<Topology, "redis" | "sentinel"> {
    const nodes = this.#resolveRedisNodes();
    return { redis: { nodes }, sentinel: this.#resolveSentinels(nodes) };
  }

  #resolveRedisNodes(): [RedisNode, ...RedisNode[]] {
    const { replicas, modules, nodes: overrides } = this.#redis;
    const common = [
      ...listBuiltInRedisLayers(
        this.#settings,
        { replicas, durability: this.#durability },
        this.#sources.problems,
      ),
      readDirectiveLayer("redis", "redis.config", this.#redis.config, this.#sources),
    ];
    const ids =
      this.#listHostNodeIds("redis") ??
      CONVENTIONS[this.#settings.runtime].listRedisIds(replicas, this.#settings.naming);
    checkNodeNames("redis", ids, overrides ?? {}, this.#sources.problems);
    const nodes = ids.map((id, index): RedisNode => {
      const key = `redis.nodes.${id}`;
      const node = overrides?.[id] ?? {};
      const layer = mergeDirectiveLayers([
        ...common,
        readDirectiveLayer("redis", `${key}.config`, node.config, this.#sources),
      ]);
      capReplicationBacklog(layer);
      thinSavePoints(layer);
      limitReplySize(layer);
      expandDefaultCommands(layer, modules);
      const hidden = hasReplicaAnnouncedOff(layer);
      if (hidden) preventHiddenReplicaPromotion(layer, this.#sources.problems);
      return {
        kind: "redis",
        id,
        ...this.#resolveAddress("redis", id, index, node),
        dataDir: this.#resolveDataDir(key, id, node.dataDir),
        priority: readNumber(layer, "replica-priority"),
        minReplicas: {
          toWrite: readNumber(layer, "min-replicas-to-write"),
          maxLag: readNumber(layer, "min-replicas-max-lag"),
        },
        hidden,
        appendOnly: layer.get("appendonly")?.lines[0]?.[0]?.toLowerCase() === "yes",
        directives: [
          ...this.#addModules(toDirectives(layer)),
          ...this.#settings.security.users.map((user) => toUserDirective(user, modules)),
        ],
      };
    });
    return requireNonEmpty(nodes);
  }

  /** Adds the modules of `redis.modules` that the directives do not load already. Other modules may depend on them. */
  #addModules(directives: readonly Directive[]): Directive[] {
    const loaded = listLoadedModules(directives);
    const origin = this.#values.getFileOrigin(MODULES_KEY);
    const added = this.#redis.modules
      .filter((module) => !loaded.includes(module))
      .map((module) => ({ name: "loadmodule", args: [getModuleFile(module, this.#settings)], origin }));
    return [...added, ...directives];
  }

  #resolveSentinels(dataNodes: readonly RedisNode[]): Topology["sentinel"] {
    const { count, port: _port, quorum, config, nodes: overrides, ...timing } = this.#sentinel;
    const common = [
      createBuiltInDirectiveLayer(SENTINEL_DEFAULTS, { from: "default" }),
      readDirectiveLayer("sentinel", "sentinel.config", config, this.#sources),
    ];
    const ids =
      this.#listHostNodeIds("sentinel") ?? CONVENTIONS[this.#settings.runtime].listSentinelIds(count);
    checkNodeNames("sentinel", ids, overrides ?? {}, this.#sources.problems);
    const nodes = ids.map((id, index): SentinelNode => {
      const key = `sentinel.nodes.${id}`;
      const node = overrides?.[id] ?? {};
      const layer = mergeDirectiveLayers([
        ...common,
        readDirectiveLayer("sentinel", `${key}.config`, node.config, this.#sources),
      ]);
      return {
        kind: "sentinel",
        id,
        ...this.#resolveAddress("sentinel", id, index, node),
        directives: addDiscoveryUsers(toSentinelDirectives(layer, this.#settings.name), dataNodes),
      };
    });
    if (quorum === null)
      this.#values.origins.set("sentinel.quorum", { from: "derived", reason: `a majority of ${count}` });
    return {
      nodes: requireNonEmpty(nodes),
      quorum: quorum ?? getMajority(count),
      startDownAfterMs: getSentinelConfDownAfterMs(timing.downAfterMs),
      ...timing,
    };
  }

  /** Returns the address that the runtime assigns to a node, or null if the node uses the host's network. */
  #getAssignedHost(id: string, kind: "redis" | "sentinel", index: number): string | null {
    const { name, docker, runtime } = this.#settings;
    switch (runtime) {
      case "local":
        return null;
      case "docker":
        return usesBridgeNetwork(this.#settings) ? getNodeSubnetAddress(docker.subnet, kind, index) : null;
      case "kubernetes":
        return getKubernetesServiceHost(name, id, this.env);
      case "hosts":
        return this.#listHostsOf(kind)[index]?.address ?? null;
    }
  }

  /** Resolves the addresses on which a node listens and at which it is reached. */
  #resolveAddress(kind: "redis" | "sentinel", id: string, index: number, node: PerNodeOverrides) {
    const key = `${kind}.nodes.${id}`;
    const definePortKey = `${kind}.port`;
    const firstPort = (kind === "redis" ? this.#redis : this.#sentinel).port;
    const { hasAddressPerNode } = RUNTIME_TRAITS[this.#settings.runtime];
    const clusterHost = this.#listHostsOf(kind)[index];
    const defaultPort = hasAddressPerNode || clusterHost !== undefined ? firstPort : firstPort + index;
    const bind = clusterHost?.bind ?? this.#resolveBind(key, node.bind);
    const announce = node.announce ?? this.#settings.announce;
    const bridged = usesBridgeNetwork(this.#settings);
    const announceOrigin =
      announce === null
        ? null
        : this.#values.getFileOrigin(node.announce === undefined ? "announce" : `${key}.announce`);
    if (announceOrigin !== null) this.#values.origins.set(`${key}.announce`, announceOrigin);
    if (node.port === undefined) {
      this.#values.origins.set(
        `${key}.port`,
        this.#values.getInheritedOrigin(definePortKey, `assigned sequentially from ${definePortKey}`),
      );
    }
    const port =
      node.port === undefined ? defaultPort : this.#values.resolve(`${key}.port`, node.port, defaultPort);
    const firstBind = parseBindEntry(bind[0] ?? "");
    const exposed = findExposedAddress(bind);
    // Other hosts reach a container only at its published address.
    const published = bridged && exposed !== null && !isWildcardAddress(exposed) ? exposed : null;
    const host = normalizeHost(
      announce ?? published ?? this.#getAssignedHost(id, kind, index) ?? exposed ?? firstBind,
    );
    return {
      ...(clusterHost && { hostName: clusterHost.name }),
      bind,
      host,
      port,
      connectAddress: {
        host: bridged ? (isWildcardAddress(firstBind) ? "127.0.0.1" : firstBind) : host,
        port,
      },
      announceOrigin,
    };
  }

  #resolveBind(key: string, override: string | string[] | undefined): string[] {
    if (override !== undefined)
      return [this.#values.resolve(`${key}.bind`, override, "")].flat().flatMap(splitBindEntries);
    this.#values.origins.set(`${key}.bind`, this.#values.getInheritedOrigin("bind", "inherited from bind"));
    return this.#settings.bind;
  }

  #resolveDataDir(key: string, id: string, override: string | undefined): string {
    if (override !== undefined) return this.#values.resolvePath(`${key}.dataDir`, override, "");
    const common = this.#redis.dataDir;
    const reason = common === null ? "inside stateDir" : "redis.dataDir and the node name";
    this.#values.origins.set(`${key}.dataDir`, { from: "derived", reason });
    const serverDir = getServerDir({ runtime: this.#settings.runtime, stateDir: this.#stateDir });
    return common === null ? path.join(serverDir, "redis", id, "data") : path.join(common, id);
  }
}

function readNumber(layer: DirectiveLayer, name: string): number {
  return Number(layer.get(name)?.lines[0]?.[0] ?? 0);
}

function requireNonEmpty<T>(items: T[]): [T, ...T[]] {
  const [first, ...rest] = items;
  if (first === undefined) throw new Error("a cluster must have at least one data node and one Sentinel");
  return [first, ...rest];
}
