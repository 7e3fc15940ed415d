import * as z from "zod";
import { tryOrNull, UsageError } from "../../base/errors.ts";
import { BUILD, isLaterBuild } from "../../base/version.ts";
import {
  createLaterFormatError,
  FIRST_RELEASED_FORMAT,
  STATE_FORMAT_VERSION,
} from "../../state/state-format.ts";

/** The file in a host's configuration directory that names the deployed Vedette. The first release wrote none. */
export const BUILD_FILE = "build.json";
export const BUILD_FILE_CONTENT = `${JSON.stringify({ build: BUILD, format: STATE_FORMAT_VERSION })}\n`;

/** The variable in which a workstation tells a host its state format. */
export const FORMAT_VARIABLE = "VEDETTE_STATE_FORMAT";

const buildFileSchema = z.object({ build: z.string(), format: z.int() });

interface HostFiles {
  name: string;
  facts: { contents: Record<string, string | undefined> };
}

/**
 * Describes the downgrade that deploying this Vedette would be, or returns null if it is none.
 * @throws {UsageError} if this Vedette cannot read the state of a host
 */
export function checkDowngrade(hosts: readonly HostFiles[], ownBuild = BUILD): string | null {
  const deployed = hosts.flatMap(({ name, facts }) => {
    const { data } = buildFileSchema.safeParse(
      tryOrNull((): unknown => JSON.parse(facts.contents[BUILD_FILE] ?? "")),
    );
    return data === undefined ? [] : { name, ...data };
  });
  for (const { name, build, format } of deployed)
    if (format > STATE_FORMAT_VERSION)
      throw createLaterFormatError(`deploying to host ${name}`, format, build);
  const later = deployed.find(({ build }) => isLaterBuild(build, ownBuild));
  return later === undefined ? null : `this downgrades Vedette from ${later.build} to ${ownBuild}`;
}

/** Stops a workstation of the first release, which does not run `checkDowngrade`, before it replaces this host's Vedette. */
export function assertWorkstationReadsState(env: NodeJS.ProcessEnv): void {
  const format = Number(env[FORMAT_VARIABLE] ?? FIRST_RELEASED_FORMAT);
  if (format < STATE_FORMAT_VERSION)
    throw new UsageError(
      `refusing a downgrade: the workstation's Vedette reads state format ${format}, and the cluster has format ${STATE_FORMAT_VERSION}`,
      { next: `install Vedette ${BUILD} or a later one on the workstation` },
    );
}
