import { describe } from "vitest";
import { behindJson, hostContract } from "../kit/host-contract.ts";
import { LiveCluster } from "../kit/live-cluster.ts";
import { seldomTogether } from "../kit/seldom.ts";

// A fault that keeps this from passing would keep nodes from being on other machines.
describe("a host of processes behind a wire", () => hostContract(() => LiveCluster.create(), behindJson));

seldomTogether("a host of processes", () => hostContract(() => LiveCluster.create()));
