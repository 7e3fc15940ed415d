import type { Redis } from "ioredis";

/** No call of ours is answered with nearly as much: bytes. */
const MAX_REPLY_BYTES = 128 * 1024 * 1024;

/**
 * Ends the connection to a peer whose answer does not end: it would be held in memory until it does, and at the address of a node that
 * is down anybody may listen. What this returns is to be called whenever a call is over.
 */
export function limitReplySize(redis: Redis): () => void {
  let replyStart = 0;
  let bytesRead = 0;
  const resetCount = () => void (replyStart = bytesRead);
  for (const event of ["message", "pmessage"]) redis.on(event, resetCount);
  redis.once("connect", () => {
    const { stream } = redis;
    stream.on("data", () => {
      bytesRead = stream.bytesRead;
      if (bytesRead - replyStart > MAX_REPLY_BYTES) stream.destroy(new Error("its answer has no end"));
    });
  });
  return resetCount;
}
