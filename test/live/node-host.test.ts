import { describe } from "vitest";
import { withJsonSerialization, defineNodeHostContract } from "../kit/host-contract.ts";
import { LiveCluster } from "../kit/live-cluster.ts";
import { describeExtended } from "../kit/seldom.ts";

// A fault that keeps this from passing would keep nodes from being on other machines.
describe("a host of processes behind a wire", () =>
  defineNodeHostContract(() => LiveCluster.create(), withJsonSerialization));

describeExtended("a host of processes", () => defineNodeHostContract(() => LiveCluster.create()));
