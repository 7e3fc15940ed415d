import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { toSuggestedAction } from "../../base/remedy.ts";
import { adviseOnDeletion } from "./deletion-advice.ts";

it.each([
  [
    true,
    true,
    /^undo the deletion.*undo-writes\.md\), or run vedette backup archive, and then vedette restore --to-time /,
  ],
  [true, false, /^run vedette restore --to-time /],
  [false, true, /^run vedette restore dump /],
])(
  "advises the archive only if it ran at the deletion (then: %s, now: %s)",
  (wasArchiving, pointInTime, expected) => {
    const { topology } = buildDefaultCluster();
    const facts = {
      backup: { id: "dump", location: "/backups" },
      intactAt: 5_000,
      isFlush: true,
      wasArchiving,
    };
    const advice = adviseOnDeletion({ ...topology, backup: { ...topology.backup, pointInTime } }, facts);
    expect(toSuggestedAction(advice).action).toMatch(expected);
  },
);
