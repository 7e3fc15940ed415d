import { readFileSync } from "node:fs";
import { isAlias, isMap, isScalar, isSeq, Lexer, parseDocument, type Node } from "yaml";
import { renderHere } from "../../render/bundle.ts";
import type { RenderedFile } from "../../render/companion-files.ts";
import { renderDockerBundle } from "../../render/docker-bundle.ts";
import { explainTopology } from "../../topology/explain.ts";
import type { ResolvedTopology, Topology } from "../../topology/model.ts";
import { isPassword } from "../../topology/owned-directives.ts";
import type { SecretSource } from "../../topology/security.ts";
import { jsonPart, lacking, only, type Gathered, type Part } from "./part.ts";
import { REDACTED } from "./redact.ts";

/** The topology file. */
export async function writtenPart({ file }: Topology): Promise<Gathered> {
  const name = "topology/as-written.yaml";
  if (file === null) return lacking(name, "there is no file: the defaults are in force");
  const content = topologyAsWritten(readFileSync(file, "utf8"));
  return only({ name, what: "the topology file, without comments and secrets", content });
}

/** Every value that is in force, with where it comes from. */
export function resolvedPart(resolved: ResolvedTopology): Part {
  const topology = withoutSecrets(resolved.topology);
  const config = explainTopology({ ...resolved, topology });
  return jsonPart("topology/resolved.json", "every value of the topology and its origin", {
    config,
    topology,
  });
}

function withoutSecrets(topology: Topology): Topology {
  const { security, monitoring } = topology;
  const alertmanager = monitoring?.alertmanager ?? null;
  return {
    ...topology,
    security: { ...security, password: withoutCommand(security.password) },
    monitoring:
      monitoring === null || alertmanager === null || alertmanager.webhook === null
        ? monitoring
        : { ...monitoring, alertmanager: { ...alertmanager, webhook: REDACTED } },
  };
}

/** A command may have a password among its words. */
function withoutCommand(source: SecretSource | null): SecretSource | null {
  return source?.from === "command" ? { ...source, command: REDACTED } : source;
}

/** The files that Vedette makes of the topology for nodes and companions. */
export async function renderedParts(topology: Topology): Promise<Part[]> {
  const files = await rendered(withoutSecrets(topology));
  const once = files.filter(({ path }, at) => files.findIndex((each) => each.path === path) === at);
  return once
    .filter(({ path }) => !/dashboards\/|node-start\.sh$/.test(path))
    .map(({ path, content }) => ({
      name: `config/rendered/${path}`,
      what: "as Vedette renders it from the topology",
      content,
    }));
}

async function rendered(topology: Topology): Promise<RenderedFile[]> {
  if (topology.runtime === "local") return renderHere(topology);
  const secret = topology.security.auth === "off" ? null : "./secret";
  return renderDockerBundle(topology, { script: "", secret, dir: ".", stewardHost: null });
}

/** Keys of a topology whose values are secrets or may hold one: a command may have a password among its words. */
const SECRET_KEYS = new Set(["passwordCommand", "webhook"]);

interface Span {
  from: number;
  to: number;
  by: string;
}

/** A topology file as its owner has written it, line by line, without what is secret and without comments. */
export function topologyAsWritten(text: string): string {
  const document = parseDocument(text, { keepSourceTokens: true });
  const secrets = below(document.contents, false, document).map((span) => withoutLineEnd(span, text));
  const spans = [...secrets, ...commentsIn(text)].sort((a, b) => a.from - b.from);
  let out = "";
  let at = 0;
  for (const { from, to, by } of spans) {
    if (from < at) continue; // within one that is gone already
    out += text.slice(at, from) + by;
    at = to;
  }
  return out + text.slice(at);
}

function below(node: unknown, secret: boolean, document: ReturnType<typeof parseDocument>): Span[] {
  if (isAlias(node)) return secret ? below(node.resolve(document), true, document) : [];
  if (isSeq(node)) return node.items.flatMap((item) => below(item, secret, document));
  if (isMap(node))
    return node.items.flatMap(({ key, value }) => below(value, secret || isSecretKey(key), document));
  return secret && isScalar(node) ? spanOf(node) : [];
}

function isSecretKey(key: unknown): boolean {
  const name = isScalar(key) ? String(key.value) : "";
  return SECRET_KEYS.has(name) || isPassword(name);
}

function spanOf({ range }: Node): Span[] {
  return range ? [{ from: range[0], to: range[1], by: `"${REDACTED}"` }] : [];
}

/** A scalar of several lines has the end of its last one. */
function withoutLineEnd({ from, to, by }: Span, text: string): Span {
  return { from, to: from + text.slice(from, to).trimEnd().length, by };
}

/** The lexer gives the text back piece by piece; \x1f says that the next piece is a scalar. */
function commentsIn(text: string): Span[] {
  const spans: Span[] = [];
  let at = 0;
  let scalar = false;
  for (const token of new Lexer().lex(text)) {
    if (token === "\x02" || token === "\x18" || token === "\x1f") {
      scalar = token === "\x1f";
      continue;
    }
    if (!scalar && token.startsWith("#")) spans.push({ from: at, to: at + token.length, by: "#" });
    at += token.length;
    scalar = false;
  }
  return spans;
}
