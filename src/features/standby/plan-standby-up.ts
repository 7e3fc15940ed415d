import { createRefusalError, UsageError } from "../../base/errors.ts";
import { advise, CONFIG_FILE, setting, vedette } from "../../base/remedy.ts";
import type { StandbyRecord } from "../../cluster/standby/standby-status.ts";
import { listAllNodes, type NodeId, type Topology } from "../../config/topology.ts";
import type { ConfirmationPrompt } from "../../engine/operation.ts";
import type { Step, StepKind } from "../../engine/steps.ts";
import type { RiskConsent } from "../lifecycle/eviction-check.ts";

/**
 * What `up` does with a cluster.
 *
 * - `ordinary`: it is no standby. A promoted cluster stays one as long as `standby.of` is unchanged.
 * - `follow`: it starts as the standby that it is
 * - `convert`: it becomes a standby, or changes its source
 */
export type UpMode = "ordinary" | "follow" | "convert";

/** @throws {VedetteError} if only a promotion can continue from this state */
export function selectUpMode({ name, standby }: Topology, record: StandbyRecord | null): UpMode {
  const action = `starting cluster ${name}`;
  if (record?.phase === "detaching" || record?.phase === "starting")
    throw createRefusalError(`${action}: its promotion is unfinished`, advise`run ${vedette`promote`}`);
  if (standby !== null && standby.of !== record?.of) return "convert";
  if (record === null || record.phase === "promoted") return "ordinary";
  if (standby !== null) return record.phase === "following" ? "follow" : "convert";
  throw createRefusalError(
    `${action}: it is a standby of ${record.source}, but vedette.yaml has no standby section`,
    advise`put ${setting("standby.of", record.of)} back into ${CONFIG_FILE}; only ${vedette`promote`} ends a standby`,
  );
}

/**
 * Describes what a conversion does to a cluster that has data.
 *
 * @param isStandby true if that data is another source's, of which no node keeps a copy
 */
export function describeDataReplacement({ name }: Topology, source: string, isStandby: boolean): string {
  return `${name} will reject all writes, and its data will be replaced with that of ${source}.${isStandby ? "" : " Each node keeps its present data as a safety copy."}`;
}

/**
 * Returns the question before a conversion replaces data. `--yes` alone is no answer, because a script passes it whatever the
 * file says.
 *
 * @param loss the sentences that describe the replacement
 * @param other another question of the same command
 * @throws {UsageError} if the user has not passed `--replace-data`, and cannot be asked
 */
export function createReplacementPrompt(
  { name }: Topology,
  loss: string,
  consent: RiskConsent | undefined,
  other: ConfirmationPrompt | null = null,
): ConfirmationPrompt {
  if (consent?.canAsk === true || consent?.mayReplaceData === true)
    return { text: other === null ? loss : `${loss} ${other.text}`, answer: "name" };
  throw new UsageError(
    `applying vedette.yaml to ${name}: standby.of makes it a standby, and --yes alone does not confirm that\n  ${loss}\n  nothing was changed`,
    {
      next: advise`to keep the data, remove ${setting("standby.of")} from ${CONFIG_FILE} or give it its previous value; to replace it, run ${vedette`up --replace-data --yes`}`,
    },
  );
}

/** The steps of an ordinary start that need neither a master nor Sentinels. */
const KEPT_STEPS: readonly StepKind[] = [
  "bind-state-dir",
  "prepare",
  "start",
  "stop",
  "start-supervisor",
  "await-supervisor",
  "reconfigure",
  "prepare-aux-services",
  "start-aux-service",
  "reload-aux-service",
  "await-aux-services",
];

/**
 * Turns the plan of an ordinary start into that of a standby. The Sentinels get their configuration, but do not start.
 *
 * @param excluded the nodes on hosts that the operator has excluded
 */
export function planStandbyStart(
  topology: Topology,
  ordinary: readonly Step[],
  record: StandbyRecord,
  excluded: ReadonlySet<NodeId> = new Set(),
): Step[] {
  const isSentinel = (id: NodeId): boolean => topology.sentinel.nodes.some((node) => node.id === id);
  const nodes = listAllNodes(topology).flatMap(({ id }) => (excluded.has(id) ? [] : id));
  const steps = ordinary.flatMap((step): Step[] => {
    if (step.do === "set-desired-state")
      return [{ ...step, nodes: step.nodes.filter((id) => !isSentinel(id)) }];
    return KEPT_STEPS.includes(step.do) && !(step.do === "start" && isSentinel(step.node)) ? [step] : [];
  });
  // A node needs its directory before the marker, and the marker before any process may start it.
  const marking: Step[] = [
    { do: "mark-standby", nodes, marker: { state: "following", of: record.of } },
    ...(record.phase === "following"
      ? []
      : ([
          { do: "reset-archive" },
          { do: "record-standby", record: { ...record, phase: "following" } },
        ] as const)),
  ];
  const at = steps.findIndex((step) => step.do === "set-desired-state");
  return steps.toSpliced(at, 0, ...marking);
}
