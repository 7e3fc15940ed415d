import { UsageError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { START_PROCESSES, vedette } from "../../base/remedy.ts";
import { formatHostPort } from "../../config/names-and-addresses.ts";
import { STANDBY_RECORD } from "../../state/standby-records.ts";
import type { Colors } from "../../terminal/colors.ts";
import type { Invocation } from "../../terminal/command.ts";
import { printJson } from "../../terminal/io.ts";
import { openPasswordOptionalContext } from "../../terminal/open-context.ts";
import { renderTable } from "../../terminal/table.ts";
import { APPLY_BY_RESTART_ADVICE } from "../../config/drift-advice.ts";
import { toConnectInfoJson, fetchConnectInfo, type ConnectInfo } from "./connect-info.ts";
import { getUserCredentials } from "./snippets/client-config.ts";
import { CLIENT_SNIPPETS } from "./snippets/client-snippets.ts";
import { formatCaFetchCommand, formatPasswordExport } from "./snippets/snippet-helpers.ts";

/** Implements `vedette connect-info`: prints client connection settings, or example code with `--client`. */
export async function runConnectInfoCommand({ io, options }: Invocation): Promise<number> {
  const client = options.client === undefined ? null : requireClientGuide(options.client);
  const ctx = openPasswordOptionalContext(io, options);
  // The hosts' copy of vedette.yaml has no `sshConfig`, so the workstation passes it for the download commands.
  const sshConfig = process.env["VEDETTE_SSH_CONFIG"] ?? ctx.topology.sshConfig;
  const topology = { ...ctx.topology, sshConfig };
  const auth = options.user === undefined ? null : getUserCredentials(topology, options.user);
  const info = await fetchConnectInfo({ ...ctx, topology });
  if (auth !== null) info.cluster.auth = auth;
  if (options.json) {
    printJson(io, toConnectInfoJson(info, client));
    return 0;
  }
  const drift = await ctx.runtime.stateDirectory.describeAddressDrift();
  const advice = ctx.runtime.stateDirectory.adviseOnChangedDefaults() ?? APPLY_BY_RESTART_ADVICE;
  const standby = await ctx.runtime.store.read(STANDBY_RECORD).catch(() => null);
  const isStandby = standby !== null && standby.phase !== "promoted";
  const notes =
    drift === null
      ? getConnectInfoWarnings(info, ctx.topology.localHost, isStandby)
      : [`these settings are not in effect yet: ${drift}; ${formatAdvice(advice)}`];
  // Notes go to stderr, because the code on stdout may be redirected to a file.
  for (const note of notes) io.log(note);
  io.out(client === null ? renderConnectInfo(info, io.colors) : client.render(info.cluster));
  return 0;
}

function requireClientGuide(name: string) {
  const client = CLIENT_SNIPPETS.find((each) => each.name === name);
  if (client !== undefined) return client;
  throw new UsageError(`reading --client ${name}: unknown client or framework`, {
    next: `use one of: ${CLIENT_SNIPPETS.map((each) => each.name).join(", ")}`,
  });
}

/**
 * Renders `vedette connect-info` without `--client`: the settings that every client needs, and the libraries
 * for which example code is available.
 */
export function renderConnectInfo({ cluster, proxy }: ConnectInfo, colors: Colors): string {
  const { name, sentinels, master, nat, auth, tls } = cluster;
  const exportCommand = formatPasswordExport(auth);
  const caCommand = formatCaFetchCommand(tls);
  const rows = [
    ["sentinels", sentinels.map(formatHostPort).join(", ")],
    ["master name", name],
    [
      "current master",
      master === null ? "unknown" : `${formatHostPort(master)} (changes on failover; query a Sentinel)`,
    ],
    ...nat.map(({ advertised: announced, reachable }) => [
      "announced address",
      `${formatHostPort(announced)} is reachable from this host at ${formatHostPort(reachable)}`,
    ]),
    ...(auth === null
      ? [["authentication", "off"]]
      : [
          ["user", auth.username ?? "none (password only)"],
          ["password", `$${auth.variable}, from ${auth.source}`],
        ]),
    ["TLS", tls === null ? "off" : `on, CA certificate: ${tls.ca}`],
    ...(caCommand === null ? [] : [["", caCommand]]),
    ...(tls?.serverName === undefined
      ? []
      : [["TLS server name", `${tls.serverName} (verify it instead of the addresses)`]]),
    ...(tls?.client == null ? [] : [["certificate", `${tls.client.cert}, ${tls.client.key}`]]),
    ...(proxy === null ? [] : listProxyRows(proxy)),
  ];
  return [
    ...rows.map(([label = "", value = ""]) => `${label.padEnd(20)}${value}`),
    "",
    ...renderTable(
      ["CLIENT", "DESCRIPTION"],
      CLIENT_SNIPPETS.map((client) => [colors.cyan(client.name), client.description]),
    ),
    "",
    `Run ${formatAdvice(vedette`connect-info --client ioredis`)} for example code; see docs/guides/clients.md for each client's behavior`,
    ...(exportCommand === null
      ? []
      : [
          "",
          "The example code reads the password from the environment. Run this first:",
          `  ${exportCommand}`,
        ]),
  ].join("\n");
}

function listProxyRows({ write, read, virtualIp, hosts }: NonNullable<ConnectInfo["proxy"]>): string[][] {
  const routes = `${formatHostPort(write)} always routes to the master${read === null ? "" : `, ${formatHostPort(read)} to a replica`} (for clients without Sentinel support)`;
  if (hosts === undefined) return [["proxy", routes]];
  const addresses = hosts.map((host) => formatHostPort(host.write)).join(", ");
  if (virtualIp != null)
    return [
      ["virtual IP", routes],
      ["proxies", addresses],
    ];
  return [
    [
      "proxies",
      `${addresses} route to the master${read === null ? "" : `, and port ${read.port} to a replica`}`,
    ],
    ["", "each address fails with its host; set proxy.virtualIp for one address that does not"],
  ];
}

/**
 * Returns warnings that the connection settings may be incomplete, because Sentinels or addresses are
 * unreachable.
 */
export function getConnectInfoWarnings(
  { reachableSentinels, unreachable, cluster }: ConnectInfo,
  localHost: string | null = null,
  isStandby = false,
): string[] {
  if (isStandby)
    return [
      `${cluster.name} is a standby, so its Sentinels start only with ${formatAdvice(vedette`promote`)}`,
    ];
  const total = cluster.sentinels.length;
  if (reachableSentinels === 0)
    return [
      `no Sentinel of ${cluster.name} is responding, so these addresses come from vedette.yaml; run ${formatAdvice(START_PROCESSES)}`,
    ];
  return [
    ...(reachableSentinels < total ? [`${reachableSentinels} of ${total} Sentinels are responding`] : []),
    ...(unreachable.length === 0
      ? []
      : [
          `unreachable from ${localHost ?? "this host"}: ${unreachable.join(", ")}; run ${formatAdvice(vedette`doctor`)} for details`,
        ]),
  ];
}
