import { expect, it } from "vitest";
import { createHostFacts, createTestDeployment } from "../../../test/support/host-facts.ts";
import type { CliOptions } from "../../terminal/options.ts";
import { confirmS3Credentials } from "./deploy-command.ts";
import type { Preflight } from "./preflight.ts";
import type { WorkstationInvocation } from "../../terminal/command.ts";

const S3_WARNING = "replaces the S3 credentials on hosts a, b, c";

/** Confirms a deployment of `environment` without a terminal, and returns the answer and the output. */
async function confirmDeployment(environment: string, options: CliOptions) {
  const deployment = { ...createTestDeployment("backup: { s3: { url: s3://backups } }"), environment };
  const { topology } = deployment;
  const facts = { ...createHostFacts(), contents: { environment: "current" } };
  const hosts = ["a", "b", "c"].map((name) => ({ name, facts, deployed: topology }));
  const lines: string[] = [];
  const io = { log: (line: string) => void lines.push(line), interactive: false };
  const isConfirmed = await confirmS3Credentials(
    { io, options, topology } as unknown as WorkstationInvocation,
    { deployment, hosts } as unknown as Preflight,
  );
  return { isConfirmed, output: lines.join("\n") };
}

it("requires a confirmation only if the S3 credentials change", async () => {
  await expect(confirmDeployment("other", {})).rejects.toThrow(S3_WARNING);
  expect(await confirmDeployment("current", {})).toEqual({ isConfirmed: true, output: "" });
});

it("warns about new S3 credentials with --yes", async () => {
  expect(await confirmDeployment("other", { yes: true })).toEqual({
    isConfirmed: true,
    output: expect.stringContaining(S3_WARNING),
  });
});
