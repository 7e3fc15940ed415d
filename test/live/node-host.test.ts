import { describe } from "vitest";
import { withJsonSerialization, defineNodeHostContract } from "../kit/host-contract.ts";
import { LiveCluster } from "../kit/live-cluster.ts";
import { describeExtended } from "../kit/seldom.ts";

// Nodes can run on remote hosts only if the contract holds when every call is serialized as JSON.
describe("process host with JSON-serialized calls", () =>
  defineNodeHostContract(() => LiveCluster.create(), withJsonSerialization));

describeExtended("process host", () => defineNodeHostContract(() => LiveCluster.create()));
