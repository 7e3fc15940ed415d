/**
 * Returns the script that turns the Celery example in docs/guides/clients.md into a worker or a sender.
 *
 * The sender enqueues tasks numbered from 0 in an endless loop. The scripts print `ok N` for a completed task
 * and `no N <reason>` for a task that could not be sent, which is the format that `ExampleClient` parses.
 */
export const renderCeleryDriver = (role: "worker" | "sender") =>
  `${CELERY_TASK}${role === "worker" ? CELERY_WORKER : CELERY_SENDER}`;

const CELERY_TASK = `
import itertools
import time

app.conf.worker_redirect_stdouts = False


@app.task(name="sell")
def sell(at):
    print("ok", at, flush=True)

`;

const CELERY_WORKER = `
import gc

from celery.signals import task_received

# Kombu 5.2 stalls if a failed connection is garbage-collected while the worker polls. Force that rare timing.
gc.disable()
received = itertools.count()


@task_received.connect
def collect_garbage(**_):
    if next(received) % 20 == 0:
        gc.collect()


# Use a unique worker name, because several workers share one Redis.
options = [f"--hostname={app.conf.task_default_queue}@here"]
options += ["--without-mingle", "--without-gossip", "--concurrency=1", "--loglevel=WARNING"]
app.worker_main(["--quiet", "worker", *options])
`;

const CELERY_SENDER = `
for at in itertools.count():
    try:
        with_retry(lambda: sell.delay(at))
    except Exception as error:
        print("no", at, repr(error), flush=True)
    time.sleep(0.05)
`;

/** The script that drives BullMQ. Append it to the ioredis and BullMQ examples from docs/guides/clients.md. */
export const BULLMQ_DRIVER = `
let next = 0;
function deliver({ at }) {
  console.log("ok", at);
  return Promise.resolve();
}
setInterval(() => {
  const at = next++;
  queue.add("sell", { at }).catch((error) => console.log("no", at, error.message));
}, 50);
`;
