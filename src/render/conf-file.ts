import path from "node:path";
import type { ClusterNode, Topology } from "../topology/model.ts";
import { formatLine } from "./conf-syntax.ts";
import type { ConfLine } from "../topology/conf-lines.ts";
import { TLS_INSIDE } from "../topology/container-view.ts";
import { tlsFilesOf, type TlsFiles } from "../topology/security.ts";

/** The layout that redis.conf and sentinel.conf have in common: a header, then titled sections with notes above their lines; and their first lines. */

export const line = (name: string, ...args: string[]): ConfLine => ({ name, args });

/**
 * `absolute` for working copies, whose process may start anywhere; `relative` for files that people share;
 * `container` for a process that sees its volume alone.
 */
export interface RenderOptions {
  paths?: "relative" | "absolute" | "container";
}

/** A path as it is written: below the topology's directory it can be relative, elsewhere never. */
export function renderedPath(topology: Topology, absolute: string, options: RenderOptions): string {
  if (options.paths === "absolute" || options.paths === "container") return absolute;
  const relative = path.relative(topology.baseDir, absolute);
  return relative === ".." || relative.startsWith("../") ? absolute : relative || ".";
}

/** Why the file is not to be edited, and what to edit instead. */
export function header(topology: Topology, what: string, { paths }: RenderOptions): string[] {
  const file = topology.file === null ? "vedette.yaml" : path.basename(topology.file);
  return [
    `# ${what}`,
    "#",
    `# Rendered from ${file} by \`vedette render\`. Edit ${file} and render again: changes made here are lost.`,
    ...(paths === "container"
      ? ["# Redis never writes to this file; each container works on a copy in its volume."]
      : [
          "# Redis never writes to this file; each process works on a copy in the state directory.",
          `# Relative paths start from the directory of ${file}.`,
        ]),
  ];
}

/** Puts lines into the sections that list their names; the rest goes to the one that lists none. */
export function layOut(
  head: string[],
  lines: ConfLine[],
  sections: readonly (readonly [title: string, names: string])[],
  notes: Record<string, string>,
): string {
  const owner = new Map<string, string>();
  for (const [title, names] of sections) for (const name of names.split(/\s+/)) owner.set(name, title);
  const rest = sections.find(([, names]) => names === "")?.[0];
  const text = [...head];
  for (const [title] of sections) {
    const own = lines.filter(({ name }) => (owner.get(name) ?? rest) === title);
    if (own.length > 0) text.push("", `# --- ${title} ---`);
    let before = "";
    for (const each of own) {
      const key = each.name === "sentinel" ? `sentinel ${each.args[0] ?? ""}` : each.name;
      const note = key === before ? undefined : (notes[key] ?? NOTES[key]);
      if (note !== undefined) text.push(...note.split("\n").map((comment) => `# ${comment}`));
      text.push(formatLine(each));
      before = key;
    }
  }
  return `${text.join("\n")}\n`;
}

export const TLS_LINES =
  "tls-port tls-replication tls-cert-file tls-key-file tls-ca-cert-file tls-auth-clients";

/** Of the opening. */
const NOTES: Record<string, string> = {
  "tls-port":
    "Nothing is said in plain text: the plain port is 0, and replicas and Sentinels speak TLS as well.",
  daemonize: "Vedette starts and supervises the process.",
};

/** With what both begin: where a node listens, and that it stays in the foreground. */
export function opening(topology: Topology, node: ClusterNode, options: RenderOptions): ConfLine[] {
  return [line("bind", ...node.bind), ...portLines(topology, node, options), line("daemonize", "no")];
}

/** `tls-auth-clients`. */
export const ASKED = { off: "no", optional: "optional", required: "yes" } as const;

/**
 * Where a node listens. With TLS the plain port is 0: one that stayed open would be the way in for everybody (T15), and
 * without `tls-replication` replicas and Sentinels would look for it.
 */
function portLines(topology: Topology, node: ClusterNode, options: RenderOptions): ConfLine[] {
  const { tls } = topology.security;
  if (tls === null) return [line("port", String(node.port))];
  const { ca, cert, key } =
    options.paths === "container" ? TLS_INSIDE : shown(topology, tlsFilesOf(tls, node.id), options);
  return [
    line("port", "0"),
    line("tls-port", String(node.port)),
    line("tls-replication", "yes"),
    line("tls-cert-file", cert),
    line("tls-key-file", key),
    line("tls-ca-cert-file", ca),
    line("tls-auth-clients", ASKED[tls.clients]),
  ];
}

function shown(topology: Topology, { ca, cert, key }: TlsFiles, options: RenderOptions): TlsFiles {
  const written = (file: string) => renderedPath(topology, file, options);
  return { ca: written(ca), cert: written(cert), key: written(key) };
}
