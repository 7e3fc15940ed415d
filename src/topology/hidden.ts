import type { Layer } from "./layers.ts";
import type { Problems } from "./problems.ts";

/** `replica-announced no`, which has Sentinels keep a replica from their clients. */
export function isHidden(layer: Layer): boolean {
  return layer.get("replica-announced")?.lines[0]?.[0]?.toLowerCase() === "no";
}

/**
 * Sentinel itself would promote a hidden replica. Then clients would be sent to a node that they were not to know, and
 * until then nobody could see whether the Sentinels find it fit.
 */
export function neverPromote(layer: Layer, problems: Problems): void {
  const priority = layer.get("replica-priority");
  if (priority?.origin.from === "file" && priority.lines[0]?.[0] !== "0")
    problems.error(
      priority.origin.key,
      "would have a node promoted that replica-announced: no hides from clients",
      {
        found: priority.lines[0]?.[0],
        hint: "leave one of them out",
      },
    );
  layer.set("replica-priority", {
    lines: [["0"]],
    origin: { from: "derived", why: "a hidden node is never promoted" },
  });
}
