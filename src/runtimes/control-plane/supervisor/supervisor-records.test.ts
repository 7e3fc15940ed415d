import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../../test/support/fixtures/cluster-builder.ts";
import { tryAcquireLock, isLockAcquired } from "../../../state/file-locks.ts";
import { getStatePaths } from "../../../state/state-paths.ts";
import { updateDesiredState, readDesiredState } from "./supervisor-records.ts";

it("marks a temporarily stopped node as desired again once the operation ends", () => {
  const { topology } = buildDefaultCluster();
  const paths = getStatePaths({
    ...topology,
    stateDir: mkdtempSync(join(tmpdir(), "vedette-desired-state-")),
  });
  const startOperation = (name: string) => {
    const lock = tryAcquireLock(paths.lockDir("operation"), name, 1_000, "change");
    if (!isLockAcquired(lock)) throw new Error(`held by ${lock.name}`);
    return lock;
  };
  const restart = startOperation("restart a");
  updateDesiredState(paths, { a: "temporarily-down", b: false });
  expect(readDesiredState(paths)).toEqual({ a: false, b: false });
  restart.release();
  expect(readDesiredState(paths)).toEqual({ a: true, b: false });
  // A later operation does not mark the node as stopped again, even when it updates other nodes.
  startOperation("start b");
  updateDesiredState(paths, { b: true });
  expect(readDesiredState(paths)).toEqual({ a: true, b: true });
});
