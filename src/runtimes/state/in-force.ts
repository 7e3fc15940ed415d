import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { ASKED } from "../../render/conf-file.ts";
import { parseConf } from "../../topology/conf-lines.ts";
import type { Topology } from "../../topology/model.ts";
import { CLIENT_CERTIFICATES, tlsFilesOf, type TlsFiles, type TlsSettings } from "../../topology/security.ts";
import { loginIn, type InForce } from "../way-in.ts";
import { readText } from "./files.ts";
import type { StatePaths } from "./paths.ts";
import { ownFile } from "./rotation-files.ts";
import { tlsFrom, serverOwners } from "./secrets.ts";
import type { StateMarker } from "./state-dir.ts";

/** @param conf what a running node has rewritten its configuration to */
export function readInForce(
  topology: Topology,
  paths: StatePaths,
  marker: StateMarker,
  conf: string,
): InForce {
  const files = tlsFiles(topology, marker);
  const nodes = marker.nodes.map(({ id, host, port, reach = { host, port } }) => {
    return [id, { host, port, reach }] as const;
  });
  const login = loginIn(conf, knownPasswords(topology, paths));
  const tls = files && tlsFrom(files).options;
  const access = { ...login, tls, owners: serverOwners(topology) };
  return { nodes: new Map(nodes), access, tls: files && tlsSettings(topology, files, conf) };
}

/** The TLS settings that the topology file had, by the files with which Vedette comes in. */
function tlsSettings({ stateDir }: Topology, files: TlsFiles, conf: string): TlsSettings {
  const asked = parseConf(conf).find(({ name }) => name === "tls-auth-clients")?.args[0];
  const clients = CLIENT_CERTIFICATES.find((each) => ASKED[each] === asked) ?? "required";
  return {
    clients,
    own: files.cert === join(stateDir, "tls", "client.crt") ? null : files,
    dir: dirname(files.cert),
  };
}

/** As noted; where the topology has them when none were noted, or when they were moved together with the state directory. */
function tlsFiles({ security: { tls } }: Topology, { tls: noted }: StateMarker): TlsFiles | null {
  if (noted === null || (noted !== undefined && existsSync(noted.ca))) return noted;
  return tls && tlsFilesOf(tls, "client");
}

/** Also those that nodes and containers were started with: the operator's own file may have been made anew since. */
function knownPasswords(topology: Topology, paths: StatePaths): string[] {
  const own = ownFile(topology, "operator");
  const started = topology.redis.nodes.map(({ id }) => join(paths.redis(id), "secret"));
  const files = [own, `${own}.previous`, `${own}.next`, ...started, join(paths.root, "docker", "secret")];
  return files.flatMap((file) => readText(file)?.trim() ?? []);
}
