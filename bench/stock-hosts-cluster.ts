import { shellQuote } from "../src/base/shell-quote.ts";
import { getHostNodeId } from "../src/config/settings/host-settings.ts";
import type { WriterTarget } from "../test/support/hosts/host-writers.ts";
import { HOST_NAMES, runOnHost, runScriptOnHost } from "../test/support/hosts/test-hosts.ts";
import { waitFor } from "../test/support/wait-timeout.ts";

const DIR = "/var/lib/stock-redis";
const MASTER_NAME = "stock";
const [REDIS_PORT, SENTINEL_PORT] = [7379, 27379];
const UNITS = "stock-redis.service stock-sentinel.service";
const TLS_LINES = [
  "tls-replication yes",
  "tls-auth-clients no",
  `tls-cert-file ${DIR}/tls/server.crt`,
  `tls-key-file ${DIR}/tls/server.key`,
  `tls-ca-cert-file ${DIR}/tls/ca.crt`,
];

interface StockSettings {
  /** Enables TLS, with the certificates of a Vedette cluster that are in this directory on each host. */
  tlsDir?: string;
  /** Additional lines of redis.conf. */
  redisLines?: readonly string[];
}

/**
 * The distribution's Redis and Sentinel on the test hosts, as a baseline. The units restart a process that exits, like
 * Debian's own. It has no authentication, and requires the `redis-server` package.
 */
export class StockHostsCluster {
  readonly writerTarget: WriterTarget = {
    masterName: MASTER_NAME,
    sentinels: HOST_NAMES.map((host) => `${host}:${SENTINEL_PORT}`),
    replicas: 1,
    stateDir: DIR,
  };

  private cli = "redis-cli";

  /** Configures and starts the servers, with the master on the first host. */
  async create(
    downAfterMs: number,
    failoverTimeoutMs: number,
    { tlsDir, redisLines = [] }: StockSettings = {},
  ): Promise<void> {
    this.cli = tlsDir === undefined ? "redis-cli" : `redis-cli --tls --cacert ${DIR}/tls/ca.crt`;
    const listen = (port: number) =>
      tlsDir === undefined ? [`port ${port}`] : ["port 0", `tls-port ${port}`, ...TLS_LINES];
    const [first = "", second = ""] = HOST_NAMES;
    const [masterIp] = (await runScriptOnHost(second, `getent ahostsv4 ${first}`)).split(" ");
    const common = ["protected-mode no", `dir ${DIR}`];
    const sentinelConf = [
      ...common,
      ...listen(SENTINEL_PORT),
      `sentinel monitor ${MASTER_NAME} ${masterIp} ${REDIS_PORT} 2`,
      `sentinel down-after-milliseconds ${MASTER_NAME} ${downAfterMs}`,
      `sentinel failover-timeout ${MASTER_NAME} ${failoverTimeoutMs}`,
    ];
    const install = (host: string) => {
      const replicaOf = host === first ? [] : [`replicaof ${masterIp} ${REDIS_PORT}`];
      const redisConf = [...common, ...listen(REDIS_PORT), "appendonly yes", ...redisLines, ...replicaOf];
      const script = [
        `mkdir -p ${DIR}/tls`,
        ...(tlsDir === undefined ? [] : [renderCopyTlsCommand(tlsDir, host)]),
        renderWriteCommand(`${DIR}/redis.conf`, redisConf),
        renderWriteCommand(`${DIR}/sentinel.conf`, sentinelConf),
        renderUnitCommand("redis", ""),
        renderUnitCommand("sentinel", "--sentinel"),
        `chown -R redis: ${DIR}`,
        `systemctl enable --now ${UNITS}`,
        `sync --file-system ${DIR} /etc`,
      ];
      return runScriptOnHost(host, script.join("\n"));
    };
    await Promise.all(HOST_NAMES.map(install));
  }

  async destroy(): Promise<void> {
    const script = `systemctl disable --now ${UNITS}; cd /etc/systemd/system && rm -rf ${UNITS} ${DIR}`;
    await Promise.all(HOST_NAMES.map((host) => runOnHost(host, "sh", "-c", script)));
  }

  /** Returns the master's host once there is one master, and every Sentinel knows both replicas and its peers. */
  async findSettledMasterHost(): Promise<string | null> {
    const script = `${this.cli} -p ${REDIS_PORT} INFO replication; ${this.cli} -p ${SENTINEL_PORT} INFO sentinel`;
    const infos = await Promise.all(
      HOST_NAMES.map(async (host) => (await runOnHost(host, "sh", "-c", script)).out),
    );
    const masterIndex = infos.findIndex((info) => info.match(/state=online/g)?.length === 2);
    const isDiscovered = infos.every((info) => /status=ok,.*slaves=2,sentinels=3/.test(info));
    // After a partition, the old master still lists its replicas as online until the Sentinels demote it.
    const hasOneMaster = infos.filter((info) => info.includes("role:master")).length === 1;
    return isDiscovered && hasOneMaster ? (HOST_NAMES[masterIndex] ?? null) : null;
  }

  /** Runs `redis-cli` against the data node of a host, and returns its output. */
  queryRedis(host: string, ...args: string[]): Promise<string> {
    return runScriptOnHost(host, `${this.cli} -p ${REDIS_PORT} ${args.map(shellQuote).join(" ")}`);
  }

  /** Sends `SENTINEL FAILOVER`, which pauses no writes and loses those that the old master still accepts. */
  async forceFailover(host: string): Promise<void> {
    const command = `${this.cli} -p ${SENTINEL_PORT} SENTINEL FAILOVER ${MASTER_NAME}`;
    await waitFor("a forced failover", async () => (await runScriptOnHost(host, command)) === "OK", {
      timeoutMs: 60_000,
      intervalMs: 500,
    });
  }

  async killRedis(host: string): Promise<void> {
    await runScriptOnHost(host, "systemctl kill --kill-who=main --signal=KILL stock-redis.service");
  }
}

function renderCopyTlsCommand(tlsDir: string, host: string): string {
  const server = `${tlsDir}/${getHostNodeId("redis", host)}`;
  return `cd ${DIR}/tls; cp ${tlsDir}/ca.crt .; cp ${server}.crt server.crt; cp ${server}.key server.key`;
}

function renderUnitCommand(kind: "redis" | "sentinel", options: string): string {
  return renderWriteCommand(`/etc/systemd/system/stock-${kind}.service`, [
    "[Unit]",
    "After=network.target",
    "[Service]",
    `ExecStart=/usr/bin/redis-server ${DIR}/${kind}.conf ${options}`,
    "User=redis",
    "Restart=always",
    "[Install]",
    "WantedBy=multi-user.target",
  ]);
}

function renderWriteCommand(path: string, lines: readonly string[]): string {
  return `cat >${path} <<'END'\n${lines.join("\n")}\nEND`;
}
