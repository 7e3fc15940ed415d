import type { Invocation } from "../../terminal/command.ts";
import { openPasswordOptionalContext } from "../../terminal/open-context.ts";
import { assertNotReplaced } from "../../data/archive/takeover/take-over.ts";

/** Refuses a command if another cluster has replaced this one. The command itself reports any problem with the configuration. */
export async function assertCommandNotReplaced({ io, options }: Invocation, command: string): Promise<void> {
  const ctx = openPasswordOptionalContext(io, options, undefined, () => {});
  await assertNotReplaced(ctx, `running ${command} for ${ctx.topology.name}`);
}
