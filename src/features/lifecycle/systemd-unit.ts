import { UsageError } from "../../base/errors.ts";
import { isLoopback } from "../../config/names-and-addresses.ts";
import { listAllNodes, type Topology } from "../../config/topology.ts";

/** The inputs for rendering a systemd unit, in addition to the topology. All paths are absolute. */
export interface SystemdUnitOptions {
  /** The paths of the Node.js binary and of Vedette's entry script. */
  node: string;
  vedette: string;
  /**
   * The directories that contain `redis-server` and `redis-cli`, which systemd's default PATH may not
   * include.
   */
  path: readonly string[];
  /** The user who owns the cluster's state. Null for a user unit, which already runs as that user. */
  user: string | null;
}

const SYSTEM_PATH = ["/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"];

/** Returns the name of the cluster's systemd unit, such as `vedette-shop.service`. */
export function getSystemdUnitName(topology: Topology): string {
  return `vedette-${topology.name}.service`;
}

/** Returns the comment line that identifies the cluster and project to which a systemd unit belongs. */
export function formatUnitOwnerComment(topology: Topology): string {
  return `# The cluster ${topology.name} of ${topology.file ?? topology.baseDir}`;
}

/**
 * Renders a systemd unit that runs `up` at boot and `down` at shutdown. systemd does not manage the
 * processes: Vedette's supervisor does, and they outlive the supervisor, `up`, and an upgrade of either.
 */
export function renderSystemdUnit(topology: Topology, options: SystemdUnitOptions): string {
  const { file, baseDir, stateDir } = topology;
  const baseArgs = [options.vedette, ...(file === null ? [] : ["-f", file])];
  const formatVedetteCommand = (...args: string[]) => formatUnitCommand(options.node, ...baseArgs, ...args);
  const isSystemUnit = options.user !== null;
  const usesNetwork = listAllNodes(topology).some(({ host, bind }) => ![host, ...bind].every(isLoopback));
  // Network addresses must be configured before Redis can bind to them.
  const network = usesNetwork
    ? ["Wants=network-online.target", "After=network-online.target"]
    : ["After=network.target"];
  const dockerDependency =
    topology.runtime === "docker" ? ["Requires=docker.service", "After=docker.service"] : [];
  const lines = [
    formatUnitOwnerComment(topology),
    "# Written by `vedette service install`. Write it again after moving the project, Vedette or Node.js.",
    "[Unit]",
    `Description=Redis with Sentinel: cluster ${topology.name} (vedette)`,
    ...(isSystemUnit ? [...network, ...dockerDependency] : []),
    ...(isSystemUnit
      ? [`RequiresMountsFor=${[baseDir, stateDir, options.vedette].map(quoteForUnit).join(" ")}`]
      : []),
    "",
    "[Service]",
    "# `up` ends when the cluster is well; the processes it started stay.",
    "Type=oneshot",
    "RemainAfterExit=yes",
    ...(options.user === null ? [] : [`User=${options.user}`]),
    `WorkingDirectory=${escapeSpecifiers(baseDir)}`,
    `Environment=${quoteForUnit(`PATH=${[...new Set([...options.path, ...SYSTEM_PATH])].join(":")}`)}`,
    `ExecStart=${formatVedetteCommand("up")}`,
    "# One node after the other, the master last and after another one took over: clients go on.",
    `ExecReload=${formatVedetteCommand("restart", "--yes")}`,
    "# A restart does the same. A stop goes in order: Sentinels first, then the nodes, each after it has saved.",
    `ExecStop=${formatUnitCommand("/bin/sh", "-c", buildStopScript(topology, isSystemUnit), "sh", options.node, ...baseArgs)}`,
    "# systemd itself kills none of them: a node that `down` leaves running has something to save.",
    "KillMode=process",
    "# The kernel killing one node for its memory is a failover, not the end of the cluster.",
    "OOMPolicy=continue",
    "# `up` and `down` have deadlines of their own; a large data set takes minutes to load or to save.",
    "TimeoutStartSec=infinity",
    "TimeoutStopSec=20min",
    "# `up` goes on where it stopped.",
    "Restart=on-failure",
    "RestartSec=10s",
    ...(isSystemUnit ? ["LimitNOFILE=65536"] : []),
    "",
    "[Install]",
    `WantedBy=${isSystemUnit ? "multi-user.target" : "default.target"}`,
    "",
  ];
  return lines.join("\n");
}

/**
 * Returns the `ExecStop` script, which runs a rolling restart if the unit is being restarted, and otherwise
 * `down`. systemd restarts a unit by stopping and starting it, so only its job list shows that a start will
 * follow. If Docker is also restarting, the containers must stop anyway.
 */
function buildStopScript(topology: Topology, isSystemUnit: boolean): string {
  const jobs = `systemctl ${isSystemUnit ? "" : "--user "}list-jobs --no-legend --full`;
  const noDockerJobGuard = topology.runtime === "docker" ? `! ${jobs} docker.service | grep -q . && ` : "";
  return `${noDockerJobGuard}${jobs} ${getSystemdUnitName(topology)} | grep -q ' restart ' && exec "$@" restart --yes; exec "$@" down`;
}

/**
 * Formats a command line for a systemd unit. `$` is escaped only in the arguments, because systemd does not
 * expand variables in the executable's path.
 */
export function formatUnitCommand(executable: string, ...args: string[]): string {
  return [quoteForUnit(executable), ...args.map((arg) => quoteForUnit(arg).replaceAll("$", "$$$$"))].join(
    " ",
  );
}

/** Quotes a value for a unit file: escapes `\` and `"`, and doubles `%`, which starts a specifier. */
function quoteForUnit(value: string): string {
  return `"${escapeSpecifiers(value).replaceAll("\\", "\\\\").replaceAll('"', '\\"')}"`;
}

/** Returns the paths of Node.js and Vedette from the `ExecStart` line of a generated unit. */
export function parseUnitExecutables(text: string): string[] {
  const [, start = ""] = /^ExecStart=(.*)$/m.exec(text) ?? [];
  const args = [...start.matchAll(/"((?:[^"\\]|\\.)*)"/g)].map(([, arg = ""]) => arg);
  return args.slice(0, 2).map((arg, index) => {
    const plain = arg.replaceAll(/\\(.)/g, "$1").replaceAll("%%", "%");
    return index === 0 ? plain : plain.replaceAll("$$", "$");
  });
}

function escapeSpecifiers(text: string): string {
  if (/\p{Cc}/u.test(text)) {
    throw new UsageError(
      `writing the systemd unit: the path ${JSON.stringify(text)} holds a control character`,
      {
        next: "move the project to a path without one",
      },
    );
  }
  return text.replaceAll("%", "%%");
}
