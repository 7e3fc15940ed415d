import { expect, it, onTestFinished } from "vitest";
import { runVedetteInProcess } from "../support/cli.ts";
import { setUpDockerEngine, startDockerCluster } from "../support/docker/docker-setup.ts";
import { MASTER, REPLICA, runOrFail } from "../support/faults/host-crash.ts";
import { getVolumeName } from "../../src/config/settings/docker-settings.ts";

const dockerEnv = setUpDockerEngine();

it("refuses a master whose volume was reverted after `down`, and keeps the last write as advised", async () => {
  const cluster = await startDockerCluster();
  onTestFinished(() => cluster.destroy());
  const { name, images } = cluster.topology;
  const volume = `--volume=${getVolumeName(name, MASTER)}:/data`;
  const runOnVolume = (script: string): Promise<string> =>
    dockerEnv
      .engine()
      .docker("run", "--rm", "--user=999:999", "--entrypoint=sh", volume, images.redis, "-c", script);
  await cluster.writeReplicated("value", "old");
  await runOnVolume("cd /data && mkdir aside-1 && cp -R appendonlydir vedette* aside-1/");
  await cluster.writeReplicated("value", "new");
  await runOrFail(cluster, "down");
  cluster.disconnect();
  await runOnVolume("cd /data && rm -rf appendonlydir held vedette* && mv aside-1/* . && rm -r aside-1");
  expect(await runVedetteInProcess(cluster.dir, "up")).toMatchObject({
    code: 1,
    err: expect.stringContaining(`vedette up --force-master ${REPLICA}`),
  });
  await runOrFail(cluster, "up", "--force-master", REPLICA, "--yes");
  for (const id of cluster.listDataNodeIds()) expect(await cluster.call(id, "GET", "value"), id).toBe("new");
});
