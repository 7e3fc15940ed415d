import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { afterAll, expect, it } from "vitest";
import { parseTopology } from "../../topology/load.ts";
import { statePaths } from "../state/paths.ts";
import { writeMarker } from "../state/state-dir.ts";
import type { Container } from "./containers.ts";
import { dockerNewWay } from "./new-way.ts";

const dir = mkdtempSync(`${tmpdir()}/vedette-way-`);
afterAll(() => rmSync(dir, { recursive: true, force: true }));

const read = (yaml: string) =>
  parseTopology(`runtime: docker\n${yaml}`, `${dir}/vedette.yaml`, "vedette.yaml").topology;
const container = (more: Partial<Container>) =>
  ({ node: "redis-master", name: "redis-master", pid: 7, ...more }) as Container;

/** Of a cluster that runs with the defaults. */
function wayTo(yaml: string, made: Partial<Container> = {}) {
  const topology = read(yaml);
  const all = async () => [container({ mounts: ["/run/vedette-tls"], ...made })];
  const project = { writeSecrets: () => {}, write: async () => {} };
  const place = { topology, paths: statePaths(topology), table: { all }, project };
  return dockerNewWay(place, {
    toTake: async () => ({ changes: [], inForce: null }),
    took: async () => {},
    done: async () => {},
  });
}

it("allows an access migration unless proxy.bind changes too or a container lacks the secrets mount", async () => {
  writeMarker(read(""), statePaths(read("")));
  expect(await wayTo("security: on").obstacle()).toBeNull();
  expect(await wayTo("security: on\nproxy: { bind: 10.0.0.5 }").obstacle()).toContain("proxy.bind");
  expect(await wayTo("security: on", { mounts: [] }).obstacle()).toContain(
    "without a place for passwords and certificates",
  );
});
