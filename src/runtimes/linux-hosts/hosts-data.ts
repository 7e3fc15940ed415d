import { createReadStream, createWriteStream } from "node:fs";
import { pipeline } from "node:stream/promises";
import type { NodeId } from "../../config/topology.ts";
import type { FileToInstall, NodeDataFileManager } from "../node-data.ts";
import type { HostAgent } from "./host-group.ts";

/**
 * Creates the access to the nodes' data files through the agents of their hosts.
 * @param local accesses the files of this host directly, which avoids copying them
 */
export function createHostsDataFileManager(
  getHost: (id: NodeId) => HostAgent,
  localHost: HostAgent,
  local: Pick<NodeDataFileManager, "fetch" | "install">,
): NodeDataFileManager {
  const getData = (id: NodeId) => getHost(id).api.data;
  return {
    async getDiskUsage(id) {
      const usage = await getData(id).getDiskUsage(id);
      return { ...usage, disk: `${getHost(id).name}:${usage.disk}` };
    },
    setAside: async (id, stamp) => getData(id).setAside(id, stamp),
    linkAside: async (id, stamp) => getData(id).linkAside(id, stamp),
    restoreAside: async (id, stamp, merge) => getData(id).restoreAside(id, stamp, merge),
    deleteAside: async (id) => getData(id).deleteAside(id),
    list: async (id, dir) => getHost(id).callQuickly((api) => api.data.list(id, dir)),
    read: async (id, path, start, end) => getData(id).read(id, path, start, end),
    pinFile: async (id, task, path) => getData(id).pinFile(id, task, path),
    pinAofFiles: async (id, task, dir, prefix) => getData(id).pinAofFiles(id, task, dir, prefix),
    unpinFiles: async (id, task, names) => getData(id).unpinFiles(id, task, names),
    readConfig: async (node) => getData(node.id).readConfig(node),

    async fetch(id, name, to) {
      if (getHost(id) === localHost) return local.fetch(id, name, to);
      await pipeline(
        await getData(id).read(id, name, 0),
        createWriteStream(to, { flags: "wx", mode: 0o600 }),
      );
    },

    async install(id, files) {
      if (getHost(id) === localHost) return local.install(id, files);
      const { uploads, data } = getHost(id).api;
      try {
        const uploaded: FileToInstall[] = [];
        for (const { path, content } of files) {
          const isText = "text" in content;
          uploaded.push({
            path,
            content: isText ? content : { from: await uploads.create(createReadStream(content.from)) },
          });
        }
        await data.install(id, uploaded);
      } finally {
        await uploads.deleteAll().catch(() => {}); // keep the first error; the next installation deletes the files
      }
    },
  };
}
