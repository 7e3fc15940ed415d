import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { listKnownDirectives } from "./directives.ts";
import { parseTopology } from "./load-topology.ts";
import { TopologyError } from "./config-problems.ts";
import { listConfigKeys } from "./config-schema.ts";

const load = (text: string) => parseTopology(text, "/srv/app/vedette.yaml", "vedette.yaml");

describe("loading arbitrary input", () => {
  const leaf = fc.oneof(
    fc.constantFrom(
      "5s",
      "1ms",
      "256mb",
      "0.0.0.0",
      "127.0.0.1",
      "store",
      "yes",
      "redis-slave-1",
      "",
      "../x",
      "::",
    ),
    fc.string(),
    fc.integer(),
    fc.double(),
    fc.boolean(),
    fc.constant(null),
  );
  const KEYS =
    "name redis sentinel nodes config port bind announce replicas count quorum downAfter periods ping security " +
    "passwordFile profile size logs stateDir redis-master redis-slave-2 redis-sentinel-1 save user __proto__";
  const key = fc.oneof(fc.constantFrom(...KEYS.split(" ")), fc.string());
  /**
   * Generates known keys with arbitrary values, which reach later validation stages than random documents do.
   */
  const arbitraryMapping = (keys: readonly string[], value: fc.Arbitrary<unknown>) =>
    fc.dictionary(fc.constantFrom(...keys), value, { maxKeys: 5 });
  const value = fc.oneof(leaf, fc.array(leaf, { maxLength: 3 }));
  const arbitrarySection = (kind: "redis" | "sentinel", ids: string[]) => {
    const config = arbitraryMapping(listKnownDirectives(kind), value);
    const node = fc.record(
      { port: value, bind: value, announce: value, dataDir: value, config },
      { requiredKeys: [] },
    );
    const nodes = arbitraryMapping(ids, node);
    return fc
      .tuple(
        arbitraryMapping(listConfigKeys([kind]), value),
        fc.record({ config, nodes }, { requiredKeys: [] }),
      )
      .map(([settings, nested]) => ({ ...settings, ...nested }));
  };
  const structuredDocument = fc
    .tuple(
      arbitraryMapping(listConfigKeys([]), value),
      fc.record(
        {
          redis: arbitrarySection("redis", ["redis-master", "redis-slave-1"]),
          sentinel: arbitrarySection("sentinel", ["redis-sentinel-1"]),
        },
        { requiredKeys: [] },
      ),
    )
    .map(([settings, nested]) => ({ ...settings, ...nested }));
  const document = fc.letrec<{ node: unknown }>((tie) => ({
    node: fc.oneof(
      { depthSize: "medium" },
      leaf,
      fc.array(tie("node"), { maxLength: 4 }),
      fc.dictionary(key, tie("node"), { maxKeys: 6 }),
    ),
  })).node;

  /** Asserts that loading either succeeds or throws a `TopologyError` with one line per problem. */
  function expectTopologyOrProblems(text: string): void {
    try {
      load(text);
    } catch (error) {
      if (!(error instanceof TopologyError)) throw error;
      expect(error.problems.length).toBeGreaterThan(0);
      expect(error.message.split(/[\n\u2028\u2029]/)).toHaveLength(error.problems.length);
    }
  }

  it("returns a topology or a list of problems for random documents", async () => {
    await fc.assert(
      fc.property(document, (value) => expectTopologyOrProblems(JSON.stringify(value))),
      { numRuns: 400 },
    );
  });

  it("returns a topology or a list of problems for known keys with random values", async () => {
    await fc.assert(
      fc.property(structuredDocument, (value) => expectTopologyOrProblems(JSON.stringify(value))),
      { numRuns: 500 },
    );
  });

  it("returns a topology or a list of problems for malformed YAML", async () => {
    const piece = fc.constantFrom(
      "redis:",
      "\n",
      "  ",
      "- ",
      "[",
      "{",
      "}",
      "]",
      ": ",
      "&a ",
      "*a",
      "!!",
      "|",
      "\t",
      '"',
      "5s",
    );
    await fc.assert(
      fc.property(fc.array(fc.oneof(piece, fc.string()), { maxLength: 30 }), (pieces) =>
        expectTopologyOrProblems(pieces.join("")),
      ),
      { numRuns: 400 },
    );
    expectTopologyOrProblems("[".repeat(100_000));
    expectTopologyOrProblems(
      "a: &a [1]\nb: &b [*a,*a,*a,*a,*a,*a,*a,*a]\nc: &c [*b,*b,*b,*b,*b,*b]\nd: [*c,*c,*c,*c,*c,*c,*c,*c]\n",
    );
    expectTopologyOrProblems("a: &a [*a]\n");
  });
});
