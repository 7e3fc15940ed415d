import type { NodeInfo } from "../../operations/inspect/node-infos.ts";
import { harmless } from "./text.ts";
import type { Colours } from "./colours.ts";

/** INFO of several nodes, each below a heading with the role that it has now. */
export function printInfos(infos: readonly NodeInfo[], colours: Colours): string {
  return infos
    .map(({ node, role, info, error }) => {
      const now = role === null ? colours.red("no answer") : colours.bold(`${role} now`);
      const heading = `=== ${colours.bold(node.id)}  ${now}, at ${node.host}:${node.port} ===`;
      if (info === null) return `${heading}\n${error ?? ""}\n`;
      if (info.size === 0) return `${heading}\nthis node has no such section\n`;
      return [heading, ...sections(info, colours.cyan), ""].join("\n");
    })
    .join("\n");
}

function sections(info: NonNullable<NodeInfo["info"]>, paint: (text: string) => string): string[] {
  return [...info].flatMap(([section, fields], at) => [
    ...(at === 0 ? [] : [""]),
    paint(`# ${section}`),
    ...[...fields].map(([name, value]) => `${name}:${harmless(value)}`),
  ]);
}
