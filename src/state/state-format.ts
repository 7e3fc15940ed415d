import * as z from "zod";
import { UsageError } from "../base/errors.ts";
import { advise, vedette } from "../base/remedy.ts";
import { BUILD } from "../base/version.ts";

/** The format of the state directory that this version writes; see migrations.ts. */
export const STATE_FORMAT_VERSION = 3;

/** The format of the first release. Its processes name no format in their requests and record copies. */
export const FIRST_RELEASED_FORMAT = 2;

/** The fields that identify the format of a marker, whatever else a later version changes. */
const markerFormatSchema = z.object({ schema: z.number(), build: z.string().optional().catch(undefined) });

/**
 * Checks that this version can read the state directory. Call it before anything in the directory is created or changed.
 *
 * @param marker the parsed contents of `file`; a missing or damaged marker passes this check
 * @throws {UsageError} if the format is later than this version's, or was never released
 */
export function assertMarkerFormatSupported(file: string, marker: unknown): void {
  const { schema, build } = markerFormatSchema.safeParse(marker).data ?? {};
  if (schema === undefined) return;
  if (schema > STATE_FORMAT_VERSION) throw createLaterFormatError(`opening ${file}`, schema, build);
  if (schema < FIRST_RELEASED_FORMAT)
    throw new UsageError(
      `opening ${file}: an unreleased version of Vedette wrote it (state format ${schema}); nothing was changed`,
      {
        next: advise`with that version, run ${vedette`backup`} and ${vedette`down`}; then restore the backup's file into a new cluster`,
      },
    );
}

/** Creates the refusal of a downgrade. `build` is that of the later Vedette, if it is known. */
export function createLaterFormatError(activity: string, format: number, build?: string): UsageError {
  return new UsageError(
    `${activity}: a later version of Vedette wrote state format ${format}, and this one (${BUILD}) reads formats up to ${STATE_FORMAT_VERSION}; nothing was changed`,
    {
      next: `install ${build === undefined ? "the Vedette that last changed the cluster" : `Vedette ${build}`} or a later one; a migration cannot be undone`,
    },
  );
}
