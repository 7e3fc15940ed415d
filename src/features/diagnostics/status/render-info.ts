import type { NodeInfoReply } from "./node-info.ts";
import { escapeControlChars } from "../../../terminal/text-format.ts";
import type { Colors } from "../../../terminal/colors.ts";

/** Renders the INFO replies of several nodes, each under a heading with the node's current role. */
export function renderNodeInfoReplies(infos: readonly NodeInfoReply[], colors: Colors): string {
  return infos
    .map(({ node, role, info, error }) => {
      const roleLabel = role === null ? colors.red("unreachable") : colors.bold(`currently ${role}`);
      const heading = `=== ${colors.bold(node.id)}  ${roleLabel}, at ${node.host}:${node.port} ===`;
      if (info === null) return `${heading}\n${error ?? ""}\n`;
      if (info.size === 0) return `${heading}\nthis node has no such section\n`;
      return [heading, ...renderInfoSections(info, colors.cyan), ""].join("\n");
    })
    .join("\n");
}

function renderInfoSections(
  info: NonNullable<NodeInfoReply["info"]>,
  colorize: (text: string) => string,
): string[] {
  return [...info].flatMap(([section, fields], index) => [
    ...(index === 0 ? [] : [""]),
    colorize(`# ${section}`),
    ...[...fields].map(([name, value]) => `${name}:${escapeControlChars(value)}`),
  ]);
}
