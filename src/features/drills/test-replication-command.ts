import type { Colors } from "../../terminal/colors.ts";
import type { Invocation } from "../../terminal/command.ts";
import { printJson } from "../../terminal/io.ts";
import { openContext } from "../../terminal/open-context.ts";
import { renderTable, TERMINAL_WIDTH, wrapText, alignRight } from "../../terminal/table.ts";
import { testReplication, type ReplicationTestResult } from "./test-replication.ts";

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

/**
 * Renders `vedette test-replication`: how long the write took to reach each replica, and which replicas did
 * not receive it.
 */
export function renderReplicationTestResult(test: ReplicationTestResult, colors: Colors): string {
  const { wait } = test;
  const rows = [
    [test.master, "write acknowledged", formatMs(test.writeMs)],
    [
      test.master,
      `${wait.acknowledged} of ${wait.requested} replicas confirmed the write (WAIT)`,
      formatMs(wait.ms),
    ],
    ...test.replicas.map((read) =>
      read.ok
        ? [read.node, "write received", formatMs(read.ms)]
        : [read.node, colors.red("write not received"), "-"],
    ),
  ];
  const reached = test.replicas.filter((read) => read.ok).length;
  const summary = `${reached} of ${test.replicas.length} replicas received the write from ${test.master}`;
  return [
    ...renderTable(["NODE", "RESULT", alignRight("AFTER")], rows),
    "",
    ...test.replicas.flatMap(({ node, reason }) =>
      reason === null ? [] : wrapText(`${node}: ${reason}`, TERMINAL_WIDTH),
    ),
    test.ok ? colors.green(summary) : colors.red(summary),
    test.deleted
      ? "the test key was deleted"
      : colors.yellow(`the test key ${test.key} may still exist; it expires within a minute`),
    "",
  ].join("\n");
}

/**
 * Formats a duration in ms, with two decimals below 100 ms, because replication on one host takes less than a
 * millisecond.
 */
function formatMs(ms: number | null): string {
  if (ms === null) return "-";
  return `${ms.toFixed(ms < 100 ? 2 : 0)} ms`;
}
