import { expect, it } from "vitest";
import { extractContainerInfo, collectDockerInfo } from "./docker-environment-info.ts";

const CONTAINER = {
  Name: "/mymaster-redis-master",
  Image: "sha256:abc",
  State: { Status: "running", OOMKilled: false },
  RestartCount: 2,
  Config: {
    Image: "redis:7.4.2",
    User: "999:999",
    Env: ["REDISCLI_AUTH=hunter2"],
    Cmd: ["hunter2"],
    Labels: { a: "hunter2" },
  },
  HostConfig: { Memory: 1024, Binds: ["/hunter2"], RestartPolicy: { Name: "always" } },
  Mounts: [{ Type: "volume", Name: "v", Destination: "/data", Driver: "hunter2" }],
  NetworkSettings: { Networks: { net: { IPAddress: "172.28.0.10", GwPriority: 0 } } },
};

it("includes a container's runtime settings but not its environment, command or labels", () => {
  expect(extractContainerInfo(CONTAINER)).toEqual({
    Name: "/mymaster-redis-master",
    Image: "sha256:abc",
    State: { Status: "running", OOMKilled: false },
    RestartCount: 2,
    Config: { Image: "redis:7.4.2", User: "999:999" },
    HostConfig: { Memory: 1024, RestartPolicy: { Name: "always" } },
    Mounts: [{ Type: "volume", Name: "v", Destination: "/data" }],
    Networks: { net: { IPAddress: "172.28.0.10" } },
  });
  expect(extractContainerInfo(null)).toEqual({ HostConfig: {}, Config: {}, Mounts: [], Networks: {} });
});

it("includes the engine's version and every container of the cluster", async () => {
  const responses: Record<string, unknown> = {
    "/version": { Version: "27.1", Secret: "x" },
    "/info": { NCPU: 2, Labels: ["x"] },
    "/containers/json": [{ Id: "1", Labels: {} }],
    "/containers/1/json": CONTAINER,
  };
  const engine = { json: async (_: string, path: string) => responses[path] };
  expect(await collectDockerInfo(engine, "mymaster")).toMatchObject({
    binaries: [],
    docker: { engine: { Version: "27.1", NCPU: 2 }, containers: [{ Name: "/mymaster-redis-master" }] },
  });
});
