import type { RenderedFile } from "../../render/companion-files.ts";
import { proxyFiles, proxyHere, PROXY_PEM, PROXY_AUTH, renderProxyAuth } from "../../render/proxy-files.ts";
import { proxyTls, type Topology } from "../../topology/model.ts";
import { PROXY } from "../../topology/proxy.ts";
import { tlsFilesOf, type TlsSettings } from "../../topology/security.ts";
import type { Secrets } from "../secrets.ts";
import { readText } from "../state/files.ts";
import { withProxyForNow } from "../state/proxy-for-now.ts";

/** All files of the proxy. `dir` is its own directory, in which it is started. */
export function proxyFilesHere(topology: Topology, { passwords }: Secrets, dir: string): RenderedFile[] {
  const forNow = withProxyForNow(topology);
  const tls = proxyTls(forNow);
  return [
    ...proxyFiles(forNow, proxyHere(tls, dir)),
    ...(passwords === null ? [] : [{ path: PROXY_AUTH, content: renderProxyAuth(topology, passwords) }]),
    ...proxyPem(tls),
  ];
}

/** HAProxy wants a certificate and its key in one file, or beside each other under names that the user's need not have. */
function proxyPem(tls: TlsSettings | null): RenderedFile[] {
  if (tls === null) return [];
  const { cert, key } = tlsFilesOf(tls, PROXY);
  const content = [cert, key].map((file) => `${(readText(file) ?? "").trimEnd()}\n`).join("");
  return [{ path: PROXY_PEM, content }];
}
