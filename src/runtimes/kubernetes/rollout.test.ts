import type { Deployment, StatefulSet } from "kubernetes-types/apps/v1.d.ts";
import type { Pod } from "kubernetes-types/core/v1.d.ts";
import { expect, it } from "vitest";
import { computeRolloutStatus } from "./rollout.ts";

const createStatefulSet = (status: Partial<NonNullable<StatefulSet["status"]>>): StatefulSet => ({
  kind: "StatefulSet",
  metadata: { generation: 2 },
  spec: { replicas: 3, serviceName: "", selector: {}, template: {} },
  status: { observedGeneration: 2, replicas: 3, currentRevision: "a", updateRevision: "a", ...status },
});

it("is done only when all pods are updated and ready in the current generation", () => {
  expect(computeRolloutStatus([createStatefulSet({ readyReplicas: 3 })])).toMatchObject({
    done: true,
    ready: 3,
    desired: 3,
  });
  expect(computeRolloutStatus([createStatefulSet({ readyReplicas: 2 })]).done).toBe(false);
  expect(computeRolloutStatus([createStatefulSet({ readyReplicas: 3, observedGeneration: 1 })]).done).toBe(
    false,
  );
  expect(
    computeRolloutStatus([createStatefulSet({ readyReplicas: 3, updateRevision: "b", updatedReplicas: 1 })])
      .done,
  ).toBe(false);
  expect(computeRolloutStatus([]).done).toBe(false);
});

it("is not done while a recreated StatefulSet has a pod of an earlier revision", () => {
  const set = { ...createStatefulSet({ readyReplicas: 3 }), metadata: { name: "redis", generation: 2 } };
  const createPod = (revision: string): Pod => ({
    kind: "Pod",
    metadata: {
      labels: { "controller-revision-hash": revision },
      ownerReferences: [{ apiVersion: "apps/v1", kind: "StatefulSet", name: "redis", uid: "" }],
    },
  });
  expect(computeRolloutStatus([set, createPod("a")]).done).toBe(true);
  expect(computeRolloutStatus([set, createPod("a"), createPod("old")]).done).toBe(false);
});

it("is not done while a Deployment still has its old pod", () => {
  const createDeployment = (status: Deployment["status"]): Deployment => ({
    kind: "Deployment",
    metadata: { generation: 1 },
    spec: { replicas: 1, selector: {}, template: {} },
    status: { observedGeneration: 1, readyReplicas: 1, ...status },
  });
  expect(computeRolloutStatus([createDeployment({ replicas: 1, updatedReplicas: 1 })]).done).toBe(true);
  expect(computeRolloutStatus([createDeployment({ replicas: 2, updatedReplicas: 1 })]).done).toBe(false);
  expect(computeRolloutStatus([createDeployment({ replicas: 1, updatedReplicas: 0 })]).done).toBe(false);
});

it("reports why a pod cannot start, and ignores pods that are starting normally", () => {
  const createPod = (name: string, status: Pod["status"]): Pod => ({
    kind: "Pod",
    metadata: { name },
    status: status ?? {},
  });
  const createWaitingStatus = (reason: string, message?: string) => ({
    initContainerStatuses: [
      {
        name: "prepare",
        image: "redis:7.4.2",
        imageID: "",
        ready: false,
        restartCount: 0,
        state: { waiting: { reason, ...(message !== undefined && { message }) } },
      },
    ],
  });
  const { problems } = computeRolloutStatus([
    createPod("a", createWaitingStatus("PodInitializing")),
    createPod("b", createWaitingStatus("ImagePullBackOff", "Back-off")),
    createPod("c", {
      conditions: [{ type: "PodScheduled", status: "False", message: "0/3 nodes are available" }],
    }),
  ]);
  expect(problems).toEqual([
    "b: cannot pull image redis:7.4.2",
    "c: cannot be scheduled: 0/3 nodes are available",
  ]);
});

it("finds outdated pods that cannot start and would block the rollout forever", () => {
  const createOwnedPod = (name: string, revision: string, reason: string): Pod => ({
    kind: "Pod",
    metadata: {
      name,
      labels: { "controller-revision-hash": revision },
      ownerReferences: [{ apiVersion: "apps/v1", kind: "StatefulSet", name: "redis", uid: "" }],
    },
    status: {
      containerStatuses: [
        {
          name: "redis",
          image: "",
          imageID: "",
          ready: false,
          restartCount: 0,
          state: { waiting: { reason } },
        },
      ],
    },
  });
  const redis = { ...createStatefulSet({ updateRevision: "b" }), metadata: { name: "redis", generation: 2 } };
  const { outdated } = computeRolloutStatus([
    redis,
    createOwnedPod("old-and-broken", "a", "ErrImagePull"),
    createOwnedPod("old-and-starting", "a", "PodInitializing"),
    createOwnedPod("new-and-broken", "b", "ErrImagePull"),
  ]);
  expect(outdated).toEqual(["old-and-broken"]);
});
