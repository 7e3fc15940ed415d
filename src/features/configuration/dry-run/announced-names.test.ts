import { expect, it } from "vitest";
import { parseTopology } from "../../../config/load-topology.ts";
import { renderAdvice } from "../../../base/remedy.ts";
import { describeConfigProblem } from "../../../config/config-problems.ts";
import { checkAnnouncedNames } from "./announced-names.ts";

async function listProblems(yaml: string, address: string | null, code = "ENOTFOUND"): Promise<string[]> {
  const { topology } = parseTopology(yaml, "/srv/app/vedette.yaml", "vedette.yaml");
  const problems = await checkAnnouncedNames(topology, async (name) => {
    if (address === null) throw Object.assign(new Error(`getaddrinfo ${code} ${name}`), { code });
    return address;
  });
  return problems.map((problem) => renderAdvice(describeConfigProblem(problem)));
}

const WITH_PASSWORD = "security: { passwordFile: pw }";

it("reports once, with the line number, a name that resolves to a different loopback address", async () => {
  const [problem = "", ...others] = await listProblems("name: a\nannounce: vdt-host\n", "127.0.1.1");
  expect(others).toEqual([]);
  expect(problem).toContain("vedette.yaml:2:");
  expect(problem).toContain("announce: resolves to 127.0.1.1 on this host, but redis-master does not listen");
  expect(problem).toContain('(found "vdt-host")');
});

it("reports a name that does not resolve", async () => {
  const yaml = `redis: { nodes: { redis-slave-1: { announce: gone } } }`;
  expect(await listProblems(yaml, null)).toEqual([
    expect.stringContaining("redis.nodes.redis-slave-1.announce: cannot be resolved on this host"),
  ]);
});

it("ignores a temporary DNS failure and reports any other lookup error", async () => {
  expect(await listProblems("announce: vdt-host", null, "EAI_AGAIN")).toEqual([]);
  expect(await listProblems("announce: vdt-host", null, "EAI_FAIL")).toEqual([
    expect.stringContaining("cannot be resolved on this host: getaddrinfo EAI_FAIL vdt-host"),
  ]);
});

it.each([
  ["the nodes listen on its address", "announce: vdt-host", "127.0.0.1"],
  ["the nodes listen on all interfaces", `announce: vdt-host\nbind: 0.0.0.0\n${WITH_PASSWORD}`, "127.0.1.1"],
  [
    "the nodes also bind to a host name",
    `announce: vdt-host\nbind: other-name\n${WITH_PASSWORD}`,
    "127.0.1.1",
  ],
  ["its address may be forwarded to this host", "announce: vdt-host", "203.0.113.7"],
  ["it is an IP address", "announce: 127.0.0.1", null],
  ["it is left at the default", "", null],
  ["the nodes run in a container network", "runtime: docker\nannounce: vdt-host", "127.0.1.1"],
])("accepts the announce setting if %s", async (_, yaml, address) => {
  expect(await listProblems(yaml, address)).toEqual([]);
});
