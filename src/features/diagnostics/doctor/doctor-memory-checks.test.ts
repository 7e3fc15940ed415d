import { expect, it } from "vitest";
import {
  diagnoseFixture,
  createNodeRates,
  buildClusterWithMaster,
} from "../../../../test/support/doctor-helpers.ts";

const MB = 2 ** 20;

it.each([
  ["MEMORY_HIGH", 0],
  ["KEYS_EVICTED", 50],
])("names the replication backlog in %s when it takes more than a third of maxmemory", (code, evicted) => {
  const readMessage = (backlogBytes: number) => {
    const built = buildClusterWithMaster({ memoryBytes: 64 * MB, maxMemoryBytes: 64 * MB });
    const master = {
      metrics: { mem_replication_backlog: backlogBytes },
      rates: createNodeRates({ evicted }),
    };
    return diagnoseFixture({ fixture: built, master }).find((each) => each.code === code)?.message;
  };
  expect(readMessage(47 * MB)).toMatch(/the replication backlog uses 47 MiB.*repl-backlog-size to 16mb/);
  expect(readMessage(16 * MB)).not.toContain("backlog");
});
