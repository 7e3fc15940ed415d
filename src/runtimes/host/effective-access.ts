import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { TLS_AUTH_CLIENTS_VALUES } from "../../render/redis/conf-layout.ts";
import { parseRedisConf } from "../../config/conf-parser.ts";
import type { Topology } from "../../config/topology.ts";
import {
  CLIENT_CERT_MODES,
  getTlsFiles,
  type TlsFiles,
  type TlsSettings,
} from "../../config/settings/security-settings.ts";
import { findVedetteCredentials, type EffectiveAccess } from "../access-settings.ts";
import { readText } from "../../state/state-files.ts";
import type { StatePaths } from "../../state/state-paths.ts";
import { getManagedPasswordFile } from "./password-rotation-files.ts";
import { loadClientTls, getTrustedServerUids } from "./cluster-secrets.ts";
import type { StateDirMarker } from "../../state/state-marker.ts";

/**
 * Returns the node addresses, credentials and TLS settings that the running cluster uses, which may differ
 * from `vedette.yaml`.
 * @param conf the configuration file as a running node has rewritten it
 */
export function readEffectiveAccessSettings(
  topology: Topology,
  paths: StatePaths,
  marker: StateDirMarker,
  conf: string,
): EffectiveAccess {
  const files = resolveTlsFiles(topology, marker);
  const nodes = marker.nodes.map(({ id, host, port, connectAddress = { host, port } }) => {
    return [id, { host, port, connectAddress }] as const;
  });
  const login = findVedetteCredentials(conf, listKnownPasswords(topology, paths));
  const tls = files && loadClientTls(files).options;
  const access = { ...login, tls, trustedUids: getTrustedServerUids(topology) };
  return { nodes: new Map(nodes), access, tls: files && inferTlsSettings(topology, files, conf) };
}

/**
 * Reconstructs the TLS settings that the cluster was started with, from Vedette's client certificate files
 * and a node's configuration.
 */
function inferTlsSettings({ stateDir }: Topology, files: TlsFiles, conf: string): TlsSettings {
  const authClients = parseRedisConf(conf).find(({ name }) => name === "tls-auth-clients")?.args[0];
  const clients =
    CLIENT_CERT_MODES.find((each) => TLS_AUTH_CLIENTS_VALUES[each] === authClients) ?? "required";
  return {
    clients,
    providedFiles: files.cert === join(stateDir, "tls", "client.crt") ? null : files,
    dir: dirname(files.cert),
  };
}

/**
 * Returns the TLS files recorded in the state marker. Falls back to the configured paths if none were
 * recorded or the files moved with the state directory.
 */
function resolveTlsFiles(
  { security: { tls } }: Topology,
  { tls: recorded }: StateDirMarker,
): TlsFiles | null {
  if (recorded === null || (recorded !== undefined && existsSync(recorded.ca))) return recorded;
  return tls && getTlsFiles(tls, "client");
}

/**
 * Lists the candidate operator passwords. Includes those that nodes and containers were started with, because
 * the password file may have been regenerated since.
 */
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
