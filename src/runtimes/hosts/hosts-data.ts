import { createReadStream } from "node:fs";
import { writeStreamToFile } from "../../base/stream-to-file.ts";
import { isPlainFileName } from "../../base/paths.ts";
import type { NodeId, Topology } from "../../config/topology.ts";
import type { BackupHost } from "../interface/backup-hosts.ts";
import type { FileToInstall, NodeDataFileManager } from "../interface/node-data.ts";
import type { HostAgent } from "./host-group.ts";

/** Creates the access to the nodes' data files through the agents of their hosts, including this one. */
export function createHostsDataFileManager(getHost: (id: NodeId) => HostAgent): NodeDataFileManager {
  const getData = (id: NodeId) => getHost(id).api.data;
  return {
    async getDiskUsage(id) {
      const usage = await getData(id).getDiskUsage(id);
      return { ...usage, disk: `${getHost(id).name}:${usage.disk}` };
    },
    findMissingFeature: async (id) => getHost(id).callQuickly((api) => api.data.findMissingFeature(id)),
    listFileSizes: async (id, stamp) => getData(id).listFileSizes(id, stamp),
    setAside: async (id, stamp) => getData(id).setAside(id, stamp),
    linkAside: async (id, stamp) => getData(id).linkAside(id, stamp),
    restoreAside: async (id, stamp) => getData(id).restoreAside(id, stamp),
    addSafetyCopyFiles: async (id, files) => getData(id).addSafetyCopyFiles(id, files),
    deleteAside: async (id, stamp) => getData(id).deleteAside(id, stamp),
    deleteCurrent: async (id) => getData(id).deleteCurrent(id),
    list: async (id, dir) =>
      (await getHost(id).callQuickly((api) => api.data.list(id, dir))).filter(({ name }) =>
        isPlainFileName(name),
      ),
    read: async (id, path, start, end) => getData(id).read(id, path, start, end),
    pinFile: async (id, task, path) => getData(id).pinFile(id, task, path),
    unpinFiles: async (id, task, names) => getData(id).unpinFiles(id, task, names),
    readConfig: async (node) => getData(node.id).readConfig(node),

    async fetch(id, name, to) {
      await writeStreamToFile(await getData(id).read(id, name, 0), to, { flags: "wx" });
    },

    async install(id, files) {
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

/** Lists the hosts that run a data node, this host first, so that reads prefer it. */
export function listBackupHosts(
  { redis, localHost }: Topology,
  getHost: (id: NodeId) => HostAgent,
): BackupHost[] {
  const hosts = redis.nodes.map(({ id, hostName = "" }): BackupHost => {
    const getBackups = () => getHost(id).api.backups;
    return {
      name: hostName,
      backups: {
        // Every access to the store starts with a listing, so a lost host must not delay it.
        list: async (names) => getHost(id).callQuickly((api) => api.backups.list(names)),
        listStems: async (prefix) => getHost(id).callQuickly((api) => api.backups.listStems(prefix)),
        getStemChecksums: async () => getHost(id).callQuickly((api) => api.backups.getStemChecksums()),
        prepare: async (...args) => getBackups().prepare(...args),
        getFreeBytes: async () => getBackups().getFreeBytes(),
        read: async (...args) => getBackups().read(...args),
        open: async (...args) => getBackups().open(...args),
        create: async (...args) => getBackups().create(...args),
        replace: async (...args) => getBackups().replace(...args),
        delete: async (...args) => getBackups().delete(...args),
      },
    };
  });
  return hosts.toSorted((a, b) => Number(b.name === localHost) - Number(a.name === localHost));
}
