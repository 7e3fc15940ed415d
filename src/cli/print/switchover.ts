import type { SwitchoverPlan } from "../../operations/plans/plan-switchover.ts";
import type { SwitchoverResult } from "../../operations/switchover.ts";
import { table, right } from "./table.ts";
import type { Colours } from "./colours.ts";
import { printSteps } from "./steps.ts";

/** The plan of a switchover, with the cluster before and after. */
export function printSwitchoverPlan(cluster: string, plan: SwitchoverPlan, colours: Colours): string {
  const { from, to, replicas, steps } = plan;
  const rows = [
    [colours.bold("master"), from, colours.green(to)],
    ["replicas", replicas.before.join(", "), replicas.after.join(", ")],
  ];
  const told = printSteps(`switchover of ${cluster}`, steps, colours);
  return [told, ...table(["", "NOW", "AFTERWARDS"], rows), ""].join("\n");
}

/** The outcome of a switchover: how long writes waited, that none was lost, and who is where. */
export function printSwitchover(result: SwitchoverResult, colours: Colours): string {
  const { from, to, promoted, epoch, epochBefore, durationsMs, pausedMs, offset, demotedAt, lost } = result;
  const rows = [
    [`${to} had every byte (offset ${offset})`, ms(durationsMs.caughtUp)],
    ["a Sentinel accepted", ms(durationsMs.caughtUp + durationsMs.asked)],
    [`${promoted} was promoted`, ms(durationsMs.caughtUp + durationsMs.promoted)],
    [`${from} followed it; writes went on`, ms(pausedMs)],
    ["the other Sentinels and replicas knew", ms(durationsMs.caughtUp + durationsMs.spread)],
  ];
  const proof =
    lost === 0
      ? colours.green("0 acknowledged writes lost: nothing was written while it moved")
      : colours.yellow(
          `the old master went from offset ${offset} to ${demotedAt ?? "unknown"} meanwhile: that no write was lost could not be shown`,
        );
  return [
    "",
    ...table(["FROM THE PAUSE ON", right("AFTER")], rows),
    "",
    `master ${from} → ${colours.bold(promoted)}, config epoch ${epochBefore ?? "-"} → ${epoch}`,
    `writes paused ${ms(pausedMs)}`,
    proof,
    "",
  ].join("\n");
}

function ms(value: number): string {
  return `${Math.round(value)} ms`;
}
