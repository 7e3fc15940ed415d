import type { ConnectInfo } from "../../operations/inspect/connect-info.ts";
import { CLIENTS } from "../../render/clients/catalog.ts";
import { authority } from "../../topology/names.ts";
import { authorityLine, exportLine } from "../../render/clients/code.ts";
import { table } from "./table.ts";
import type { Colours } from "./colours.ts";

/** `vedette connect-info` without a client: what any client needs, and for whom there is code. */
export function printConnectInfo({ cluster, proxy }: ConnectInfo, colours: Colours): string {
  const { name, sentinels, master, nat, auth, tls } = cluster;
  const toType = exportLine(auth);
  const fetched = authorityLine(tls);
  const facts = [
    ["sentinels", sentinels.map(authority).join(", ")],
    ["name of the master", name],
    ["master now", master === null ? "not known" : `${authority(master)} (it moves: ask a Sentinel)`],
    ...nat.map(({ told, use }) => ["told address", `${authority(told)} is ${authority(use)} from here`]),
    ...(auth === null
      ? [["authentication", "off"]]
      : [
          ["user", auth.username ?? "none: a password alone"],
          ["password", `$${auth.variable}, from ${auth.from}`],
        ]),
    ["TLS", tls === null ? "off" : `on, the authority is ${tls.ca}`],
    ...(fetched === null ? [] : [["", fetched]]),
    ...(tls?.client == null ? [] : [["certificate", `${tls.client.cert}, ${tls.client.key}`]]),
    ...(proxy === null
      ? []
      : [
          [
            "without Sentinels",
            `${authority(proxy.write)} is always the master${proxy.read === null ? "" : `, ${authority(proxy.read)} a replica`}`,
          ],
        ]),
  ];
  return [
    ...facts.map(([what = "", value = ""]) => `${what.padEnd(20)}${value}`),
    "",
    ...table(
      ["CLIENT", "FOR"],
      CLIENTS.map((each) => [colours.cyan(each.name), each.what]),
    ),
    "",
    "vedette connect-info --client ioredis    code to paste; docs/clients.md tells how each behaves",
    ...(toType === null
      ? []
      : ["", "The code reads the password where you type this before it:", `  ${toType}`]),
  ].join("\n");
}

/** Notes on the limits of the answer. */
export function clientNotes({ answering, unreached, cluster }: ConnectInfo): string[] {
  const total = cluster.sentinels.length;
  if (answering === 0)
    return [
      `no Sentinel of ${cluster.name} answers: addresses are as vedette.yaml has them; \`vedette up\` starts it`,
    ];
  return [
    ...(answering < total ? [`${answering} of ${total} Sentinels answer`] : []),
    ...(unreached.length === 0
      ? []
      : [`not reached from here: ${unreached.join(", ")}; \`vedette addresses\` tells more`]),
  ];
}
