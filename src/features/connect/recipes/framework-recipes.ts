import { DEFAULT_APPLICATION_ACL, DEFAULT_COMMANDS_RULE } from "../../../config/acl-users.ts";
import type { ClientConnectionConfig } from "../snippets/client-config.ts";
import { flattenLines, joinSnippetLines, toStringLiteral } from "../snippets/snippet-helpers.ts";
import { renderBullmqCode, renderExpressCode, renderSocketIoCode } from "./javascript-recipes.ts";
import { renderCeleryCode, renderDjangoCode, renderRqCode } from "./python-recipes.ts";
import { renderSidekiqCode } from "./sidekiq-recipe.ts";

const EVICTION_ADVICE = {
  jobs: "needs maxmemory-policy noeviction, which is Vedette's default. `profile: cache` can delete jobs.",
  sessions:
    "Vedette evicts no key by default. `profile: cache` can evict a session, which logs its user out.",
  nothing: "any maxmemory-policy works, because the adapter stores no keys.",
};

interface Framework {
  name: string;
  description: string;
  /** The versions for which the recipe holds. */
  versions: string;
  language: "js" | "python" | "ruby";
  /** What the framework keeps in keys. */
  stores: keyof typeof EVICTION_ADVICE;
  supportsNat: boolean;
  /** The ACL patterns of all keys that the framework uses with the recipe's queue names. */
  keys: readonly string[];
  /**
   * The ACL patterns of all channels that the framework uses. Redis allows `PSUBSCRIBE` only for a pattern that is
   * listed literally. None may match `__sentinel__:hello`.
   */
  channels: readonly string[];
  /** True if the default channels are not enough, because the framework sends `PSUBSCRIBE`. */
  subscribesToPatterns: boolean;
  renderCode: (cluster: ClientConnectionConfig) => string;
}

const FRAMEWORKS: readonly Framework[] = [
  {
    name: "bullmq",
    description: "Node.js, BullMQ 6 with ioredis",
    versions:
      "BullMQ 6, or BullMQ 5 from 5.81.3. With 5.81.2, a worker never resumes after the whole cluster was down.",
    language: "js",
    stores: "jobs",
    supportsNat: true,
    keys: ["bull:orders:*"],
    channels: [],
    subscribesToPatterns: false,
    renderCode: renderBullmqCode,
  },
  {
    name: "sidekiq",
    description: "Ruby, Sidekiq 6 or 7",
    versions: "Sidekiq 6.4 to 7.3. It wraps a private method, and has not run with Sidekiq 8.",
    language: "ruby",
    stores: "jobs",
    supportsNat: false,
    keys: ["*"], // it has no key prefix
    channels: [],
    subscribesToPatterns: false,
    renderCode: renderSidekiqCode,
  },
  {
    name: "celery",
    description: "Python, Celery 5.6",
    versions: "Celery 5.6 with redis-py 6.4. It extends Kombu's transport, so run a drill after an upgrade.",
    language: "python",
    stores: "jobs",
    supportsNat: false,
    keys: ["celery*", "_kombu.binding.*", "unacked*", "*.reply.celery.pidbox*"],
    channels: ["/0.celery.pidbox", "/0.celeryev/worker.*", "/0.celeryev/*", "celery-task-meta-*"],
    subscribesToPatterns: true,
    renderCode: renderCeleryCode,
  },
  {
    name: "rq",
    description: "Python, RQ 2",
    versions: "RQ 2.4 with redis-py 6.4.",
    language: "python",
    stores: "jobs",
    supportsNat: true,
    keys: ["rq:*"],
    channels: ["rq:pubsub:*"],
    subscribesToPatterns: false,
    renderCode: renderRqCode,
  },
  {
    name: "socket.io",
    description: "Node.js, Socket.IO 4 with its Redis adapter",
    versions: "Socket.IO 4.8 with @socket.io/redis-adapter 8.3.",
    language: "js",
    stores: "nothing",
    supportsNat: true,
    keys: [],
    channels: ["socket.io#/#*", "socket.io-request#*", "socket.io-response#*"],
    subscribesToPatterns: true,
    renderCode: renderSocketIoCode,
  },
  {
    name: "express",
    description: "Node.js, Express sessions with connect-redis and ioredis",
    versions: "Express 5 with express-session 1.19 and connect-redis 11.",
    language: "js",
    stores: "sessions",
    supportsNat: true,
    keys: ["sess:*"],
    channels: [],
    subscribesToPatterns: false,
    renderCode: renderExpressCode,
  },
  {
    name: "django",
    description: "Python, Django 5.2 sessions with django-redis 6",
    versions: "Django 5.2 with django-redis 6.0 and redis-py 6.4.",
    language: "python",
    stores: "sessions",
    supportsNat: true,
    keys: ["sessions:*"],
    channels: [],
    subscribesToPatterns: false,
    renderCode: renderDjangoCode,
  },
];

/** The code for each framework, below a comment that lists the versions and cluster settings that it needs. */
export const FRAMEWORK_RECIPES = FRAMEWORKS.map((framework) => ({
  name: framework.name,
  description: framework.description,
  language: framework.language,
  render: (cluster: ClientConnectionConfig) =>
    joinSnippetLines(
      listRequirements(framework, cluster).map(
        (line) => `${framework.language === "js" ? "//" : "#"} ${line}`,
      ),
      "",
      framework.renderCode(cluster),
    ),
}));

function listRequirements(framework: Framework, { auth, tls, nat }: ClientConnectionConfig): string[] {
  return flattenLines(
    `Versions: ${framework.versions}`,
    `Eviction: ${EVICTION_ADVICE[framework.stores]}`,
    auth?.username == null ? null : listAclRequirements(framework, tls !== null),
    nat.length === 0 || framework.supportsNat
      ? null
      : "Network: this host cannot reach the addresses that the Sentinels announce, so run this code in the cluster's network.",
  );
}

function listAclRequirements({ keys, channels, subscribesToPatterns }: Framework, hasTls: boolean): string[] {
  const rules = [
    ...keys.map((key) => `~${key}`),
    ...channels.map((channel) => `&${channel}`),
    DEFAULT_COMMANDS_RULE,
  ];
  const setting = [...DEFAULT_APPLICATION_ACL.channels, ...channels].map(toStringLiteral).join(", ");
  return flattenLines(
    `ACL: a user in security.users needs these rules: ${rules.join(" ")}`,
    subscribesToPatterns
      ? [
          "  To connect as the standard user instead, merge this into vedette.yaml and apply it:",
          `  security: { auth: acl, ${hasTls ? "tls: on, " : ""}application: { channels: [${setting}] } }`,
        ]
      : "  The standard user has them by default.",
  );
}
