import { expect, it } from "vitest";
import { seedCluster } from "../../../test/kit/cluster.ts";
import type { DataFormat } from "../../runtimes/data-format.ts";
import { refuseNewer, type Reader } from "./refuse-start.ts";

const { topology } = seedCluster();
const HERE: Reader = { version: "7.0.15", refuses: new Set(["REDIS0012", "VALKEY080"]) };

function refused(format: Partial<DataFormat>, reader: Reader = HERE, of = topology): string | null {
  const whole = { rdb: "REDIS0010", by: "7.0.15", inParts: true, ...format };
  try {
    refuseNewer(of, reader, [{ node: "redis-master", format: whole }]);
    return null;
  } catch (error) {
    if (!(error instanceof Error && "next" in error)) throw error;
    return `${error.message}\n${String(error.next)}`;
  }
}

it("says who has written data that the server cannot read, and to install that one again", () => {
  const said = refused({ rdb: "REDIS0012", by: "7.4.1" });
  expect(said).toContain("a format that the server (7.0.15) cannot load; nothing was touched");
  expect(said).toContain("redis-master: it has the format REDIS0012, by Redis 7.4.1");
  expect(said).toContain("install Redis 7.4.1 again, then vedette up: the data is well");
  expect(refused({ rdb: "VALKEY080", by: "9.0.0" })).toContain("install Valkey 9.0.0 again");
  expect(refused({ rdb: "REDIS0012" })).toContain("install the newer one again");
  const inDocker = { ...topology, runtime: "docker" as const };
  expect(refused({ rdb: "REDIS0012", by: "7.4.1" }, HERE, inDocker)).toContain("set docker.images.redis to");
});

it("knows that a Redis before 7 would come up empty beside an append-only file in parts", () => {
  const old = { version: "6.2.14", refuses: new Set<string>() };
  expect(refused({}, old)).toContain(
    "its append-only file is in parts, as Redis 7 writes it, by Redis 7.0.15",
  );
  expect(refused({ inParts: false }, old)).toBeNull();
});

it("lets everything else start", () => {
  expect(refused({})).toBeNull();
  expect(refused({ rdb: null, by: null })).toBeNull();
  expect(refused({ by: "7.2.4" })).toBeNull();
});
