import { expect, it } from "vitest";
import { listTopologyProblems } from "../../../test/support/fixtures/topology-text.ts";

const STANDBY = "standby: { of: shop }\n";
const ARCHIVE = "backup: { pointInTime: true }\n";
const HOSTS = "hosts: [{ ssh: a }, { ssh: b }, { ssh: c }]\n";

it.each([ARCHIVE, `${HOSTS}backup: { pointInTime: true, s3: { url: "s3://backups/shop" } }`])(
  "accepts a standby with %j",
  (settings) => {
    expect(listTopologyProblems(STANDBY + settings)).toEqual([]);
  },
);

it.each([
  ["", "needs its own archive"],
  [`${ARCHIVE}runtime: docker`, "is not supported with runtime docker"],
  [ARCHIVE + HOSTS, "needs the bucket"],
  [`${ARCHIVE}redis: { replicas: 0 }`, "needs two data nodes"],
  [`${ARCHIVE}redis: { config: { replica-read-only: "no" } }`, "would let a standby's data differ"],
  [`${ARCHIVE}redis: { config: { replica-ignore-maxmemory: "NO" } }`, "would let a standby's data differ"],
])("refuses a standby with %j once, because it %s", (settings, problem) => {
  expect(listTopologyProblems(STANDBY + settings)).toEqual([expect.stringContaining(problem)]);
});
