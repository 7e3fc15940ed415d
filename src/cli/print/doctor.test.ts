import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { seedCluster } from "../../../test/kit/cluster.ts";
import { examination, GOOD_HOST } from "../../../test/kit/examination.ts";
import { diagnose } from "../../cluster/doctor/diagnose.ts";
import { checklistJson, productionChecklist } from "../../cluster/doctor/production.ts";
import { diagnosesJson } from "../../operations/doctor.ts";
import { printChecklist, printDiagnoses, printRemedies } from "./doctor.ts";
import { PLAIN } from "./colours.ts";

const golden = (name: string) => new URL(`../../../test/golden/${name}.txt`, import.meta.url).pathname;

const built = seedCluster();
const seen = examination(
  built,
  {
    "redis-slave-1": { settings: { "replica-priority": "0", port: "6380", "tcp-backlog": "511" } },
    "redis-master": {
      bigKeys: { sampled: 40, found: [{ database: 0, key: "cart\u001b]0;gotcha\u0007", bytes: 2e7 }] },
    },
  },
  { host: { ...GOOD_HOST, overcommit: 0, availableBytes: 1_000_000 } },
);
const diagnoses = diagnose(built.topology, built.snapshot, seen);
const items = productionChecklist({
  topology: built.topology,
  snapshot: built.snapshot,
  examination: seen,
  tried: { failover: seen.examinedAt - 86_400_000, restore: null },
});

const DISMISSED = {
  ONE_HOST: { reason: "the second one comes in May", by: "ann", at: Date.UTC(2026, 2, 1) },
};

/** The fields of a table below a heading of docs/json-output.md. */
function documented(heading: string): string[][] {
  const text = readFileSync(new URL("../../../docs/json-output.md", import.meta.url), "utf8");
  const [, after = ""] = text.split(`## \`${heading}\`\n`);
  const [section = ""] = after.split("\n## ");
  const tables = section.split(/\n\n(?=\|)/).slice(1);
  return tables.map((table) => [...table.matchAll(/^\| `([^`]+)`/gm)].map(([, name = ""]) => name));
}

function fieldsOf(value: object): string[] {
  return Object.entries(value).flatMap(([name, field]) =>
    Array.isArray(field) && typeof field[0] === "object"
      ? Object.keys(field[0] as object).map((each) => `${name}[].${each}`)
      : [name],
  );
}

describe("doctor", () => {
  it("says what is wrong, what it means and what mends it, and cannot steer the terminal", async () => {
    const examined = { cluster: "mymaster", diagnoses, fixed: [], dismissed: DISMISSED };
    await expect(printDiagnoses(examined, PLAIN)).toMatchFileSnapshot(golden("doctor"));
  });

  it("shows what it is about to do", () => {
    const text = printRemedies(
      [{ do: "set-config", node: "redis-slave-1", settings: [["save", ""]] }],
      PLAIN,
    );
    expect(text).toContain('  - set save "" at redis-slave-1\n');
  });

  it("walks the checklist for production", async () => {
    await expect(printChecklist("mymaster", items, PLAIN)).toMatchFileSnapshot(golden("doctor-production"));
  });

  it("gives as JSON what docs/json-output.md has", () => {
    const tables = documented("vedette doctor --json");
    expect(tables).toEqual([
      fieldsOf(diagnosesJson({ cluster: "mymaster", diagnoses, fixed: [], dismissed: DISMISSED })),
      fieldsOf(checklistJson("mymaster", items)),
    ]);
  });
});
