/**
 * The code that starts an example's subscriber on `<name>:channel` and its blocked reader on `<name>:list`. Both print
 * `received <value>`. The Java entries are only the reader's statement; see `renderJavaDriver`.
 */
export const LISTENER_DRIVERS = {
  ioredis: `await connectSubscriber().on("message", (_, message) => console.log("received", message)).subscribe("ioredis:channel");
(async (reader) => {
  while (true) {
    const item = await reader.blpop("ioredis:list", 1).catch((error) => console.log("no", 0, error.message));
    if (item) console.log("received", item[1]);
  }
})(connect());`,
  "node-redis": `listen((redis) => redis.subscribe("node-redis:channel", (message) => console.log("received", message)));
listen(async (redis) => {
  while (true) console.log("received", (await redis.blPop("node-redis:list", 1))?.element);
});`,
  "redis-py": `
import os
import threading


def print(*words, flush):
    """Keeps the lines of several threads apart."""
    os.write(1, (" ".join(map(str, words)) + "\\n").encode())


def print_messages():
    for message in subscribe("redis-py:channel"):
        print("received", message["data"].decode(), flush=True)


def print_items():
    while True:
        try:
            if item := with_retry(lambda: master.blpop("redis-py:list", 1)):
                print("received", item[1].decode(), flush=True)
        except redis.RedisError as error:
            print("no", 0, repr(error), flush=True)


for listener in print_messages, print_items:
    threading.Thread(target=listener, daemon=True).start()`,
  jedis: `try {
        var item = Redis.withRetry(() -> Redis.REDIS.blpop(1, "jedis:list"));
        if (item != null && !item.isEmpty()) System.out.println("received " + item.get(1));
      } catch (RuntimeException error) {
        System.out.println("no 0 " + error);
      }`,
  lettuce: `Redis.read(redis -> {
        var item = redis.blpop(1, "lettuce:list");
        if (item != null && item.hasValue()) System.out.println("received " + item.getValue());
      });`,
};
