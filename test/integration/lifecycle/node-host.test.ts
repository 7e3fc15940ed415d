import { describe } from "vitest";
import { withJsonSerialization, defineNodeHostContract } from "../../support/hosts/host-contract.ts";
import { LiveCluster } from "../../support/live-cluster.ts";

// Nodes can run on remote hosts only if the contract holds when every call is serialized as JSON.
describe("process host with JSON-serialized calls", () =>
  defineNodeHostContract(() => LiveCluster.create(), withJsonSerialization));

describe("process host", () => defineNodeHostContract(() => LiveCluster.create()));
