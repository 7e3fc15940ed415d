import type { ClientCluster } from "./cluster.ts";
import { goRedis } from "./go-redis.ts";
import { ioredis, nodeRedis } from "./javascript.ts";
import { jedis } from "./jedis.ts";
import { lettuce } from "./lettuce.ts";
import { redisCli, url } from "./shell.ts";
import { redisPy } from "./redis-py.ts";

interface Client {
  /** As `--client` takes it. */
  name: string;
  what: string;
  /** Of its code, as Markdown names it. */
  language: string;
  /** Code to paste. */
  render: (cluster: ClientCluster) => string;
}

export const CLIENTS: readonly Client[] = [
  { name: "ioredis", what: "Node.js, ioredis 5 or 6", language: "js", render: ioredis },
  { name: "node-redis", what: "Node.js, redis 5 or 6", language: "js", render: nodeRedis },
  { name: "redis-py", what: "Python, redis 4.3 or later", language: "python", render: redisPy },
  { name: "jedis", what: "Java, Jedis 7.2 or later", language: "java", render: jedis },
  { name: "lettuce", what: "Java, Lettuce 6.2 or later", language: "java", render: lettuce },
  { name: "go-redis", what: "Go, go-redis 9", language: "go", render: goRedis },
  { name: "cli", what: "redis-cli in a shell", language: "sh", render: redisCli },
  { name: "url", what: "addresses as URLs", language: "sh", render: url },
];
