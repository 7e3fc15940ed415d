import { testReplication } from "./test-replication.ts";
import type { Invocation } from "../../terminal/command.ts";
import { printJson } from "../../terminal/io.ts";
import { openContext } from "../../terminal/open-context.ts";
import { renderReplicationTestResult } from "./render-replication-test.ts";

/**
 * Implements `vedette test-replication`: writes to the master and times the write's arrival at each replica.
 * Returns 1 if the test fails.
 */
export async function runTestReplicationCommand({ io, options }: Invocation): Promise<number> {
  const test = await testReplication(openContext(io, options));
  if (options.json) printJson(io, { schema: 1, ...test });
  else io.out(renderReplicationTestResult(test, io.colors));
  return test.ok ? 0 : 1;
}
