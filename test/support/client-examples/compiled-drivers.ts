// These drivers print the same lines as those of `renderGuideDriver`.

/** The number of threads that share one client. */
const THREADS = 4;

/**
 * Returns a class `Main` that evaluates the Java expression `write` for one `key` after another. Two more threads
 * subscribe and run the statement `read`.
 */
export function renderJavaDriver(write: string, read: string, prefix: string, intervalMs: number): string {
  return `import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;

public final class Main {
  public static void main(String[] args) throws Exception {
    Class.forName("Redis");
    var listeners = java.util.concurrent.Executors.newCachedThreadPool();
    listeners.submit(() -> {
      Redis.subscribe("${prefix}channel", message -> System.out.println("received " + message));
      return null;
    });
    listeners.submit(() -> {
      while (!System.out.checkError()) { ${read} }
      return null;
    });
    AtomicLong next = new AtomicLong();
    for (int thread = 0; thread < ${THREADS}; thread++) new Thread(() -> {
      while (!System.out.checkError()) {
        long at = next.getAndIncrement();
        String key = "${prefix}" + at;
        try {
          ${write};
          System.out.println("ok " + at);
        } catch (Exception error) {
          System.out.println("no " + at + " " + error + " " + error.getCause());
        }
        LockSupport.parkNanos(${THREADS * intervalMs} * 1_000_000L);
      }
      System.exit(0);
    }).start();
  }
}
`;
}

/**
 * Returns the `main` function for the go-redis example.
 *
 * go-redis keeps the Sentinel that answers first. The driver creates clients until one logs that it has selected the
 * first Sentinel in the list, because freezing that Sentinel would otherwise often have no effect.
 */
export function renderGoDriver(prefix: string, intervalMs: number): string {
  return `package main

import (
  "context"
  "fmt"
  "os"
  "strings"
  "sync/atomic"
  "time"

  "github.com/redis/go-redis/v9"
)

type logger struct{ usesFirstSentinel atomic.Bool }

func (l *logger) Printf(_ context.Context, format string, args ...any) {
  line := fmt.Sprintf(format, args...)
  fmt.Fprintln(os.Stderr, line)
  if strings.Contains(line, "selected addr="+options().SentinelAddrs[0]) {
    l.usesFirstSentinel.Store(true)
  }
}

func main() {
  ctx, log := context.Background(), &logger{}
  role, err := replica().Do(ctx, "ROLE").Slice()
  if err != nil {
    panic(err)
  }
  fmt.Println("role", role[0])
  redis.SetLogger(log)
  client := master()
  for client.Ping(ctx); !log.usesFirstSentinel.Load(); client.Ping(ctx) {
    client.Close()
    client = master()
  }
  go subscribe(ctx, client, "${prefix}channel", func(message *redis.Message) { fmt.Println("received", message.Payload) })
  go func() {
    for {
      var item []string
      err := withRetry(ctx, func() (err error) {
        item, err = client.BLPop(ctx, time.Second, "${prefix}list").Result()
        return err
      })
      if err == nil {
        fmt.Println("received", item[1])
      } else if err != redis.Nil {
        fmt.Println("no", 0, err)
      }
    }
  }()
  var next atomic.Int64
  for range ${THREADS} {
    go func() {
      for {
        at := next.Add(1)
        if err := withRetry(ctx, func() error { return client.Set(ctx, fmt.Sprint("${prefix}", at), at, 0).Err() }); err != nil {
          fmt.Println("no", at, err)
        } else {
          fmt.Println("ok", at)
        }
        time.Sleep(${THREADS * intervalMs} * time.Millisecond)
      }
    }()
  }
  select {}
}
`;
}
