import { statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { formatBuildName } from "../../cluster/versions/server-build.ts";
import { UsageError, VedetteError } from "../../base/errors.ts";
import { advise, CONFIG_FILE, vedette } from "../../base/remedy.ts";
import type { Context } from "../../engine/context.ts";
import {
  resolveUpgradeImage,
  VERSION_TAG_PATTERN,
  prepareServerVersionChange,
} from "../lifecycle/server-version.ts";
import { upgradeOperation, type UpgradeResult, type UpgradePlan } from "./upgrade.ts";
import { PREVIOUS_BINARY_RECORD } from "../../state/state-records.ts";
import { findOnPath, assertTrustedBinaries } from "../../runtimes/control-plane/processes/binaries.ts";
import { runOperationInCli } from "../../terminal/run-operation.ts";
import type { Invocation } from "../../terminal/command.ts";
import { createCliContext, openContextForPlan, withGeneratedSecrets } from "../../terminal/open-context.ts";
import type { CliOptions } from "../../terminal/options.ts";
import { createInterruptAbortSignal } from "../../terminal/io.ts";
import { formatPreflight, parseAcceptedRisks, reportPreflightRefusal } from "./preflight/render-preflight.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";

/**
 * Implements `vedette upgrade`: restarts the nodes one at a time on another Redis version. With `--target` or
 * `--rollback`, also updates the configuration file.
 */
export async function runUpgradeCommand(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const ctx = await openContextForPlan(io, options);
  const interruptMessage = "waiting for the current node to finish; no other node will be restarted";
  const presenter = {
    plan: renderUpgradePlan,
    result: renderUpgradeResult,
    createSignal: () => createInterruptAbortSignal(io, `upgrading ${ctx.topology.name}`, interruptMessage),
  };
  const request = { isRollback: options.rollback === true, accept: parseAcceptedRisks(options) };
  if (options.target === undefined && !request.isRollback)
    return reportPreflightRefusal(
      invocation,
      ctx.topology.name,
      runOperationInCli(
        invocation,
        ctx,
        withGeneratedSecrets(invocation, upgradeOperation),
        request,
        presenter,
      ),
    );
  assertSingleUpgradeTarget(options);
  const { topology, write } = prepareServerVersionChange(
    ctx.topology,
    await resolveUpgradeTarget(ctx, options),
  );
  // A host's copy of the file is read-only. The workstation deploys the change, and then runs this command there.
  const isHostCopy = RUNTIME_TRAITS[topology.runtime].deploysOverSsh;
  if (isHostCopy && topology.binaries !== ctx.topology.binaries && options.dryRun !== true)
    throw new UsageError(
      `upgrading ${topology.name}: this changes \`binaries\`, but a host has only a copy of vedette.yaml`,
      {
        next: advise`run the command on a workstation, in the directory of the original ${CONFIG_FILE}`,
      },
    );
  const operation: typeof upgradeOperation = {
    ...upgradeOperation,
    propose: async (...proposeArgs) => {
      const { plan, question } = await upgradeOperation.propose(...proposeArgs);
      return { plan: { ...plan, ...(isHostCopy && { binaries: topology.binaries }) }, question };
    },
    run: (...runArgs) => {
      // Change the configuration file only after the checks have passed and the user has confirmed.
      if (!isHostCopy) write();
      return upgradeOperation.run(...runArgs);
    },
  };
  const command = runOperationInCli(
    invocation,
    createCliContext(io, options, topology),
    withGeneratedSecrets(invocation, operation),
    request,
    presenter,
  );
  return reportPreflightRefusal(invocation, topology.name, command);
}

/** Throws a `UsageError` if both `--target` and `--rollback` are given. */
export function assertSingleUpgradeTarget({ target, rollback }: CliOptions): void {
  if (target !== undefined && rollback === true)
    throw new UsageError("--target and --rollback cannot be used together");
}

/**
 * Returns the binary directory or Docker image to write to the configuration file, or null to use the
 * binaries on PATH.
 */
async function resolveUpgradeTarget(ctx: Context, { target: to }: CliOptions): Promise<string | null> {
  const { topology, runtime } = ctx;
  const server = `${topology.engine}-server`;
  if (to !== undefined) {
    switch (topology.runtime) {
      case "docker":
        return resolveUpgradeImage(topology, to);
      case "local":
      case "hosts":
      case "kubernetes":
        return nullIfOnPath(server, resolveBinaryDirectory(server, to));
    }
  }
  const previous = await runtime.store.read(PREVIOUS_BINARY_RECORD);
  if (previous === null)
    throw new VedetteError(`rolling back ${topology.name}: no previous upgrade is recorded`, {
      next: advise`install the previous package or configure the previous image, then run ${vedette`upgrade`}`,
    });
  return nullIfOnPath(server, previous.by);
}

function nullIfOnPath(server: string, directory: string): string | null {
  const installed = findOnPath(server, process.env);
  return installed !== null && dirname(installed) === directory ? null : directory;
}

function resolveBinaryDirectory(server: string, to: string): string {
  const path = resolve(to);
  const stat = statSync(path, { throwIfNoEntry: false });
  const directory = stat?.isDirectory() === false ? dirname(path) : path;
  if (findOnPath(server, { PATH: directory }) !== null) {
    // A directory that is also on PATH is not written to `binaries`, so that key's check would miss it.
    assertTrustedBinaries(directory);
    return directory;
  }
  throw new UsageError(`upgrading to ${to}: ${server} was not found at this path`, {
    next: advise`${VERSION_TAG_PATTERN.test(to) ? advise`install that version, then run ${vedette`upgrade`}; or ` : ""}pass the directory that contains ${server}, such as /opt/redis-8/bin; omit --target to use the installed version`,
  });
}

function renderUpgradePlan({ from, to, failing, losses, switchoverFrom, preflight }: UpgradePlan): string {
  const lines = [
    ...(preflight === null ? [] : [formatPreflight(preflight)]),
    ...failing.map((node) => `${node}  not running → ${to.version}`),
    ...from.map((build) => `${build.node}  ${formatBuildName(build, to)} → ${formatBuildName(to, build)}`),
  ];
  if (switchoverFrom !== null)
    lines.push(`the master role switches to another node before ${switchoverFrom} is restarted`);
  return [...lines, ...losses].join("\n");
}

function renderUpgradeResult({ restarted, to, master, seconds }: UpgradeResult): string {
  if (restarted.length === 0)
    return `all nodes already run the installed version: ${to.product} ${to.version}`;
  return `${restarted.length} ${restarted.length === 1 ? "node now runs" : "nodes now run"} ${to.product} ${to.version} (took ${seconds.toFixed(1)} s); ${master ?? "no node"} is master`;
}
