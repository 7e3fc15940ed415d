import { advise, setting } from "../../base/remedy.ts";
import { RUNTIME_TRAITS } from "../runtime-traits.ts";
import { getDirectiveValue, type Topology } from "../topology.ts";
import { findConfigKeyForDirective, type ValidationRuleContext } from "./validation-rule.ts";

/** The directives with which a replica keeps exactly its master's data. */
const REQUIRED_DIRECTIVES = ["replica-read-only", "replica-ignore-maxmemory"];

/** Checks that a standby can read its source's archive, keep a complete copy, and archive after its promotion. */
export function checkStandby(topology: Topology, { problems, oncePerKey }: ValidationRuleContext): void {
  const { standby, runtime, backup, redis } = topology;
  if (standby === null) return;
  const { supportsStandby, spansHosts } = RUNTIME_TRAITS[runtime];
  if (!supportsStandby)
    problems.error("standby", `is not supported with runtime ${runtime}`, {
      hint: "run the standby with local processes, on Linux hosts or on Kubernetes",
    });
  if (spansHosts && backup.s3 === null)
    problems.error("standby", "needs the bucket that has the source's archive", {
      hint: advise`copy ${setting("backup.s3")} from the source's file`,
    });
  if (!backup.pointInTime)
    problems.error("standby", "needs its own archive after a promotion", {
      hint: advise`set ${setting("backup.pointInTime", "true")}; nothing is archived until then`,
    });
  if (redis.nodes.length < 2)
    problems.error("standby", "needs two data nodes, so that one keeps its data while the other reloads", {
      hint: "add a replica",
    });
  for (const node of redis.nodes)
    for (const name of REQUIRED_DIRECTIVES) {
      const key = findConfigKeyForDirective(node, name);
      if (key !== null && getDirectiveValue(node, name)?.toLowerCase() === "no")
        oncePerKey.error(key, "would let a standby's data differ from its source's", { hint: "remove it" });
    }
}
