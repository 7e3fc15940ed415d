import { join } from "node:path";
import type { CompanionFile } from "../../render/companion-files.ts";
import type { ProxyPlace } from "../../render/haproxy.ts";
import { proxyAuthFile, proxyFiles, PROXY_STATES } from "../../render/proxy-files.ts";
import { proxyTls, type Topology } from "../../topology/model.ts";
import { PROXY } from "../../topology/proxy.ts";
import { tlsFilesOf, type TlsSettings } from "../../topology/security.ts";
import type { Secrets } from "../secrets.ts";
import { readText } from "../state/files.ts";
import { withProxyForNow } from "../state/proxy-for-now.ts";

const PEM = "tls.pem";

/** All files of the proxy. `dir` is its own directory, in which it is started. */
export function proxyFilesHere(topology: Topology, { passwords }: Secrets, dir: string): CompanionFile[] {
  const forNow = withProxyForNow(topology);
  const tls = proxyTls(forNow);
  return [
    ...proxyFiles(forNow, proxyPlace(tls, dir)),
    ...proxyAuthFile(topology, passwords),
    ...proxyPem(tls),
  ];
}

function proxyPlace(tls: TlsSettings | null, dir: string): ProxyPlace {
  return {
    bind: null,
    tls: tls === null ? null : { ca: tlsFilesOf(tls, PROXY).ca, own: join(dir, PEM) },
    gate: "gate.sock", // relative: a path may be too long for a socket
    states: join(dir, PROXY_STATES),
  };
}

/** HAProxy wants a certificate and its key in one file, or beside each other under names that the user's need not have. */
function proxyPem(tls: TlsSettings | null): CompanionFile[] {
  if (tls === null) return [];
  const { cert, key } = tlsFilesOf(tls, PROXY);
  const content = [cert, key].map((file) => `${(readText(file) ?? "").trimEnd()}\n`).join("");
  return [{ path: PEM, content }];
}
