import { expect, it } from "vitest";
import { parseTopology } from "../../topology/load.ts";
import { formatConfigProblem } from "../../topology/problems.ts";
import { checkAnnouncedNames } from "./announced-names.ts";

async function listProblems(yaml: string, address: string | null, code = "ENOTFOUND"): Promise<string[]> {
  const { topology } = parseTopology(yaml, "/srv/app/vedette.yaml", "vedette.yaml");
  const problems = await checkAnnouncedNames(topology, async (name) => {
    if (address === null) throw Object.assign(new Error(`getaddrinfo ${code} ${name}`), { code });
    return address;
  });
  return problems.map(formatConfigProblem);
}

const WITH_PASSWORD = "security: { passwordFile: pw }";

it("is refused once, with its line, where Debian has the machine's name mean another loopback address", async () => {
  const [problem = "", ...others] = await listProblems("name: a\nannounce: vdt-host\n", "127.0.1.1");
  expect(others).toEqual([]);
  expect(problem).toContain("vedette.yaml:2:");
  expect(problem).toContain("announce: means 127.0.1.1 on this machine, where redis-master does not listen");
  expect(problem).toContain('(found "vdt-host")');
});

it("is refused where nobody knows it", async () => {
  const yaml = `redis: { nodes: { redis-slave-1: { announce: gone } } }`;
  expect(await listProblems(yaml, null)).toEqual([
    expect.stringContaining("redis.nodes.redis-slave-1.announce: is a name that this machine does not know"),
  ]);
});

it("is not judged while DNS does not answer, and any other error is told", async () => {
  expect(await listProblems("announce: vdt-host", null, "EAI_AGAIN")).toEqual([]);
  expect(await listProblems("announce: vdt-host", null, "EAI_FAIL")).toEqual([
    expect.stringContaining("does not know: getaddrinfo EAI_FAIL vdt-host"),
  ]);
});

it.each([
  ["the nodes listen there", "announce: vdt-host", "127.0.0.1"],
  ["they listen everywhere", `announce: vdt-host\nbind: 0.0.0.0\n${WITH_PASSWORD}`, "127.0.1.1"],
  ["they listen at a name, too", `announce: vdt-host\nbind: other-name\n${WITH_PASSWORD}`, "127.0.1.1"],
  ["it may be handed on to this machine", "announce: vdt-host", "203.0.113.7"],
  ["it is an address", "announce: 127.0.0.1", null],
  ["nobody has announced one", "", null],
  ["containers have names of their own", "runtime: docker\nannounce: vdt-host", "127.0.1.1"],
])("is taken where %s", async (_, yaml, address) => {
  expect(await listProblems(yaml, address)).toEqual([]);
});
