import path from "node:path";
import { SENTINEL_DEFAULTS } from "./profiles.ts";
import { addressOf } from "./subnet.ts";
import { fastTiming, startDownAfterMs } from "./failover-profiles.ts";
import { fileLayer, type Sources } from "./file-layer.ts";
import {
  merge,
  ownLayer,
  toDirectives,
  toSentinelDirectives,
  isHidden,
  neverPromote,
  limitBacklog,
  limitReplies,
  redisLayers,
  type Layer,
} from "./layers.ts";
import {
  majorityOf,
  type RedisNode,
  type ResolvedTopology,
  type RuntimeKind,
  type SentinelNode,
  type Topology,
} from "./model.ts";
import {
  REDIS,
  SENTINEL,
  type NodeSettings,
  type RedisSettings,
  type SentinelSettings,
} from "./node-keys.ts";
import { inPods } from "./container-view.ts";
import { preferOnKubernetes, serviceHost } from "./kubernetes.ts";
import {
  bindAddress,
  bindAddresses,
  canonicalHost,
  isWildcard,
  podIds,
  redisIds,
  sentinelIds,
} from "./names.ts";
import { ValuesWithOrigin } from "./values-with-origin.ts";
import { announceEverywhere, checkNodeNames, resolveHostNames } from "./peers.ts";
import type { Problem } from "./problems.ts";
import { checkRules } from "./rules.ts";
import type { RawTopology } from "./schema.ts";
import { keptIn } from "./security.ts";
import { SETTINGS, type Settings } from "./settings.ts";

/**
 * From what a file says to what a cluster is: defaults, sizes, profiles, units and derived values.
 *
 * @param raw what the file says, already of the right shape
 * @param file absolute path of the file, or null for the built-in defaults
 * @param runtime the one asked for on the command line, which wins over the file's
 * @param env with it the containers of Kubernetes know the nodes' addresses
 * @returns what could be made of it; it counts only if there are no errors, those that `problems` had before included
 */
export function resolveTopology(
  raw: RawTopology,
  file: string | null,
  sources: Sources,
  runtime?: RuntimeKind,
  env: Environment = {},
): CheckedTopology & { resolved: ResolvedTopology } {
  const { problems } = sources;
  const resolved = new Resolver(raw, file, sources, runtime, env).resolve();
  checkRules(resolved, problems);
  return { resolved: { ...resolved, advice: problems.advice }, errors: problems.errors };
}

/** A topology and every problem of it, in the order of the file; null when the file cannot be read that far. */
export interface CheckedTopology {
  resolved: ResolvedTopology | null;
  errors: readonly Problem[];
}

type Environment = Readonly<Record<string, string | undefined>>;

class Resolver {
  readonly #file: string | null;
  readonly #sources: Sources;
  readonly #values: ValuesWithOrigin;
  readonly #settings: Settings;
  readonly #redis: RedisSettings;
  readonly #sentinel: SentinelSettings;
  /** Absolute. */
  readonly #stateDir: string;

