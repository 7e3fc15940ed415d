import { expect, it } from "vitest";
import { createHostFacts } from "../../../test/support/fixtures/host-facts.ts";
import { parseTestTopology } from "../../../test/support/fixtures/topology-text.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { listHostsWithDetectedAddress } from "./deployed-config.ts";
import { createDeployment } from "./preflight.ts";
import { checkDetectedAddresses } from "./public-addresses.ts";

/** Checks a file whose first host has this entry, and accepts SSH at `sshAddress`. */
function check(entry: string, sshAddress: string) {
  const text = `name: shop\nhosts: [${entry}, b, c]\n`;
  const { topology } = parseTestTopology(text);
  const host = { name: "a", facts: { ...createHostFacts(), sshAddress }, deployed: null };
  const target = createDeployment(topology, [host], {}, text).topology;
  return checkDetectedAddresses(target, listHostsWithDetectedAddress(topology, text));
}

it.each(["203.0.113.1", "172.32.0.1", "2001:db8::1"])(
  "refuses the public SSH address %s, and accepts the advised entry",
  (address) => {
    const [problem, ...others] = check("a", address);
    expect([problem?.message, others]).toEqual([expect.stringContaining(`public address ${address}`), []]);
    expect(check(/\{.*\}/.exec(formatAdvice(problem!.next!))![0], address)).toEqual([]);
  },
);

it("refuses a public address that is only the SSH destination", () => {
  expect(check("{ ssh: admin@203.0.113.1, name: a }", "203.0.113.1")).toHaveLength(1);
});

it.each(["10.0.0.1", "172.31.0.1", "192.168.1.1", "100.100.0.1", "fd00::1"])(
  "accepts the private SSH address %s",
  (address) => expect(check("a", address)).toEqual([]),
);

it.each(["address", "bind"])("accepts a public SSH address if the entry sets %s", (key) => {
  expect(check(`{ ssh: a, ${key}: 10.0.0.1 }`, "203.0.113.1")).toEqual([]);
});
