import { formatHostPort } from "../../../config/names-and-addresses.ts";
import type { ClientConnectionConfig } from "../snippets/client-config.ts";
import {
  REDIS_PY_IMPORTS,
  renderRedisPyRetryLoop,
  renderRedisPySentinel,
} from "../snippets/redis-py-snippet.ts";
import { formatAsSeconds, joinSnippetLines, toStringLiteral } from "../snippets/snippet-helpers.ts";

/** Renders `with_retry`. With `durability: fenced`, a new master replies NOREPLICAS until its first replica has connected. */
function renderRetryHelper({ timeouts }: ClientConnectionConfig, repeated: "job" | "command"): string {
  return `def with_retry(command):
    """Retries during a failover, so a ${repeated} may run twice."""
${renderRedisPyRetryLoop(timeouts, 're.search("READONLY|UNBLOCKED|NOREPLICAS", str(error))')}`;
}

/** Renders a Celery application whose broker and result backend follow the master. */
export function renderCeleryCode(cluster: ClientConnectionConfig): string {
  const { name, sentinels, auth, tls, timeouts } = cluster;
  const connectionClass = `SentinelChannel.connection_class${tls === null ? "" : "_ssl"}`;
  const credentials = auth === null ? "" : `${auth.username ?? ""}:{password}@`;
  return joinSnippetLines(
    auth === null ? null : "import os",
    "import re",
    "import socket",
    tls === null ? null : "import ssl",
    "import threading",
    "import time",
    "import weakref",
    "from contextlib import suppress",
    "from functools import partial",
    auth === null ? null : "from urllib.parse import quote",
    "",
    "import redis",
    "from celery import Celery, bootsteps",
    "from kombu.transport.redis import QoS, SentinelChannel",
    REDIS_PY_IMPORTS,
    "",
    // Kombu creates its own Sentinel client, which cannot map addresses.
    renderRedisPySentinel({ ...cluster, nat: [] }),
    "",
    auth === null ? null : 'password = quote(connection["password"], safe="")',
    `addresses = [${sentinels.map((each) => toStringLiteral(formatHostPort(each))).join(", ")}]`,
    `url = ";".join(f"sentinel://${credentials}{address}/0" for address in addresses)`,
    "",
    "# Start a worker with: celery -A MODULE worker --without-mingle",
    'app = Celery("shop", broker=url, backend=url)',
    "app.conf.broker_transport_options = app.conf.result_backend_transport_options = {",
    `    "master_name": ${toStringLiteral(name)},`,
    '    "sentinel_kwargs": sentinel_options,',
    `    "socket_connect_timeout": ${formatAsSeconds(timeouts.connectMs)},`,
    `    "socket_timeout": ${formatAsSeconds(timeouts.replyMs)},`,
    "}",
    tls === null
      ? null
      : [
          'tls = {key: value for key, value in connection.items() if key.startswith("ssl_")}',
          'app.conf.broker_use_ssl = app.conf.redis_backend_use_ssl = {**tls, "ssl_cert_reqs": "required"}',
        ],
    `app.conf.redis_socket_connect_timeout = ${formatAsSeconds(timeouts.connectMs)}`,
    `app.conf.redis_socket_timeout = ${formatAsSeconds(timeouts.replyMs)}`,
    `app.conf.result_backend_always_retry = True
app.conf.broker_channel_error_retry = True
retries = {"max_retries": ${Math.ceil(timeouts.failoverMs / 200)}, "interval_start": 0.2, "interval_step": 0, "interval_max": 0.2}
app.conf.task_publish_retry_policy = app.conf.result_backend_transport_options["retry_policy"] = retries


${renderRetryHelper(cluster, "job")}


fetched = set()
sockets = weakref.WeakKeyDictionary()


class RetryingQoS(QoS):
    """Redis removes a task from the queue before the worker records it, so a failed record would lose the task."""

    def append(self, message, tag):
        with_retry(partial(super().append, message, tag))
        fetched.add(tag)

    def ack(self, tag):
        fetched.discard(tag)
        with_retry(partial(super().ack, tag))

    def reject(self, tag, requeue=False):
        fetched.discard(tag)
        with_retry(partial(super().reject, tag, requeue))


class TrackedConnection(${connectionClass}):
    def _connect(self):
        sock = super()._connect()
        sockets[sock] = (self.host, self.port)
        return sock


def watch_master():
    """A worker would wait for a frozen master forever, so end its connections after a failover."""
    previous = None
    while True:
        with suppress(redis.RedisError, RuntimeError):
            current = sentinel.discover_master(${toStringLiteral(name)})
            for sock, address in list(sockets.items()):
                if address == previous != current:
                    with suppress(OSError):
                        socket.socket.shutdown(sock, socket.SHUT_RD)
            previous = current
        time.sleep(0.5)


class FollowMaster(bootsteps.StartStopStep):
    requires = ("celery.worker.consumer.tasks:Tasks",)
    watcher = None

    def start(self, consumer):
        if self.watcher is None:
            self.watcher = threading.Thread(target=watch_master, daemon=True)
            self.watcher.start()
        # The worker drops its prefetched tasks when it reconnects. Requeue them now, not after the visibility timeout.
        for tag in list(fetched):
            with_retry(partial(consumer.task_consumer.channel.qos.restore_by_tag, tag))
            fetched.discard(tag)

    def stop(self, consumer):
        # Wait for the new master here, because Celery looks for it only every 2 s or more.
        with suppress(redis.RedisError):
            with_retry(lambda: sentinel.master_for(${toStringLiteral(name)}).ping())


SentinelChannel.QoS = RetryingQoS
${connectionClass} = TrackedConnection
app.steps["consumer"].add(FollowMaster)`,
  );
}

