import areas from "./areas.json" with { type: "json" };

/** An entry of areas.json, which scripts/test.mjs reads too. Each area is a Vitest project and a job of the CI workflow. */
export interface TestArea {
  description: string;
  /** The programs that the area needs besides Redis, by their names in scripts/bootstrap.sh. */
  needs: string[];
  needsRoot?: boolean;
  include: string[];
  exclude?: string[];
  /** How many files run at once, if the default of four would overload two cores. Such an area runs after the others. */
  workers?: number;
  /** A value of `TEST_SERVER`. Such an area repeats files of other areas on that server. */
  server?: string;
  /** A Vitest setup file that replaces programs other than the server. Such an area also repeats files of other areas. */
  setupFile?: string;
}

export const TEST_AREAS: Record<string, TestArea> & { gate: TestArea } = areas;

/** The suites that have their own make targets, because they need other machines or take hours. */
export const SEPARATE_SUITES = {
  kubernetes: "test/kubernetes/*.test.ts",
  hosts: "test/hosts/*.test.ts",
  faults: "test/faults/*.test.ts",
  soak: "test/soak/*.test.ts",
};
