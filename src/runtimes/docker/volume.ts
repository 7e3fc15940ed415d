import * as z from "zod";
import { VedetteError } from "../../errors.ts";
import { LABELS } from "../../render/compose-service.ts";
import { INSIDE_DATA } from "../../topology/container-view.ts";
import type { Files } from "../node-files.ts";
import { writeFiles } from "./archive.ts";
import { unlessMissing, Created, type Engine } from "./engine.ts";
import { ensureImage } from "./images.ts";
import { demultiplex } from "./multiplexed.ts";
import { volumeName } from "../../topology/docker.ts";
import type { Topology, NodeId } from "../../topology/model.ts";

/** Marks containers that live for one question; the cluster's own label would make them nodes. */
const HELPER = "io.vedette.helper";

const Waited = z.object({ StatusCode: z.number() });

export interface VolumeUse {
  engine: Engine;
  /** Any that is here and has a shell. */
  image: string;
  volume: string;
  /** The files' owner; the server's user unless it is given. */
  user?: string;
}

/** That of a node or a companion. */
export function volumeOf(engine: Engine, { name, docker }: Topology, id: NodeId): VolumeUse {
  return { engine, image: docker.images.redis, volume: volumeName(name, id) };
}

/** Lends a container that has the volume and never runs, for its files; null where there is no such volume. */
export async function withVolume<T>(
  use: VolumeUse,
  report: (line: string) => void,
  work: (container: string) => Promise<T>,
): Promise<T | null> {
  const { engine, image, volume } = use;
  const asked = engine.json("GET", `/volumes/${volume}`, { doing: `looking for volume ${volume}` });
  if ((await unlessMissing(asked)) === null) return null;
  await ensureImage(engine, image, report);
  return withHelper(use, "true", [], work);
}

/**
 * Runs a shell script in a container of its own that has the volume and no network, as the server's user, and gives
 * what it prints. Throws VedetteError with that when it fails.
 */
export async function runOnVolume(
  use: VolumeUse,
  doing: string,
  script: string,
  args: readonly string[],
): Promise<string> {
  return withHelper(use, script, args, (container) => runToItsEnd(use.engine, container, doing));
}

/** As `runOnVolume`, without a volume, over files that are put into its directory `dir`. */
export async function runOverFiles(
  { engine, image }: Omit<VolumeUse, "volume">,
  doing: string,
  { dir, files }: { dir: string; files: Files },
  { script, args }: { script: string; args: readonly string[] },
): Promise<string> {
  return withHelper({ engine, image, volume: null }, script, args, async (container) => {
    await writeFiles(engine, container, dir, files);
    return runToItsEnd(engine, container, doing);
  });
}

async function runToItsEnd(engine: Engine, container: string, doing: string): Promise<string> {
  await engine.json("POST", `/containers/${container}/start`, { doing });
  // Copying and deleting gigabytes takes its time.
  const waited = await engine.json("POST", `/containers/${container}/wait`, { doing, deadlineMs: 3_600_000 });
  const query = { stdout: true, stderr: true };
  const log = await engine.stream("GET", `/containers/${container}/logs`, { doing, query });
  const said = await demultiplex(log);
  if (Waited.parse(waited).StatusCode !== 0) throw new VedetteError(`${doing}: ${said.trim()}`);
  return said;
}

/** Has a container that is to run a script for as long as `work` takes. */
async function withHelper<T>(
  { engine, image, volume, user = "999:999" }: Omit<VolumeUse, "volume"> & { volume: string | null },
  script: string,
  args: readonly string[],
  work: (container: string) => Promise<T>,
): Promise<T> {
  const answer = await engine.json("POST", "/containers/create", {
    doing: volume === null ? `making a container of ${image}` : `opening volume ${volume}`,
    body: {
      Image: image,
      Entrypoint: ["sh", "-c", script, "vedette"],
      Cmd: args,
      User: user,
      NetworkDisabled: true,
      Labels: { [HELPER]: "true" },
      HostConfig: { Binds: volume === null ? [] : [`${volume}:${INSIDE_DATA}`], NetworkMode: "none" },
    },
  });
  const { Id } = Created.parse(answer);
  try {
    return await work(Id);
  } finally {
    const doing = "removing a helper container";
    // `v`: with the volume that its image asks for and nobody has named.
    await engine.json("DELETE", `/containers/${Id}`, { doing, query: { force: true, v: true } });
  }
}

/** The names of a cluster's volumes. */
export async function listVolumes(engine: Pick<Engine, "json">, cluster: string): Promise<string[]> {
  const filters = JSON.stringify({ label: [`${LABELS.cluster}=${cluster}`] });
  const answer = await engine.json("GET", "/volumes", {
    doing: `listing the volumes of ${cluster}`,
    query: { filters },
  });
  return Volumes.parse(answer).Volumes?.map(({ Name }) => Name) ?? [];
}

const Volumes = z.object({ Volumes: z.array(z.object({ Name: z.string() })).nullish() });
