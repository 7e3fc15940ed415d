import type { ClientConnectionConfig } from "./client-config.ts";
import { FRAMEWORK_RECIPES } from "../recipes/framework-recipes.ts";
import { renderGoRedisSnippet } from "./go-redis-snippet.ts";
import { renderIoredisSnippet, renderNodeRedisSnippet } from "./javascript-snippets.ts";
import { renderJedisSnippet } from "./jedis-snippet.ts";
import { renderLettuceSnippet } from "./lettuce-snippet.ts";
import { renderRedisCliSnippet, renderUrlSnippet } from "./shell-snippets.ts";
import { renderRedisPySnippet } from "./redis-py-snippet.ts";

interface ClientSnippet {
  /** The value for `--client`. */
  name: string;
  description: string;
  /** The language of the snippet, as a Markdown code fence names it. */
  language: string;
  /** Renders connection code that the user can paste into an application. */
  render: (cluster: ClientConnectionConfig) => string;
}

export const CLIENT_SNIPPETS: readonly ClientSnippet[] = [
  { name: "ioredis", description: "Node.js, ioredis 5 or 6", language: "js", render: renderIoredisSnippet },
  {
    name: "node-redis",
    description: "Node.js, redis 6",
    language: "js",
    render: renderNodeRedisSnippet,
  },
  {
    name: "redis-py",
    description: "Python, redis 4.3 or later",
    language: "python",
    render: renderRedisPySnippet,
  },
  { name: "jedis", description: "Java, Jedis 7.2 or later", language: "java", render: renderJedisSnippet },
  {
    name: "lettuce",
    description: "Java, Lettuce 7",
    language: "java",
    render: renderLettuceSnippet,
  },
  {
    name: "go-redis",
    description: "Go, go-redis 9.18 or later",
    language: "go",
    render: renderGoRedisSnippet,
  },
  { name: "cli", description: "redis-cli in a shell", language: "sh", render: renderRedisCliSnippet },
  { name: "url", description: "addresses as URLs", language: "sh", render: renderUrlSnippet },
  ...FRAMEWORK_RECIPES,
];
