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

it("is done when every pod is new and ready, and not by the word of before the change", () => {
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

it("counts the pods of a Deployment, which has the old one until the new one is ready", () => {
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

it("tells what keeps a pod from starting, and nothing of one that takes its time", () => {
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
    "b: cannot get the image redis:7.4.2",
    "c: no machine takes it: 0/3 nodes are available",
  ]);
});

it("finds pods that cannot start and are to be otherwise by now: Kubernetes would wait for them for ever", () => {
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