/** Renders an RQ queue and a worker class that retry every Redis command during a failover. */
export function renderRqCode(cluster: ClientConnectionConfig): string {
  const { name, auth, tls, timeouts } = cluster;
  return joinSnippetLines(
    auth === null ? null : "import os",
    "import re",
    tls === null ? null : "import ssl",
    "import time",
    "from functools import partial",
    "",
    "import redis",
    "import rq",
    REDIS_PY_IMPORTS,
    "",
    renderRedisPySentinel(cluster),
    `

${renderRetryHelper(cluster, "job")}


class RetryingPipeline(redis.client.Pipeline):
    def watch(self, *names):
        def attempt():
            if self.connection:
                self.connection.connect()
            return super(RetryingPipeline, self).watch(*names)

        return with_retry(attempt)

    def reset(self):
        # Disconnect instead of sending UNWATCH, which would reconnect to the old master.
        if self.watching and self.connection:
            self.connection.disconnect()
            self.watching = False
        super().reset()

    def execute(self, raise_on_error=True):
        commands, watching = self.command_stack, self.watching

        def attempt():
            if watching and not self.watching:
                raise redis.WatchError("the master has changed")
            self.command_stack = commands
            return super(RetryingPipeline, self).execute(raise_on_error)

        return with_retry(attempt)


class RetryingRedis(redis.Redis):
    """An RQ worker exits when a command fails, and drops the job that it has fetched."""

    def execute_command(self, *args, **options):
        return with_retry(partial(super().execute_command, *args, **options))

    def pipeline(self, transaction=True, shard_hint=None):
        return RetryingPipeline(self.connection_pool, self.response_callbacks, transaction, shard_hint)

    def client_list(self, *args, **options):
        """RQ only looks up its own address. Do not allow CLIENT LIST, which reveals all other clients."""
        return []


class Worker(rq.Worker):
    """Start it with Worker([queue]).work(). By default, RQ waits 7 minutes for a frozen master."""

    dequeue_timeout = 1
    connection_timeout = ${formatAsSeconds(timeouts.replyMs)}


queue = rq.Queue(connection=sentinel.master_for(${toStringLiteral(name)}, redis_class=RetryingRedis))`,
  );
}

/**
 * Renders the Django settings that keep sessions on the master, with django-redis.
 *
 * The pool gets the recipe's own `sentinel`, because django-redis's `SentinelConnectionFactory` cannot map addresses.
 * redis-py's `retry` option is not used, because it does not cover NOREPLICAS.
 */
export function renderDjangoCode(cluster: ClientConnectionConfig): string {
  const { name, auth, tls } = cluster;
  return joinSnippetLines(
    auth === null ? null : "import os",
    "import re",
    tls === null ? null : "import ssl",
    "import time",
    "from functools import partial",
    "",
    "import redis",
    REDIS_PY_IMPORTS,
    "",
    renderRedisPySentinel(cluster),
    `

${renderRetryHelper(cluster, "command")}


class RetryingRedis(redis.Redis):
    """Django treats a failed read as a missing session, which logs the user out."""

    def execute_command(self, *args, **options):
        return with_retry(partial(super().execute_command, *args, **options))


def require_master(node):
    """Just after a failover, a Sentinel may still report the old master, which would answer reads."""
    node.on_connect()
    node.send_command("ROLE")
    if node.read_response()[0] != b"master":
        raise redis.ConnectionError("the node is not the master")


# Put this code in settings.py. If you already have CACHES, add only the "sessions" entry to it.
SESSION_ENGINE = "django.contrib.sessions.backends.cache"
SESSION_CACHE_ALIAS = "sessions"
CACHES = {
    "default": {"BACKEND": "django.core.cache.backends.locmem.LocMemCache"},
    "sessions": {
        "BACKEND": "django_redis.cache.RedisCache",
        "LOCATION": ${toStringLiteral(`redis://${name}/0`)},
        "KEY_PREFIX": "sessions",
        # Do not set CLIENT_CLASS to SentinelClient. It reads from replicas, which may not have a new session yet.
        "OPTIONS": {
            "REDIS_CLIENT_CLASS": f"{__name__}.RetryingRedis",
            "CONNECTION_POOL_CLASS": "redis.sentinel.SentinelConnectionPool",
            "CONNECTION_POOL_KWARGS": {
                **connection,
                "service_name": ${toStringLiteral(name)},
                "sentinel_manager": sentinel,
                "redis_connect_func": require_master,
            },
        },
    },
}`,
  );
}
