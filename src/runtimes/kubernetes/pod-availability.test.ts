import type { StatefulSet } from "kubernetes-types/apps/v1.d.ts";
import type { ContainerState, Event, Pod } from "kubernetes-types/core/v1.d.ts";
import { expect, it } from "vitest";
import { evaluatePodAvailability } from "./pod-availability.ts";

const NOW = Date.parse("2026-12-01T12:00:00Z");
const RUNNING = { running: {} };
const INITIALIZING = { waiting: { reason: "PodInitializing" } };

const createSupervisorSet = (replicas: number, existing: number): StatefulSet => ({
  kind: "StatefulSet",
  metadata: { name: "cache-supervisor" },
  spec: { replicas, serviceName: "", selector: {}, template: {} },
  status: { replicas: existing },
});

const createContainer = (name: string, state: ContainerState) => ({
  name,
  state,
  image: "vedette:1",
  imageID: "",
  ready: false,
  restartCount: 1,
});

const createStartedPod = (name: string, container: string, state: ContainerState, ready = "True"): Pod => ({
  kind: "Pod",
  metadata: { name },
  status: {
    phase: "Running",
    conditions: [{ type: "Ready", status: ready }],
    containerStatuses: [createContainer(container, state)],
  },
});

const createPendingPod = (name: string, initState: ContainerState): Pod => ({
  kind: "Pod",
  metadata: { name, uid: `uid-${name}` },
  status: { phase: "Pending", initContainerStatuses: [createContainer("prepare", initState)] },
});

const createEvent = (reason: string, involvedObject: Event["involvedObject"], message: string): Event => ({
  metadata: {},
  reason,
  involvedObject,
  message,
  lastTimestamp: new Date(NOW).toISOString(),
});

const evaluate = (workloads: (StatefulSet | Pod)[], events: Event[] = []) =>
  evaluatePodAvailability("cache", workloads, events, NOW);

it.each([
  [null, [createStartedPod("cache-supervisor-0", "supervisor", RUNNING)]],
  ["the cluster is not deployed in this namespace", []],
  ["it is scaled to zero, for example by vedette down", [createSupervisorSet(0, 0)]],
  ["its pod does not exist", [createSupervisorSet(1, 0)]],
  ["its pod has not started", [createPendingPod("cache-supervisor-0", RUNNING)]],
  ["its container has exited", [createStartedPod("cache-supervisor-0", "supervisor", { waiting: {} })]],
])("reports the supervisor's problem as %j", (problem, workloads) => {
  expect(evaluate(workloads).supervisorProblem).toBe(problem);
});

it("selects a role labeler that is running and ready", () => {
  const unusable = [
    createStartedPod("on-lost-node", "role-labeler", RUNNING, "False"),
    createPendingPod("starting", RUNNING),
    createStartedPod("cache-redis-0", "redis", RUNNING),
  ];
  expect(evaluate(unusable).roleLabelerPod).toBeNull();
  expect(evaluate([...unusable, createStartedPod("new", "role-labeler", RUNNING)]).roleLabelerPod).toBe(
    "new",
  );
});

it("reports the quota that keeps a pod from being created", () => {
  const set = { kind: "StatefulSet", name: "cache-supervisor" };
  const events = [createEvent("FailedCreate", set, 'pods "x" is forbidden: exceeded quota: small')];
  expect(evaluate([createSupervisorSet(1, 0)], events).problems).toEqual([
    "cache-supervisor: Kubernetes refuses to create a pod or claim: exceeded quota: small",
  ]);
});

it("reports a missing Secret once for all pods that still wait for it", () => {
  const message = 'MountVolume.SetUp failed for volume "secrets" : secret "users" not found';
  const events = ["a", "b", "mounted", "predecessor"].map((name) =>
    createEvent("FailedMount", { uid: `uid-${name}` }, message),
  );
  const waiting = ["a", "b", "new"].map((name) => createPendingPod(name, INITIALIZING));
  expect(evaluate([...waiting, createPendingPod("mounted", RUNNING)], events).problems).toEqual([
    'a, b: cannot mount a volume: secret "users" not found',
  ]);
});

it("reports all lines of the error with which an init container has just exited", () => {
  const message = "earlier output\nvedette: 1 problem\n  size: is invalid\n";
  expect(evaluate([createPendingPod("a", { terminated: { exitCode: 1, message } })]).problems).toEqual([
    "a: prepare: 1 problem size: is invalid",
  ]);
});
