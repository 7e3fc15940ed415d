import { isDeepStrictEqual } from "node:util";
import { createServer, type Server } from "node:http";
import { createServer as createTlsServer, Server as TlsServer } from "node:https";
import { isIPv4, type AddressInfo, type Socket } from "node:net";
import { freemem, totalmem } from "node:os";
import * as z from "zod";
import { getErrorCode, describeError } from "../../base/errors.ts";
import { VERSION } from "../../base/version.ts";
import { evaluateFindings } from "../../cluster/evaluate-findings.ts";
import { isLeadSupervisor } from "../../cluster/status/lead-supervisor.ts";
import { listMetricsBindAddresses, MONITORING_HOST } from "../../config/aux-services.ts";
import { isInSubnet } from "../../config/docker-subnet.ts";
import { isLoopback, isWildcardAddress } from "../../config/names-and-addresses.ts";
import { usesBridgeNetwork, type Topology } from "../../config/topology.ts";
import { captureCliOutput } from "../../engine/cli-subprocess.ts";
import { HTTP_SERVER_OPTIONS, serveWithLimits, type HttpHandler } from "../../engine/http-limits.ts";
import type { SupervisorTask } from "../../engine/supervisor-task.ts";
import { findHostAddressInSubnet, listHostAddresses } from "../../runtimes/shared/os/host-addresses.ts";
import {
  ensureMetricsToken,
  getMetricsTokenFile,
} from "../../runtimes/control-plane/secrets/aux-service-secrets.ts";
import { describePortHolder } from "../../runtimes/control-plane/processes/port-probes.ts";
import type { ClusterStore } from "../../state/cluster-store.ts";
import { getExpectations } from "../../cluster/expectations.ts";
import { getBackupOrigin } from "../../state/state-marker.ts";
import { getStatePaths } from "../../state/state-paths.ts";
import { IMPORTED_BACKUP_ORIGINS_RECORD, TEST_ALERT_RECORD } from "../../state/state-records.ts";
import { findNewestLocalBackup, type NewestBackup } from "../../data/catalog/backup-coverage.ts";
import { isFutureTimestamp } from "../../base/future-timestamp.ts";
import { getLongestScheduleInterval } from "../../data/catalog/scheduled-backup.ts";
import {
  hasMetricsToken,
  readMetricsKeyPair,
  METRICS_CONTENT_TYPE,
  getRemoteScrapeOptions,
  relayExporterMetrics,
  type RemoteScrapeOptions,
} from "./remote-scrape.ts";
import { findLastMasterChange, SupervisorMetrics } from "./supervisor-metrics.ts";
import type { Reporter } from "../../base/reporter.ts";
import type { MetricsListenError } from "../../runtimes/control-plane/supervisor/supervisor-records.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";
import { hasElapsed } from "../../base/time-window.ts";

/**
 * The interval between checks for a new backup in a directory, in ms. Backups are infrequent, so this is
 * often enough.
 */
const BACKUP_CHECK_INTERVAL_MS = 30_000;

/**
 * The interval between checks for a new backup in S3 or on plain hosts, in ms. Each check starts a process and sends several
 * requests.
 */
const REMOTE_CHECK_INTERVAL_MS = 600_000;

/** How many recent history entries are searched for the last master change. */
const HISTORY_TAIL_LENGTH = 500;

/** The supervisor's Prometheus metrics, and the tasks that update them and serve them over HTTP. */
export interface PrometheusMetricsPublisher {
  metrics: SupervisorMetrics;
  tasks: SupervisorTask[];
}

/**
 * Starts serving the supervisor's Prometheus metrics. Returns null if monitoring is off.
 *
 * @param listenOnAllInterfaces listen on all interfaces; used when the supervisor runs in its own container,
 *   which only the cluster's network can reach
 * @param onServerErrorChange called when the reason that the metrics cannot be served changes; null means
 *   that they are served
 */
