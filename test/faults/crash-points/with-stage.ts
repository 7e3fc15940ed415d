import type { WorkloadShape } from "../../workload/application.ts";
import { RecordingClients } from "../../workload/recording-clients.ts";
import { Checker } from "../checker/checker.ts";
import type { TrialContext } from "../trial-results.ts";
import type { ProcessCluster } from "./process-cluster.ts";
import type { Stage } from "./scenario.ts";

export interface StageSettings {
  /** A cluster that has not started yet. */
  cluster: ProcessCluster;
  context: TrialContext;
  random: () => number;
  workload?: Partial<WorkloadShape>;
}

/** Starts a cluster and its checker, passes them to `use`, and then destroys the cluster. */
export async function withStage<T>(settings: StageSettings, use: (stage: Stage) => Promise<T>): Promise<T> {
  const { cluster, context, random, workload } = settings;
  const cleanups = [() => cluster.destroy(context.artifactDir)];
  try {
    await cluster.start();
    const checker = await Checker.create(cluster, context, random, new RecordingClients(cluster, workload));
    cleanups.push(() => checker.stop());
    return await use({ cluster, checker, random, onCleanup: (cleanUp) => void cleanups.push(cleanUp) });
  } finally {
    await Promise.all(cleanups.map((cleanUp) => cleanUp()));
  }
}
