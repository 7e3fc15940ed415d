import { sentinelForm } from "./directives.ts";
import type { Directive } from "./model.ts";
import type { DirectiveSet } from "./profiles.ts";
import type { Origin } from "./values-with-origin.ts";

/** Directives laid over one another: a later layer replaces all lines that an earlier one gave to a name. */

export interface Entry {
  lines: string[][];
  origin: Origin;
}

export type Layer = Map<string, Entry>;

/** A layer of our own (defaults, a size, a profile), all with one origin. */
export function ownLayer(directives: DirectiveSet, origin: Origin): Layer {
  return new Map(Object.entries(directives).map(([name, lines]) => [name, { lines, origin }]));
}

/** The effective directives, in the order in which names first appear. */
export function merge(layers: Layer[]): Layer {
  const merged: Layer = new Map();
  for (const layer of layers) for (const [name, entry] of layer) merged.set(name, entry);
  return merged;
}

export function toDirectives(layer: Layer): Directive[] {
  return [...layer].flatMap(([name, { lines, origin }]) => lines.map((args) => ({ name, args, origin })));
}

/** `sentinel.config` as the lines of sentinel.conf: some stand alone, some under the master's name. */
export function toSentinelDirectives(layer: Layer, master: string): Directive[] {
  return toDirectives(layer).map(({ name, args, origin }) => {
    const form = sentinelForm(name);
    if (form === "plain") return { name, args, origin };
    return { name: "sentinel", args: form === "named" ? [name, master, ...args] : [name, ...args], origin };
  });
}
