import type { RenderedFile } from "../../render/companion-files.ts";
import {
  renderProxyFiles,
  getLocalProxyLayout,
  PROXY_PEM_FILE,
  PROXY_AUTH_FILE,
  renderProxyAuth,
} from "../../render/proxy-files.ts";
import { getProxyTls, type Topology } from "../../topology/model.ts";
import { PROXY_ID } from "../../topology/proxy.ts";
import { getTlsFiles, type TlsSettings } from "../../topology/security.ts";
import type { Secrets } from "../secrets.ts";
import { readText } from "../state/files.ts";
import { withProxyOverrides } from "../state/proxy-for-now.ts";

/** All files of the proxy. `dir` is its own directory, in which it is started. */
export function renderLocalProxyFiles(
  topology: Topology,
  { passwords }: Secrets,
  dir: string,
): RenderedFile[] {
  const effectiveTopology = withProxyOverrides(topology);
  const tls = getProxyTls(effectiveTopology);
  return [
    ...renderProxyFiles(effectiveTopology, getLocalProxyLayout(tls, dir)),
    ...(passwords === null ? [] : [{ path: PROXY_AUTH_FILE, content: renderProxyAuth(topology, passwords) }]),
    ...renderProxyPem(tls),
  ];
}

/** HAProxy wants a certificate and its key in one file, or beside each other under names that the user's need not have. */
function renderProxyPem(tls: TlsSettings | null): RenderedFile[] {
  if (tls === null) return [];
  const { cert, key } = getTlsFiles(tls, PROXY_ID);
  const content = [cert, key].map((file) => `${(readText(file) ?? "").trimEnd()}\n`).join("");
  return [{ path: PROXY_PEM_FILE, content }];
}
