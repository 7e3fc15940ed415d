import type { RenderedFile } from "../../render/monitoring/monitoring-files.ts";
import {
  renderProxyFiles,
  getLocalProxyAddressesAndPaths,
  PROXY_PEM_FILE,
  PROXY_AUTH_FILE,
  renderProxyAuth,
} from "../../render/proxy/proxy-files.ts";
import { getProxyTls, type Topology } from "../../config/topology.ts";
import { PROXY_ID } from "../../config/settings/proxy-settings.ts";
import { getTlsFiles, type TlsSettings } from "../../config/settings/security-settings.ts";
import type { Secrets } from "../credentials.ts";
import { readText } from "../../state/state-files.ts";
import { withProxyTopologyOverrides } from "../host/proxy-overrides.ts";

/** Renders all files of a local proxy. `dir` is the proxy's working directory. */
export function renderLocalProxyFiles(
  topology: Topology,
  { passwords }: Secrets,
  dir: string,
): RenderedFile[] {
  const effectiveTopology = withProxyTopologyOverrides(topology);
  const tls = getProxyTls(effectiveTopology);
  return [
    ...renderProxyFiles(effectiveTopology, getLocalProxyAddressesAndPaths(tls, dir)),
    ...(passwords === null ? [] : [{ path: PROXY_AUTH_FILE, content: renderProxyAuth(topology, passwords) }]),
    ...renderProxyPem(tls),
  ];
}

/**
 * Combines the proxy's certificate and key in one PEM file. HAProxy accepts separate files only with specific
 * names, which user-provided files may not have.
 */
function renderProxyPem(tls: TlsSettings | null): RenderedFile[] {
  if (tls === null) return [];
  const { cert, key } = getTlsFiles(tls, PROXY_ID);
  const content = [cert, key].map((file) => `${(readText(file) ?? "").trimEnd()}\n`).join("");
  return [{ path: PROXY_PEM_FILE, content }];
}
