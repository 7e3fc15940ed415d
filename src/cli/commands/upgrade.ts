import { statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { buildName } from "../../cluster/build.ts";
import { UsageError, VedetteError } from "../../errors.ts";
import type { Context } from "../../operations/context.ts";
import { imageOf, VERSION, withServer } from "../../operations/named-server.ts";
import { upgradeVerb, type Upgraded, type UpgradePlan } from "../../operations/upgrade.ts";
import { RAN_BEFORE } from "../../runtimes/notes.ts";
import { lookUp } from "../../runtimes/state/binaries.ts";
import { assertTrustedPrograms } from "../../runtimes/state/trusted-programs.ts";
import { carryOut } from "../carry-out.ts";
import type { Invocation } from "../command.ts";
import { contextOf, openToStart } from "../open.ts";
import type { Options } from "../options.ts";
import { interruptible } from "../io.ts";
import { formatPreflight, parseAccepted, reportPreflightRefusal } from "../preflight.ts";

export async function run(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const ctx = await openToStart(io, options);
  const first = "waits for the node under way, and restarts no other";
  const screens = {
    plan,
    result,
    interrupt: () => interruptible(io, `upgrading ${ctx.topology.name}`, first),
  };
  const request = { back: options.back === true, accept: parseAccepted(options) };
  if (options.to === undefined && !request.back)
    return reportPreflightRefusal(
      invocation,
      ctx.topology.name,
      carryOut(invocation, ctx, upgradeVerb, request, screens),
    );
  refuseBoth(options);
  const { topology, write } = withServer(ctx.topology, await programs(ctx, options));
  const verb: typeof upgradeVerb = {
    ...upgradeVerb,
    run: (...given) => {
      // Not before all is seen to be well, and a person has agreed.
      write();
      return upgradeVerb.run(...given);
    },
  };
  const command = carryOut(invocation, contextOf(io, options, topology), verb, request, screens);
  return reportPreflightRefusal(invocation, topology.name, command);
}

export function refuseBoth({ to, back }: Options): void {
  if (to !== undefined && back === true) throw new UsageError("upgrade takes --to or --back, and not both");
}

/** The programs that the file is to name: a directory of programs, or an image. Null: what is on PATH. */
async function programs(ctx: Context, { to }: Options): Promise<string | null> {
  const { topology, runtime } = ctx;
  if (to !== undefined)
    return topology.runtime === "docker" ? imageOf(topology, to) : unlessOnPath(directoryOf(to));
  const before = await runtime.store.read(RAN_BEFORE);
  if (before === null)
    throw new VedetteError(`going back with ${topology.name}: no upgrade is written down`, {
      next: "install the old package, or put the old image back, then vedette upgrade",
    });
  return unlessOnPath(before.by);
}

function unlessOnPath(programs: string): string | null {
  const installed = lookUp("redis-server", process.env);
  return installed !== null && dirname(installed) === programs ? null : programs;
}

function directoryOf(to: string): string {
  const path = resolve(to);
  const stat = statSync(path, { throwIfNoEntry: false });
  const directory = stat?.isDirectory() === false ? dirname(path) : path;
  if (lookUp("redis-server", { PATH: directory }) !== null) {
    // A directory that is also on PATH is not written to `programs`, so that key's check would miss it.
    assertTrustedPrograms(directory);
    return directory;
  }
  throw new UsageError(`upgrading to ${to}: there is no redis-server`, {
    next: `${VERSION.test(to) ? "install that version, then vedette upgrade; or " : ""}name the directory that has it, such as /opt/redis-8/bin; what is installed needs no --to`,
  });
}

function plan({ from, to, away, handsOver, preflight }: UpgradePlan): string {
  const lines = [
    ...(preflight === null ? [] : [formatPreflight(preflight)]),
    ...away.map((node) => `${node}  does not run → ${to.version}`),
    ...from.map((each) => `${each.node}  ${buildName(each, to)} → ${buildName(to, each)}`),
  ];
  if (handsOver !== null) lines.push(`before the turn of ${handsOver} another node takes over as master`);
  return lines.join("\n");
}

function result({ restarted, to, master, seconds }: Upgraded): string {
  if (restarted.length === 0) return `all nodes run what is installed: ${to.product} ${to.version}`;
  return `${restarted.length} nodes run ${to.product} ${to.version} now, after ${seconds.toFixed(1)} s; ${master ?? "nobody"} is master`;
}
