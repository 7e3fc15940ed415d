import { deleteObjectsVerb, endPodsVerb, restartPodsVerb } from "../../operations/kubernetes/pods.ts";
import { bringUp, upgradePodsVerb, type Outside } from "../../operations/kubernetes/up.ts";
import { changesOf } from "../../runtimes/kubernetes/deploy.ts";
import { carryOut } from "../carry-out.ts";
import { printRestarted, printRestartPlan, restartRequestOf } from "../commands/restart.ts";
import { refuseBoth } from "../commands/upgrade.ts";
import { json } from "../io.ts";
import { formatPreflight, reportPreflightRefusal } from "../preflight.ts";
import { inPod, notThere, type FromOutside } from "./in-pod.ts";

/** The commands that make, replace and end the objects of a cluster. */

export async function up(outside: FromOutside): Promise<number> {
  const { io, topology, options } = outside;
  if (typeof options.forceMaster === "string")
    throw notThere(
      "up --force-master",
      `once its pods are there: vedette start ${options.forceMaster} --force-master`,
    );
  if (options.steward === false)
    throw notThere("up --no-steward", "leave it out: all commands run in the steward's pod");
  if (options.dryRun === true) {
    const changes = await changesOf(topology);
    if (options.json === true) json(io, { schema: 1, cluster: topology.name, changes });
    else io.out(changes.join("\n") || "Kubernetes has all as vedette.yaml says");
    return 0;
  }
  const isWell = await bringUp(contextOf(outside));
  const shown = await inPod(outside, options.json === true ? ["status", "--json"] : ["status"]);
  return isWell ? shown : 1;
}

export function upgrade(outside: FromOutside): Promise<number> {
  const { options } = outside;
  refuseBoth(options);
  const request = { to: options.to ?? null, back: options.back === true };
  const command = carryOut(outside, contextOf(outside), upgradePodsVerb, request, {
    plan: ({ images, preflight }) =>
      [
        ...(preflight === null ? [] : [formatPreflight(preflight)]),
        ...(images.from === images.to ? [] : [`${images.from} → ${images.to}`]),
      ].join("\n"),
    result: ({ images, healthy }) => `all pods run ${images.to}${unlessWell(healthy)}`,
    failed: ({ healthy }) => !healthy,
  });
  return reportPreflightRefusal(outside, outside.topology.name, command);
}

export function restart(outside: FromOutside): Promise<number> {
  if (outside.options.allAtOnce === true)
    throw notThere("restart --all-at-once", "vedette down, then vedette up");
  return carryOut(outside, contextOf(outside), restartPodsVerb, restartRequestOf(outside), {
    // Kubernetes goes by an order of its own, which is told as it goes.
    ...(outside.options.dryRun === true && { plan: printRestartPlan }),
    result: (result) => printRestarted(result) + unlessWell(result.healthy),
    failed: ({ healthy }) => !healthy,
  });
}

export function down(outside: FromOutside): Promise<number> {
  if (outside.options.force === true)
    throw notThere("down --force", "leave it out: Kubernetes kills what does not end in time");
  return carryOut(outside, contextOf(outside), endPodsVerb, null, {
    plan: () => "the pods of the steward, the Sentinels and the data nodes end; their disks stay",
    result: ({ kept }) => `${outside.topology.name} is down; ${kept}. Start it again: vedette up`,
  });
}

export function clean(outside: FromOutside): Promise<number> {
  const { name } = outside.topology;
  return carryOut(outside, contextOf(outside), deleteObjectsVerb, null, {
    result: ({ deleted }) =>
      deleted.length === 0
        ? `Kubernetes has nothing of ${name} there: nothing to delete`
        : `${name} is gone. A new one: vedette up`,
  });
}

function contextOf({ io, topology }: FromOutside): Outside {
  return { topology, report: (line) => io.note(`  ${line} ...`) };
}

function unlessWell(healthy: boolean): string {
  return healthy ? "" : ", and the cluster is not well: vedette status";
}
