import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/kit/cluster.ts";
import { tryAcquireLock, isLockAcquired } from "./claims.ts";
import { getStatePaths } from "./paths.ts";
import { updateDesiredState, readDesiredState } from "./supervision.ts";

it("a node that an operation has stopped for now is meant to be up again once that has ended, however it ended", () => {
  const { topology } = buildDefaultCluster();
  const paths = getStatePaths({ ...topology, stateDir: mkdtempSync(join(tmpdir(), "vedette-wishes-")) });
  const startOperation = (name: string) => {
    const lock = tryAcquireLock(paths.lockDir("operation"), name, 1_000, "change");
    if (!isLockAcquired(lock)) throw new Error(`held by ${lock.name}`);
    return lock;
  };
  const restart = startOperation("restart a");
  updateDesiredState(paths, { a: "down-for-now", b: false });
  expect(readDesiredState(paths)).toEqual({ a: false, b: false });
  restart.release();
  expect(readDesiredState(paths)).toEqual({ a: true, b: false });
  // Nor does the next one take it for stopped, or make it so by what it notes of others.
  startOperation("start b");
  updateDesiredState(paths, { b: true });
  expect(readDesiredState(paths)).toEqual({ a: true, b: true });
});
