import { expect, it, onTestFinished, vi } from "vitest";
import { PROGRAM_VARIABLE } from "../../../base/program-name.ts";
import { vedette } from "../../../base/remedy.ts";
import { assertPreflightPassed } from "./preflight-refusal.ts";
import type { PreflightReport } from "./preflight-report.ts";

it("suggests a fix for the cluster that the user has selected", () => {
  vi.stubEnv(PROGRAM_VARIABLE, "vedette\t-f\tshop.yaml");
  onTestFinished(() => void vi.unstubAllEnvs());
  const blockers = [{ reason: "the release is too old", remedy: vedette`clean`, accept: null }];
  expect(() => assertPreflightPassed("adopting", { blockers } as unknown as PreflightReport)).toThrow(
    "fix: `vedette -f shop.yaml clean`",
  );
});
