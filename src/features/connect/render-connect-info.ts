import type { ConnectInfo } from "./connect-info.ts";
import { CLIENT_SNIPPETS } from "./snippets/client-snippets.ts";
import { formatHostPort } from "../../config/names-and-addresses.ts";
import { formatCaFetchCommand, formatPasswordExport } from "./snippets/snippet-helpers.ts";
import { renderTable } from "../../terminal/table.ts";
import type { Colors } from "../../terminal/colors.ts";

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
    ["name of the master", name],
    ["master now", master === null ? "not known" : `${formatHostPort(master)} (it moves: ask a Sentinel)`],
    ...nat.map(({ advertised: announced, reachable }) => [
      "told address",
      `${formatHostPort(announced)} is ${formatHostPort(reachable)} from here`,
    ]),
    ...(auth === null
      ? [["authentication", "off"]]
      : [
          ["user", auth.username ?? "none: a password alone"],
          ["password", `$${auth.variable}, from ${auth.source}`],
        ]),
    ["TLS", tls === null ? "off" : `on, the authority is ${tls.ca}`],
    ...(caCommand === null ? [] : [["", caCommand]]),
    ...(tls?.client == null ? [] : [["certificate", `${tls.client.cert}, ${tls.client.key}`]]),
    ...(proxy === null
      ? []
      : [
          [
            "without Sentinels",
            `${formatHostPort(proxy.write)} is always the master${proxy.read === null ? "" : `, ${formatHostPort(proxy.read)} a replica`}`,
          ],
        ]),
  ];
  return [
    ...rows.map(([label = "", value = ""]) => `${label.padEnd(20)}${value}`),
    "",
    ...renderTable(
      ["CLIENT", "FOR"],
      CLIENT_SNIPPETS.map((client) => [colors.cyan(client.name), client.description]),
    ),
    "",
    "vedette connect-info --client ioredis    code to paste; docs/clients.md tells how each behaves",
    ...(exportCommand === null
      ? []
      : ["", "The code reads the password where you type this before it:", `  ${exportCommand}`]),
  ].join("\n");
}

/**
 * Returns warnings that the connection settings may be incomplete, because Sentinels or addresses are
 * unreachable.
 */
export function getConnectInfoWarnings({ reachableSentinels, unreachable, cluster }: ConnectInfo): string[] {
  const total = cluster.sentinels.length;
  if (reachableSentinels === 0)
    return [
      `no Sentinel of ${cluster.name} answers: addresses are as vedette.yaml has them; \`vedette up\` starts it`,
    ];
  return [
    ...(reachableSentinels < total ? [`${reachableSentinels} of ${total} Sentinels answer`] : []),
    ...(unreachable.length === 0
      ? []
      : [`not reached from here: ${unreachable.join(", ")}; \`vedette addresses\` tells more`]),
  ];
}
