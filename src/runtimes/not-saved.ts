import { VedetteError } from "../errors.ts";
import type { NodeId } from "../topology/model.ts";

/** A node that did not end when it was told to: killing it would lose what it holds. `more` is said behind that. */
export function notSaved(id: NodeId, deadlineMs: number, more = ""): VedetteError {
  return new VedetteError(
    `stopping ${id}: it did not end within ${deadlineMs} ms, and killing it would lose what it has not saved${more}`,
    { next: `fix what keeps it from saving, or accept the loss with \`vedette stop ${id} --force\`` },
  );
}