  constructor(
    raw: RawTopology,
    file: string | null,
    sources: Sources,
    runtime: RuntimeKind | undefined,
    private readonly env: Environment,
  ) {
    this.#sources = sources;
    this.#file = file;
    this.#values = new ValuesWithOrigin(sources.baseDir, sources.problems);
    if ((runtime ?? raw.runtime) === "kubernetes") preferOnKubernetes(raw.security != null, this.#values);
    this.#settings = SETTINGS.read(raw, "", this.#values);
    if (runtime !== undefined && runtime !== this.#settings.runtime) {
      this.#settings.runtime = runtime;
      const why = "asked for, or as the cluster was started";
      this.#values.origins.set("runtime", { from: "derived", why });
    }
    this.#stateDir = path.join(this.#settings.stateDir, this.#settings.name);
    this.#redis = REDIS.read(raw.redis, "redis", this.#values);
    if (this.#settings.failover === "fast")
      this.#values.prefer(fastTiming(this.#redis.replicas), { from: "failover", name: "fast" });
    this.#sentinel = SENTINEL.read(raw.sentinel, "sentinel", this.#values);
  }

  resolve(): ResolvedTopology {
    const { failover, fastFailover, spreadDecision, security, ...settings } = this.#settings;
    // The order is that in which a support bundle shows them.
    const topology: Topology = {
      name: settings.name,
      runtime: settings.runtime,
      programs: settings.programs,
      docker: settings.docker,
      kubernetes: settings.kubernetes,
      production: settings.production,
      durability: settings.durability,
      failover: { profile: failover, fast: fastFailover, spread: spreadDecision },
      file: this.#file,
      baseDir: this.#sources.baseDir,
      stateDir: this.#stateDir,
      backupDir: settings.backupDir,
      backup: settings.backup,
      proxy: settings.proxy,
      console: settings.console,
      monitoring: settings.monitoring,
      redis: { nodes: this.#redisNodes() },
      sentinel: this.#sentinels(),
      security: this.#onKubernetes()
        ? inPods(security, this.#stateDir, settings)
        : keptIn(security, this.#stateDir),
      supervise: settings.supervise,
      logs: settings.logs,
      lostWrites: settings.lostWrites,
      slo: settings.slo,
    };
    announceEverywhere(topology);
    resolveHostNames(topology);
    return { topology, origins: this.#values.origins, advice: [] };
  }

  #redisNodes(): [RedisNode, ...RedisNode[]] {
    const { replicas, nodes: given } = this.#redis;
    const common = [
      ...redisLayers(this.#settings, replicas, this.#sources.problems),
      fileLayer("redis", "redis.config", this.#redis.config, this.#sources),
    ];
    const ids = this.#onKubernetes()
      ? podIds("redis", replicas + 1)
      : redisIds(replicas, this.#settings.naming);
    checkNodeNames("redis", ids, given ?? {}, this.#sources.problems);
    const nodes = ids.map((id, index): RedisNode => {
      const key = `redis.nodes.${id}`;
      const node = given?.[id] ?? {};
      const layer = merge([...common, fileLayer("redis", `${key}.config`, node.config, this.#sources)]);
      limitBacklog(layer);
      limitReplies(layer);
      const hidden = isHidden(layer);
      if (hidden) neverPromote(layer, this.#sources.problems);
      return {
        kind: "redis",
        id,
        ...this.#address("redis", id, index, node),
        dataDir: this.#dataDir(key, id, node.dataDir),
        priority: numberIn(layer, "replica-priority"),
        minReplicas: {
          toWrite: numberIn(layer, "min-replicas-to-write"),
          maxLag: numberIn(layer, "min-replicas-max-lag"),
        },
        hidden,
        appendOnly: layer.get("appendonly")?.lines[0]?.[0]?.toLowerCase() === "yes",
        directives: toDirectives(layer),
      };
    });
    return nonEmpty(nodes);
  }

  #sentinels(): Topology["sentinel"] {
    const { count, port: _port, quorum, config, nodes: given, ...timing } = this.#sentinel;
    const common = [
      ownLayer(SENTINEL_DEFAULTS, { from: "default" }),
      fileLayer("sentinel", "sentinel.config", config, this.#sources),
    ];
    const ids = this.#onKubernetes() ? podIds("sentinel", count) : sentinelIds(count);
    checkNodeNames("sentinel", ids, given ?? {}, this.#sources.problems);
    const nodes = ids.map((id, index): SentinelNode => {
      const key = `sentinel.nodes.${id}`;
      const node = given?.[id] ?? {};
      const layer = merge([...common, fileLayer("sentinel", `${key}.config`, node.config, this.#sources)]);
      return {
        kind: "sentinel",
        id,
        ...this.#address("sentinel", id, index, node),
        directives: toSentinelDirectives(layer, this.#settings.name),
      };
    });
    if (quorum === null)
      this.#values.origins.set("sentinel.quorum", { from: "derived", why: `a majority of ${count}` });
    return {
      nodes: nonEmpty(nodes),
      quorum: quorum ?? majorityOf(count),
      startDownAfterMs: startDownAfterMs(timing.downAfterMs),
      ...timing,
    };
  }

  #onKubernetes(): boolean {
    return this.#settings.runtime === "kubernetes";
  }

  /** A node's address in a network of containers. */
  #inside(id: string, kind: "redis" | "sentinel", index: number): string {
    const { name, docker } = this.#settings;
    return this.#onKubernetes() ? serviceHost(name, id, this.env) : addressOf(docker.subnet, kind, index);
  }

  /** Where a node listens and how others reach it. */
  #address(kind: "redis" | "sentinel", id: string, index: number, node: NodeSettings) {
    const key = `${kind}.nodes.${id}`;
    const portKey = `${kind}.port`;
    const firstPort = (kind === "redis" ? this.#redis : this.#sentinel).port;
    const counted = this.#onKubernetes() ? firstPort : firstPort + index;
    const bind = this.#bind(key, node.bind);
    const announce = node.announce ?? this.#settings.announce;
    const bridged = this.#settings.runtime === "docker" && this.#settings.docker.network === "bridge";
    const announced =
      announce === null
        ? null
        : this.#values.fileOrigin(node.announce === undefined ? "announce" : `${key}.announce`);
    if (announced !== null) this.#values.origins.set(`${key}.announce`, announced);
    if (node.port === undefined) {
      this.#values.origins.set(`${key}.port`, this.#values.inherited(portKey, `counted from ${portKey}`));
    }
    const port = node.port === undefined ? counted : this.#values.pick(`${key}.port`, node.port, counted);
    const first = bindAddress(bind[0] ?? "");
    const inside = this.#inside(id, kind, index);
    const host = canonicalHost(announce ?? (bridged || this.#onKubernetes() ? inside : first));
    return {
      bind,
      host,
      port,
      reach: { host: bridged ? (isWildcard(first) ? "127.0.0.1" : first) : host, port },
      announced,
    };
  }

  #bind(key: string, own: string | string[] | undefined): string[] {
    if (own !== undefined) return [this.#values.pick(`${key}.bind`, own, "")].flat().flatMap(bindAddresses);
    this.#values.origins.set(`${key}.bind`, this.#values.inherited("bind", "the same for all nodes"));
    return this.#settings.bind;
  }

  #dataDir(key: string, id: string, own: string | undefined): string {
    if (own !== undefined) return this.#values.path(`${key}.dataDir`, own, "");
    const common = this.#redis.dataDir;
    const why = common === null ? "within stateDir" : "redis.dataDir and the node's name";
    this.#values.origins.set(`${key}.dataDir`, { from: "derived", why });
    return common === null ? path.join(this.#stateDir, "redis", id, "data") : path.join(common, id);
  }
}

function numberIn(layer: Layer, name: string): number {
  return Number(layer.get(name)?.lines[0]?.[0] ?? 0);
}

function nonEmpty<T>(items: T[]): [T, ...T[]] {
  const [first, ...rest] = items;
  if (first === undefined) throw new Error("a cluster has at least one node of each kind");
  return [first, ...rest];
}