export async function startPrometheusMetricsPublisher(
  topology: Topology,
  store: ClusterStore,
  listenOnAllInterfaces: boolean,
  report: Reporter,
  onServerErrorChange: (error: MetricsListenError | null) => void = () => {},
): Promise<PrometheusMetricsPublisher | null> {
  const { monitoring } = topology;
  if (monitoring === null) return null;
  const metrics = new SupervisorMetrics(VERSION, topology.runtime);
  metrics.recordLead(!RUNTIME_TRAITS[topology.runtime].hasServicesPerHost);
  const history = store.followHistory();
  metrics.initLastMasterChange(findLastMasterChange(await history.tail(HISTORY_TAIL_LENGTH)));
  const listenOptions = getListenOptions(topology, monitoring.supervisorPort, listenOnAllInterfaces);
  const server = new MetricsServer(
    // A supervisor in its own container has neither the token nor access to the host's loopback ports.
    listenOnAllInterfaces ? listenOptions : withRemoteScrapes(listenOptions, topology, report),
    () => metrics.render(),
    report,
    describePortHolder,
  );
  server.ensureListening();
  let serverError: MetricsListenError | null | undefined;
  let isClosed = false;
  const task: SupervisorTask = {
    name: "metrics",
    timeoutMs: 30_000,
    observe(snapshot) {
      metrics.recordLead(isLeadSupervisor(topology, snapshot));
      metrics.recordSnapshot(snapshot, evaluateFindings(topology, snapshot));
      metrics.recordNotices(topology, snapshot);
    },
    async run({ observedAt }) {
      metrics.recordEvents(await history.readNew());
      metrics.recordHostMemory(freemem(), totalmem());
      const test = await store.read(TEST_ALERT_RECORD);
      metrics.recordTestAlert(test !== null && test.until > observedAt ? test.id : null);
      if (isClosed) return;
      server.ensureListening();
      if (!isDeepStrictEqual(server.getListenError(), serverError))
        onServerErrorChange((serverError = server.getListenError()));
    },
    close() {
      isClosed = true;
      server.close();
    },
  };
  return { metrics, tasks: [task, createBackupMetricsTask(topology, store, metrics)] };
}

/** Creates the task that updates the backup metrics. It is separate because listing a bucket can be slow. */
function createBackupMetricsTask(
  topology: Topology,
  store: ClusterStore,
  metrics: SupervisorMetrics,
): SupervisorTask {
  const { schedule, timeZone, s3 } = topology.backup;
  const isLocalDir = s3 === null && !RUNTIME_TRAITS[topology.runtime].replicatesState;
  const intervalMs = isLocalDir ? BACKUP_CHECK_INTERVAL_MS : REMOTE_CHECK_INTERVAL_MS;
  let checkedAt = -Infinity;
  return {
    name: "backup-metrics",
    timeoutMs: REMOTE_CHECK_INTERVAL_MS,
    async run(snapshot, signal) {
      const { observedAt } = snapshot;
      if (!getExpectations(snapshot).backups || !hasElapsed(checkedAt, intervalMs, observedAt)) return;
      checkedAt = observedAt;
      metrics.recordBackupPeriod(getLongestScheduleInterval(schedule, timeZone, observedAt));
      metrics.recordBackup(
        isLocalDir
          ? await findNewestLocalBackup(topology, await readBackupOrigins(topology, store), observedAt)
          : await findNewestRemoteBackup(topology, signal),
      );
    },
  };
}

async function readBackupOrigins(
  topology: Topology,
  store: ClusterStore,
): Promise<Parameters<typeof findNewestLocalBackup>[1]> {
  const imported = (await store.read(IMPORTED_BACKUP_ORIGINS_RECORD)) ?? [];
  return { originId: getBackupOrigin(topology, getStatePaths(topology))?.id ?? null, imported };
}

const ALL_INTERFACES = "0.0.0.0";

/**
 * Returns the addresses on which to serve metrics, and the subnet allowed to scrape them. Prometheus in a
 * container reaches the host through its address in the nodes' network.
 */
function getListenOptions(
  topology: Topology,
  port: number,
  listenOnAllInterfaces: boolean,
): MetricsServerOptions {
  switch (topology.runtime) {
    case "kubernetes":
      return { hosts: () => [ALL_INTERFACES], port, subnet: `${ALL_INTERFACES}/0` };
    case "local":
    case "hosts":
    case "docker": {
      if (!usesBridgeNetwork(topology)) return { hosts: () => [MONITORING_HOST], port, subnet: null };
      const { subnet } = topology.docker;
      const hosts = () =>
        listenOnAllInterfaces
          ? [ALL_INTERFACES]
          : [MONITORING_HOST, findHostAddressInSubnet(subnet) ?? MONITORING_HOST];
      return { hosts, port, subnet };
    }
  }
}

