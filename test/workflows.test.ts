import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { parse } from "yaml";
import { readRepoFile } from "./repo-files.ts";

it.each(["Dockerfile", "scripts/bootstrap.sh"])("runs no install scripts of npm packages in %s", (path) => {
  expect(readRepoFile(path).match(/npm ci --.*/g)).toEqual([expect.stringContaining("--ignore-scripts")]);
});

it.each(["release.yml", "run.yml"])("pins every action in %s to a commit", (name) => {
  expect(readRepoFile(`.github/workflows/${name}`)).not.toMatch(/uses: (?!\.\/|\S+@[0-9a-f]{40} # v\d)/);
});

/** Runs the release's push step with stubs for Docker and Helm. Returns its outputs, or null if it fails. */
function runPushStep(helmOutput: string): string | null {
  const { jobs } = parse(readRepoFile(".github/workflows/release.yml")) as {
    jobs: { publish: { steps: { id?: string; run: string }[] } };
  };
  const { run } = jobs.publish.steps.find(({ id }) => id === "push")!;
  const dir = mkdtempSync(join(tmpdir(), "vedette-push-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const stubs = `docker() { if [ "$1" = buildx ]; then echo "Digest:    sha256:aa"; else echo "1.2.3: digest: sha256:cc size: 1"; fi; }; helm() { echo "${helmOutput}" >&2; }`;
  const env = {
    PATH: process.env["PATH"],
    REGISTRY: "example.com",
    RUNNER_TEMP: dir,
    GITHUB_OUTPUT: join(dir, "output"),
    GITHUB_REF_NAME: "v1.2.3",
    GITHUB_REPOSITORY: "Shop/Vedette",
  };
  const { status } = spawnSync("bash", ["-eo", "pipefail", "-c", `${stubs}\n${run}`], { env });
  return status === 0 ? readFileSync(env.GITHUB_OUTPUT, "utf8") : null;
}

it("outputs the lowercase image name and the pushed digests for the attestations", () => {
  expect(runPushStep("Digest: sha256:bb")).toBe(
    "image=example.com/shop/vedette\nimage-digest=sha256:aa\nchart-digest=sha256:bb\n",
  );
});

it("fails the release when a push reports no digest", () => {
  expect(runPushStep("Pushed")).toBeNull();
});
