import { expect, it, onTestFinished } from "vitest";
import { getVolumeName } from "../../src/config/settings/docker-settings.ts";
import { runVedetteInProcess } from "../support/cli.ts";
import { allocateTestSubnet, setUpDockerEngine, SMALL_CLUSTER_YAML } from "../support/docker/docker-setup.ts";
import { LiveCluster } from "../support/live-cluster.ts";
import { mountWithoutHardLinks } from "../support/faults/file-systems.ts";

const dockerEnv = setUpDockerEngine();

it("refuses a volume without hard links, and accepts one with them", async () => {
  const yaml = `runtime: docker\ndocker: { subnet: ${allocateTestSubnet()} }\n${SMALL_CLUSTER_YAML}`;
  const cluster = await LiveCluster.create(yaml, 10, "docker");
  onTestFinished(() => cluster.destroy());
  const createVolume = async (id: string) => {
    const name = getVolumeName(cluster.topology.name, id);
    await dockerEnv.engine().docker("volume", "create", name);
    return (await dockerEnv.engine().docker("volume", "inspect", "-f", "{{.Mountpoint}}", name)).trim();
  };
  await createVolume("redis-master");
  expect(await mountWithoutHardLinks(await createVolume("redis-slave-1"))).toBe(true);
  expect(await cluster.runtime.data.findMissingFeature("redis-master")).toBeNull();
  const { code, out, err } = await runVedetteInProcess(cluster.dir, "up");
  expect(code, out + err).toBe(1);
  expect(err).toContain("the volume of redis-slave-1 does not support hard links");
});