/** Adds the addresses at which other hosts scrape metrics, if there are any. */
function withRemoteScrapes(
  options: MetricsServerOptions,
  topology: Topology,
  report: Reporter,
): MetricsServerOptions {
  const bind = listMetricsBindAddresses(topology);
  if (bind.length === 0) return options;
  try {
    // On plain hosts, `vedette up` generates one token for all hosts.
    if (!RUNTIME_TRAITS[topology.runtime].replicatesState) ensureMetricsToken(topology);
  } catch (error) {
    // The cluster needs its supervisor even if the disk is full or the file is unreadable.
    report(`other hosts cannot scrape metrics, because the token is unavailable: ${describeError(error)}`, {
      level: "error",
      err: error,
    });
  }
  const remote = getRemoteScrapeOptions(topology, getMetricsTokenFile(topology));
  const { tls } = topology.security;
  const wildcard = bind.find(isWildcardAddress);
  // A wildcard covers the other addresses, and cannot share its port with them.
  if (tls === null)
    return {
      ...options,
      remote,
      hosts: () => (wildcard === undefined ? [...options.hosts(), ...bind] : [wildcard]),
    };
  // Vedette's own Prometheus uses plain HTTP on this host, so a wildcard becomes one HTTPS server for each address.
  const listRemoteHosts = () =>
    wildcard === undefined
      ? bind
      : listHostAddresses().filter((host) => wildcard.includes(":") || isIPv4(host));
  return {
    ...options,
    hosts: () => [...options.hosts(), ...listRemoteHosts()],
    remote: {
      ...remote,
      tls: {
        isServedOn: (host) => !options.hosts().includes(host),
        readKeyPair: () => readMetricsKeyPair(topology, tls),
      },
    },
  };
}

const backupListSchema = z.object({
  backups: z.array(z.object({ time: z.string(), bytes: z.number(), verified: z.boolean().nullable() })),
});

/**
 * Returns the newest usable backup in S3 or on plain hosts, like `findNewestLocalBackup` for a directory. Uses a
 * child process, because the S3 client is larger than the entire supervisor. Throws if the store cannot be listed.
 */
async function findNewestRemoteBackup(topology: Topology, signal: AbortSignal): Promise<NewestBackup | null> {
  const { backups } = backupListSchema.parse(
    JSON.parse(await captureCliOutput(topology, ["backup", "list", "--skip-hidden", "--json"], signal)),
  );
  const newest = backups.find(
    ({ time, verified }) => verified !== false && !isFutureTimestamp(Date.parse(time), Date.now()),
  );
  return newest === undefined ? null : { time: Date.parse(newest.time), bytes: newest.bytes };
}

/** Connection limit per listen address. A Prometheus server needs one connection. */
const MAX_CONNECTIONS = 32;
/**
 * How long the description of the port's owner is reused, in ms. The lookup blocks the event loop while it scans
 * all processes, and the supervisor tries to listen again after every observation.
 */
const PORT_OWNER_TTL_MS = 60_000;

/**
 * Where the metrics server listens and which clients it accepts: this host and the containers in the nodes'
 * network.
 */
interface MetricsServerOptions {
  /** Returns the current addresses to listen on. A Docker network may be created later. */
  hosts: () => readonly string[];
  port: number;
  /** The subnet that is accepted in addition to loopback, such as `172.28.0.0/24`; null for loopback only. */
  subnet: string | null;
  /** If set, all other clients are accepted too, but must present the token. */
  remote?: RemoteScrapeOptions;
}

/**
 * Serves `/metrics` over HTTP or HTTPS. An unavailable address, such as that of a network that does not exist yet, is
 * retried by `MetricsServer.ensureListening`.
 */
export class MetricsServer {
  private readonly servers = new Map<string, Server>();
  private readonly certificates = new WeakMap<Server, string | undefined>();
  private readonly reported = new Set<string>();
  /** The listen error for each unavailable address. */
  private readonly listenErrors = new Map<string, MetricsListenError>();
  private portOwner: { description: string | null; foundAt: number } | null = null;

  constructor(
    private readonly options: MetricsServerOptions,
    private readonly render: () => Promise<string>,
    private readonly report: Reporter,
    /** Describes the process that holds a local port, or returns null. */
    private readonly describePortOwner: (port: number) => string | null = () => null,
  ) {}

  /** Starts listening on every address that is not served yet, and loads a renewed certificate. */
  ensureListening(): void {
    for (const host of this.options.hosts()) {
      try {
        if (!this.servers.has(host)) this.listen(host);
        this.loadCertificate(host);
      } catch (error) {
        this.recordListenError(host, describeError(error), null);
      }
    }
  }

