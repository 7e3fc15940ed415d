import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { TLS_AUTH_CLIENTS_VALUES } from "../../render/conf-file.ts";
import { parseRedisConf } from "../../topology/conf-lines.ts";
import type { Topology } from "../../topology/model.ts";
import { CLIENT_CERT_MODES, getTlsFiles, type TlsFiles, type TlsSettings } from "../../topology/security.ts";
import { findOperatorLogin, type EffectiveAccess } from "../way-in.ts";
import { readText } from "./files.ts";
import type { StatePaths } from "./paths.ts";
import { getManagedPasswordFile } from "./rotation-files.ts";
import { loadClientTls, getTrustedServerUids } from "./secrets.ts";
import type { StateMarker } from "./state-dir.ts";

/** @param conf what a running node has rewritten its configuration to */
export function readEffectiveAccessSettings(
  topology: Topology,
  paths: StatePaths,
  marker: StateMarker,
  conf: string,
): EffectiveAccess {
  const files = resolveTlsFiles(topology, marker);
  const nodes = marker.nodes.map(({ id, host, port, reach = { host, port } }) => {
    return [id, { host, port, reach }] as const;
  });
  const login = findOperatorLogin(conf, listKnownPasswords(topology, paths));
  const tls = files && loadClientTls(files).options;
  const access = { ...login, tls, owners: getTrustedServerUids(topology) };
  return { nodes: new Map(nodes), access, tls: files && inferTlsSettings(topology, files, conf) };
}

/** The TLS settings that the topology file had, by the files with which Vedette comes in. */
function inferTlsSettings({ stateDir }: Topology, files: TlsFiles, conf: string): TlsSettings {
  const authClients = parseRedisConf(conf).find(({ name }) => name === "tls-auth-clients")?.args[0];
  const clients =
    CLIENT_CERT_MODES.find((each) => TLS_AUTH_CLIENTS_VALUES[each] === authClients) ?? "required";
  return {
    clients,
    own: files.cert === join(stateDir, "tls", "client.crt") ? null : files,
    dir: dirname(files.cert),
  };
}

/** As noted; where the topology has them when none were noted, or when they were moved together with the state directory. */
function resolveTlsFiles({ security: { tls } }: Topology, { tls: recorded }: StateMarker): TlsFiles | null {
  if (recorded === null || (recorded !== undefined && existsSync(recorded.ca))) return recorded;
  return tls && getTlsFiles(tls, "client");
}

/** Also those that nodes and containers were started with: the operator's own file may have been made anew since. */
function listKnownPasswords(topology: Topology, paths: StatePaths): string[] {
  const operatorFile = getManagedPasswordFile(topology, "operator");
  const nodeSecretFiles = topology.redis.nodes.map(({ id }) => join(paths.redis(id), "secret"));
  const files = [
    operatorFile,
    `${operatorFile}.previous`,
    `${operatorFile}.next`,
    ...nodeSecretFiles,
    join(paths.root, "docker", "secret"),
  ];
  return files.flatMap((file) => readText(file)?.trim() ?? []);
}
