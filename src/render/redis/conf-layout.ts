import path from "node:path";
import type { ClusterNode, Topology } from "../../config/topology.ts";
import { formatConfLine } from "./conf-syntax.ts";
import type { ConfLine } from "../../config/conf-parser.ts";
import { CONTAINER_TLS_FILES } from "../../config/container-view.ts";
import { type TlsFiles } from "../../config/settings/security-settings.ts";
import { getServerTlsFiles } from "../../config/server-user.ts";

/**
 * The layout that redis.conf and sentinel.conf share (a header, then titled sections with commented
 * directives), and their common leading directives.
 */

export const createConfLine = (name: string, ...args: string[]): ConfLine => ({ name, args });

/**
 * Selects how paths are rendered: `absolute` for working copies, whose process may start in any directory;
 * `relative` for files that are shared between users; `container` for a process that sees only its volume.
 */
export interface ConfRenderOptions {
  paths?: "relative" | "absolute" | "container";
}

/**
 * Returns a path as it is written to a configuration file. In `relative` mode, only paths under the project
 * directory become relative.
 */
export function formatConfPath(topology: Topology, absolute: string, options: ConfRenderOptions): string {
  if (options.paths === "absolute" || options.paths === "container") return absolute;
  const relative = path.relative(topology.baseDir, absolute);
  return relative === ".." || relative.startsWith("../") ? absolute : relative || ".";
}

/**
 * Returns the header comment of a generated configuration file, which directs edits to `vedette.yaml`
 * instead.
 */
export function renderConfHeader(topology: Topology, title: string, { paths }: ConfRenderOptions): string[] {
  const file = topology.file === null ? "vedette.yaml" : path.basename(topology.file);
  return [
    `# ${title}`,
    "#",
    `# Generated from ${file} by \`vedette render\`. Changes made here are lost: edit ${file} and render again.`,
    ...(paths === "container"
      ? ["# Redis never writes to this file; each container works on a copy in its volume."]
      : [
          "# Redis never writes to this file; each process works on a copy in the state directory.",
          `# Relative paths are relative to the directory of ${file}.`,
        ]),
  ];
}

/**
 * Renders a configuration file with its directives grouped into sections and preceded by their comments. A
 * directive that no section lists goes to the section with an empty name list.
 */
export function renderConfSections(
  headerLines: string[],
  lines: ConfLine[],
  sections: readonly (readonly [title: string, names: string])[],
  comments: Record<string, string>,
): string {
  const sectionByName = new Map<string, string>();
  for (const [title, names] of sections)
    for (const name of names.split(/\s+/)) sectionByName.set(name, title);
  const fallbackSection = sections.find(([, names]) => names === "")?.[0];
  const text = [...headerLines];
  for (const [title] of sections) {
    const sectionLines = lines.filter(({ name }) => (sectionByName.get(name) ?? fallbackSection) === title);
    if (sectionLines.length > 0) text.push("", `# --- ${title} ---`);
    let previousKey = "";
    for (const directive of sectionLines) {
      const key = directive.name === "sentinel" ? `sentinel ${directive.args[0] ?? ""}` : directive.name;
      const commentText = key === previousKey ? undefined : (comments[key] ?? COMMON_COMMENTS[key]);
      if (commentText !== undefined) text.push(...commentText.split("\n").map((comment) => `# ${comment}`));
      text.push(formatConfLine(directive));
      previousKey = key;
    }
  }
  return `${text.join("\n")}\n`;
}

export const TLS_DIRECTIVE_NAMES =
  "tls-port tls-replication tls-cert-file tls-key-file tls-ca-cert-file tls-auth-clients";

/** Comments for the directives that `listCommonConfLines` returns. */
const COMMON_COMMENTS: Record<string, string> = {
  "tls-port":
    "TLS only: the plaintext port is disabled (0), and replicas and Sentinels also connect with TLS.",
  daemonize: "Vedette starts and supervises the process.",
};

/**
 * Returns the directives that start both redis.conf and sentinel.conf: bind addresses, ports, TLS and
 * `daemonize no`.
 */
export function listCommonConfLines(
  topology: Topology,
  node: ClusterNode,
  options: ConfRenderOptions,
): ConfLine[] {
  return [
    createConfLine("bind", ...node.bind),
    ...listPortLines(topology, node, options),
    createConfLine("daemonize", "no"),
  ];
}

/** Maps the client certificate setting to the value of `tls-auth-clients`. */
export const TLS_AUTH_CLIENTS_VALUES = { off: "no", optional: "optional", required: "yes" } as const;

/**
 * Returns a node's port and TLS directives. With TLS, the plaintext port is 0, because any client could
 * otherwise use it to bypass TLS (T15). Replicas and Sentinels then need `tls-replication`, or they would
 * connect in plaintext.
 */
function listPortLines(topology: Topology, node: ClusterNode, options: ConfRenderOptions): ConfLine[] {
  const { tls } = topology.security;
  if (tls === null) return [createConfLine("port", String(node.port))];
  const { ca, cert, key } =
    options.paths === "container"
      ? CONTAINER_TLS_FILES
      : formatTlsPaths(topology, getServerTlsFiles(topology, tls, node.id), options);
  return [
    createConfLine("port", "0"),
    createConfLine("tls-port", String(node.port)),
    createConfLine("tls-replication", "yes"),
    createConfLine("tls-cert-file", cert),
    createConfLine("tls-key-file", key),
    createConfLine("tls-ca-cert-file", ca),
    createConfLine("tls-auth-clients", TLS_AUTH_CLIENTS_VALUES[tls.clients]),
  ];
}

function formatTlsPaths(
  topology: Topology,
  { ca, cert, key }: TlsFiles,
  options: ConfRenderOptions,
): TlsFiles {
  const formatPath = (file: string) => formatConfPath(topology, file, options);
  return { ca: formatPath(ca), cert: formatPath(cert), key: formatPath(key) };
}
