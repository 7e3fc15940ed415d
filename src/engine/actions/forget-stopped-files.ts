import { describeError } from "../../base/errors.ts";
import type { NodeId } from "../../config/topology.ts";
import { STOPPED_FILES_RECORD } from "../../state/stop-record.ts";
import type { Context } from "../context.ts";

/**
 * Removes a node from the record of the last `down`, once it has started or its data was replaced on purpose. Only reports a
 * failure, because a full disk must not keep the other nodes from starting.
 */
export async function forgetStoppedFiles({ runtime: { store }, report }: Context, id: NodeId): Promise<void> {
  try {
    const { [id]: forgotten, ...others } = (await store.read(STOPPED_FILES_RECORD)) ?? {};
    if (forgotten !== undefined)
      await store.write(STOPPED_FILES_RECORD, Object.keys(others).length === 0 ? null : others);
  } catch (error) {
    report(`could not update the record of the last stop: ${describeError(error)}`, { level: "warn" });
  }
}
