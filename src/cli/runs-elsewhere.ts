import type { Topology } from "../topology/model.ts";

/** Thrown by whatever opens a cluster whose nodes cannot be reached from here: `main` has the command carried out there. */
export class RunsElsewhere extends Error {
  constructor(readonly topology: Topology) {
    super(`cluster ${topology.name} is on Kubernetes`);
  }
}