  private loadCertificate(host: string): void {
    const server = this.servers.get(host);
    if (!(server instanceof TlsServer)) return;
    const pair = this.options.remote?.tls?.readKeyPair();
    if (pair !== undefined && pair.cert !== this.certificates.get(server)) server.setSecureContext(pair);
    this.certificates.set(server, pair?.cert);
    if (server.listening) this.listenErrors.delete(host);
  }

  /** Returns the error for the first address that is not served, or null if all are. */
  getListenError(): MetricsListenError | null {
    return [...this.listenErrors.values()][0] ?? null;
  }

  close(): void {
    for (const server of this.servers.values()) {
      server.close();
      server.closeAllConnections();
    }
    this.servers.clear();
  }

  /** Returns the port in use on an address, which is needed when the server was configured with port 0. */
  getPort(host: string): number | null {
    const address = this.servers.get(host)?.address() as AddressInfo | null | undefined;
    return address?.port ?? null;
  }

  private listen(host: string): void {
    const handleRequest: HttpHandler = async (request, response) => {
      const { remote } = this.options;
      const isLocalClient = this.isLocalClient(request.socket.remoteAddress ?? "");
      if (!isLocalClient && (remote === undefined || !hasMetricsToken(request, remote))) {
        response.writeHead(401, { "www-authenticate": "Bearer" }).end("a valid bearer token is required\n");
        return;
      }
      const exporterPort =
        request.method === "GET" ? remote?.exporterPorts.get(request.url ?? "") : undefined;
      if (exporterPort !== undefined) return relayExporterMetrics(exporterPort, response);
      if (request.method !== "GET" || request.url !== "/metrics") {
        const paths = ["/metrics", ...(remote?.exporterPorts.keys() ?? [])].join(", ");
        response.writeHead(404, { "content-type": "text/plain" }).end(`only GET ${paths} is supported\n`);
        return;
      }
      await this.render().then(
        (text) => response.writeHead(200, { "content-type": METRICS_CONTENT_TYPE }).end(text),
        (error: unknown) => response.writeHead(500).end(`${describeError(error)}\n`),
      );
    };
    const tls = this.options.remote?.tls;
    const isSecure = tls?.isServedOn(host) === true;
    const server = isSecure ? createTlsServer(HTTP_SERVER_OPTIONS) : createServer(HTTP_SERVER_OPTIONS);
    const acceptsRemoteClients = this.options.remote !== undefined && (tls === undefined || isSecure);
    // A bridge address belongs to this host, so other hosts on the network could send packets to it.
    server.on("connection", (socket: Socket) => {
      if (!acceptsRemoteClients && !this.isLocalClient(socket.remoteAddress ?? "")) socket.destroy();
    });
    serveWithLimits(server, MAX_CONNECTIONS, handleRequest);
    server.once("error", (error) => {
      this.servers.delete(host);
      const code = getErrorCode(error);
      const owner = code === "EADDRINUSE" ? this.getPortOwner() : null;
      this.recordListenError(
        host,
        owner === null ? describeError(error) : `the port is in use by ${owner}`,
        code,
      );
    });
    server.once("listening", () => this.listenErrors.delete(host));
    this.servers.set(host, server);
    server.listen({ host, port: this.options.port });
    server.unref();
  }

  private getPortOwner(): string | null {
    const now = performance.now();
    if (this.portOwner === null || now - this.portOwner.foundAt > PORT_OWNER_TTL_MS)
      this.portOwner = { description: this.describePortOwner(this.options.port), foundAt: now };
    return this.portOwner.description;
  }

  /** Records a listen error and reports it only once across retries. */
  private recordListenError(host: string, reason: string, code: string | null): void {
    const message = `cannot serve metrics on ${host}:${this.options.port}: ${reason}`;
    const isBindMissing = code === "EADDRNOTAVAIL" && !isLoopback(host);
    this.listenErrors.set(host, { message, isBindMissing });
    if (!this.reported.has(message)) this.report(message, { level: "error" });
    this.reported.add(message);
  }

  private isLocalClient(address: string): boolean {
    const { subnet } = this.options;
    const bare = address.replace(/^::ffff:/, "");
    return isLoopback(bare) || (subnet !== null && isInSubnet(subnet, bare));
  }
}
