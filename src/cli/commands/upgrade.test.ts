import { expect, it } from "vitest";
import { parseTopology } from "../../topology/load.ts";
import { imageOf } from "./upgrade.ts";

it.each([
  ["redis:7.4.2", "8.0.1", "redis:8.0.1"],
  [
    "registry.example:5000/valkey/valkey:8.0.2",
    "8.1-alpine",
    "registry.example:5000/valkey/valkey:8.1-alpine",
  ],
  ["redis:7.4.2", "valkey/valkey:8.0.2", "valkey/valkey:8.0.2"],
])("in the place of %s, --to %s means %s", (now, to, meant) => {
  const text = `docker: { images: { redis: "${now}" } }\n`;
  expect(imageOf(parseTopology(text, "/srv/vedette.yaml", "vedette.yaml").topology, to)).toBe(meant);
});
