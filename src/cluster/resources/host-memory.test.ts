import { expect, it } from "vitest";
import { readRepoFile } from "../../../test/repo-files.ts";
import { parseTestTopology } from "../../../test/support/fixtures/topology-text.ts";
import { NODE_SIZES } from "../../config/settings/tuning-profiles.ts";
import { findConfiguredMemoryShortage } from "./host-memory.ts";

const GIB = 2 ** 30;

it.each(NODE_SIZES)(
  "accepts the hosts that the guide lists for the size %s, but none that is much smaller",
  (size) => {
    const { nodes } = parseTestTopology(`size: ${size}`).topology.redis;
    const row = new RegExp(`^\\| \`${size}\`.* ([\\d.]+) GB +\\| ([\\d.]+) GB +\\|$`, "m");
    const [, oneNode, fourNodes] = row.exec(readRepoFile("docs/guides/production.md"))!;
    for (const [count, bytes] of [
      [1, Number(oneNode) * GIB],
      [4, Number(fourNodes) * GIB],
    ] as const) {
      expect(findConfiguredMemoryShortage(nodes.slice(0, count), Math.ceil(bytes))).toBeNull();
      expect(findConfiguredMemoryShortage(nodes.slice(0, count), bytes - 0.5 * GIB)).not.toBeNull();
    }
  },
);
