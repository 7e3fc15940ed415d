import { isAlias, isMap, isScalar, isSeq, Lexer, parseDocument, type Node } from "yaml";
import { renderLocalRuntimeConfigFiles } from "../../../render/local-config-files.ts";
import type { RenderedFile } from "../../../render/monitoring/monitoring-files.ts";
import { renderContainerNodeConf, renderDockerFiles } from "../../../render/compose/docker-config-files.ts";
import { listEffectiveSettings } from "../../../config/effective-config.ts";
import { toInContainerTopology } from "../../../config/container-view.ts";
import { listAllNodes, type ResolvedTopology, type Topology } from "../../../config/topology.ts";
import { isPasswordSetting } from "../../../config/reserved-directives.ts";
import type { SecretSource } from "../../../config/settings/security-settings.ts";
import {
  createJsonBundleFile,
  toMissingBundleFileResult,
  toCollectedBundleFiles,
  type CollectedBundleFiles,
  type SupportBundleFile,
} from "./bundle-file.ts";
import { REDACTED } from "./redact.ts";
import { readUserText } from "../../../base/user-files.ts";

/** Collects the configuration file for the support bundle, without comments and secrets. */
export async function collectTopologyFile({ file }: Topology): Promise<CollectedBundleFiles> {
  const name = "topology/as-written.yaml";
  if (file === null)
    return toMissingBundleFileResult(name, "there is no configuration file, so the defaults apply");
  const content = redactTopologyText(readUserText(file));
  return toCollectedBundleFiles({ name, description: "vedette.yaml, without comments or secrets", content });
}

/** Creates the bundle file that lists every effective setting and its origin. */
export function createResolvedTopologyFile(resolved: ResolvedTopology): SupportBundleFile {
  const topology = withoutSecrets(resolved.topology);
  const config = listEffectiveSettings({ ...resolved, topology });
  return createJsonBundleFile("topology/resolved.json", "every effective setting and its source", {
    config,
    topology,
  });
}

function withoutSecrets(topology: Topology): Topology {
  const { security, monitoring } = topology;
  const alertmanager = monitoring?.alertmanager ?? null;
  return {
    ...topology,
    security: {
      ...security,
      password: security.password && redactPasswordCommand(security.password),
      users: security.users.map((user) => ({ ...user, password: redactPasswordCommand(user.password) })),
    },
    monitoring:
      monitoring === null || alertmanager === null || alertmanager.webhook === null
        ? monitoring
        : { ...monitoring, alertmanager: { ...alertmanager, webhook: REDACTED } },
  };
}

/** Redacts a password command, because its arguments may contain a password. */
function redactPasswordCommand(source: SecretSource): SecretSource {
  return source.from === "command" ? { ...source, command: REDACTED } : source;
}

/**
 * Renders the configuration files of the nodes and auxiliary services for the support bundle. Omits
 * dashboards and the node start script.
 */
export async function collectRenderedConfigFiles(topology: Topology): Promise<SupportBundleFile[]> {
  const files = await renderForRuntime(withoutSecrets(topology));
  const uniqueFiles = files.filter(
    ({ path }, index) => files.findIndex((each) => each.path === path) === index,
  );
  return uniqueFiles
    .filter(({ path }) => !/dashboards\/|node-start\.sh$/.test(path))
    .map(({ path, content }) => ({
      name: `config/rendered/${path}`,
      description: "rendered by Vedette from the configuration",
      content,
    }));
}

async function renderForRuntime(topology: Topology): Promise<RenderedFile[]> {
  switch (topology.runtime) {
    case "local":
    case "hosts":
      return renderLocalRuntimeConfigFiles(topology);
    case "kubernetes": {
      const view = toInContainerTopology(topology);
      return listAllNodes(view).map((node) => ({
        path: `${node.id}.conf`,
        content: renderContainerNodeConf(view, node),
      }));
    }
    case "docker": {
      const secret = topology.security.auth === "off" ? null : "./secret";
      return renderDockerFiles(topology, {
        script: "",
        passwordFile: secret,
        dir: ".",
        supervisorHost: null,
      });
    }
  }
}

/**
 * Configuration keys whose values are secrets or may contain one, such as a command with a password in its
 * arguments.
 */
const SECRET_KEYS = new Set(["passwordCommand", "webhook", "receivers"]);

interface Replacement {
  from: number;
  to: number;
  replacement: string;
}

/**
 * Returns the text of a configuration file with secret values redacted and comments reduced to `#`. Preserves
 * the remaining formatting.
 */
export function redactTopologyText(text: string): string {
  const document = parseDocument(text, { keepSourceTokens: true, uniqueKeys: false });
  const secrets = findSecretRanges(document.contents, false, document).map((span) =>
    trimRangeEnd(span, text),
  );
  const spans = [...secrets, ...findCommentRanges(text)].sort((a, b) => a.from - b.from);
  let output = "";
  let offset = 0;
  for (const { from, to, replacement } of spans) {
    if (from < offset) continue; // This range is inside one that was already replaced.
    output += text.slice(offset, from) + replacement;
    offset = to;
  }
  return output + text.slice(offset);
}

function findSecretRanges(
  node: unknown,
  isSecret: boolean,
  document: ReturnType<typeof parseDocument>,
): Replacement[] {
  if (isAlias(node)) return isSecret ? findSecretRanges(node.resolve(document), true, document) : [];
  if (isSeq(node)) return node.items.flatMap((item) => findSecretRanges(item, isSecret, document));
  if (isMap(node))
    return node.items.flatMap(({ key, value }) =>
      findSecretRanges(value, isSecret || isSecretKey(key), document),
    );
  return isSecret && isScalar(node) ? toRedactedRange(node) : [];
}

function isSecretKey(key: unknown): boolean {
  const name = isScalar(key) ? String(key.value) : "";
  return SECRET_KEYS.has(name) || isPasswordSetting(name);
}

function toRedactedRange({ range }: Node): Replacement[] {
  return range ? [{ from: range[0], to: range[1], replacement: `"${REDACTED}"` }] : [];
}

/**
 * Shrinks a range so that it excludes trailing whitespace. The range of a multi-line scalar includes its
 * final newline.
 */
function trimRangeEnd({ from, to, replacement }: Replacement, text: string): Replacement {
  return { from, to: from + text.slice(from, to).trimEnd().length, replacement };
}

/**
 * Returns the ranges of the comments in a YAML text. The lexer emits the control token `\x1f` before a
 * scalar, which may itself start with `#`.
 */
function findCommentRanges(text: string): Replacement[] {
  const spans: Replacement[] = [];
  let offset = 0;
  let isScalarNext = false;
  for (const token of new Lexer().lex(text)) {
    if (token === "\x02" || token === "\x18" || token === "\x1f") {
      isScalarNext = token === "\x1f";
      continue;
    }
    if (!isScalarNext && token.startsWith("#"))
      spans.push({ from: offset, to: offset + token.length, replacement: "#" });
    offset += token.length;
    isScalarNext = false;
  }
  return spans;
}
