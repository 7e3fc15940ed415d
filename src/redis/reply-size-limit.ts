import type { Redis } from "ioredis";

/** The maximum size of a reply, in bytes. Far larger than any reply that Vedette expects. */
const MAX_REPLY_BYTES = 128 * 1024 * 1024;

/**
 * Closes the connection if a reply exceeds `MAX_REPLY_BYTES`. Replies are buffered in memory, and an attacker
 * could listen at the address of a node that is down and send an endless one.
 * @returns a function that resets the byte count; call it after every command completes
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
      if (bytesRead - replyStart > MAX_REPLY_BYTES)
        stream.destroy(new Error("the reply exceeds the size limit"));
    });
  });
  return resetCount;
}
