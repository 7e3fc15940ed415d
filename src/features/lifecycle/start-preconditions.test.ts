import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import type { OnDiskDataFormat } from "../../runtimes/shared/node-data/data-format.ts";
import { assertDataFormatSupported, type LoadableDataFormats } from "./start-preconditions.ts";

const { topology } = buildDefaultCluster();
const INSTALLED: LoadableDataFormats = {
  version: "7.0.15",
  unsupportedFormats: new Set(["REDIS0012", "VALKEY080"]),
};

function getRefusal(
  format: Partial<OnDiskDataFormat>,
  server: LoadableDataFormats = INSTALLED,
  testTopology = topology,
): string | null {
  const fullFormat = { rdbHeader: "REDIS0010", serverVersion: "7.0.15", isMultiPartAof: true, ...format };
  try {
    assertDataFormatSupported(testTopology, server, [{ node: "redis-master", format: fullFormat }]);
    return null;
  } catch (error) {
    if (!(error instanceof Error && "next" in error)) throw error;
    return `${error.message}\n${String(error.next)}`;
  }
}

it("names the server that wrote unloadable data and suggests reinstalling it", () => {
  const message = getRefusal({ rdbHeader: "REDIS0012", serverVersion: "7.4.1" });
  expect(message).toContain(
    "the installed server (7.0.15) cannot load the format of the existing data; nothing was changed",
  );
  expect(message).toContain("redis-master: its data has the RDB format REDIS0012, written by Redis 7.4.1");
  expect(message).toContain("reinstall Redis 7.4.1, then run `vedette up`; the data is intact");
  expect(getRefusal({ rdbHeader: "VALKEY080", serverVersion: "9.0.0" })).toContain("reinstall Valkey 9.0.0");
  expect(getRefusal({ rdbHeader: "REDIS0012" })).toContain("reinstall the newer version");
});

it.each(["docker", "kubernetes"] as const)("suggests the previous image with runtime %s", (runtime) => {
  const format = { rdbHeader: "REDIS0012", serverVersion: "7.4.1" };
  expect(getRefusal(format, INSTALLED, { ...topology, runtime })).toContain("set images.redis back to");
});

it("refuses a multi-part AOF for a Redis older than 7, which would start empty", () => {
  const old = { version: "6.2.14", unsupportedFormats: new Set<string>() };
  expect(getRefusal({}, old)).toContain(
    "its append-only file uses the multi-part format of Redis 7, written by Redis 7.0.15",
  );
  expect(getRefusal({ isMultiPartAof: false }, old)).toBeNull();
});

it("allows all other formats", () => {
  expect(getRefusal({})).toBeNull();
  expect(getRefusal({ rdbHeader: null, serverVersion: null })).toBeNull();
  expect(getRefusal({ serverVersion: "7.2.4" })).toBeNull();
});
