import { expect, it } from "vitest";
import { detectOnDiskDataFormat } from "./data-format.ts";

const AOF = 'dir "/data"\nappendonly yes\n';
const DIR = "/data/appendonlydir";
const MANIFEST = `${DIR}/appendonly.aof.manifest`;
const BASE = "file appendonly.aof.2.base.rdb seq 2 type b\nfile appendonly.aof.2.incr.aof seq 2 type i\n";

/** Builds the start of an RDB file as Redis and Valkey write it, with length-prefixed strings. */
const buildRdbHeader = (format: string, field = "redis-ver", version = "7.4.1") =>
  `${format}\xfa${String.fromCodePoint(field.length)}${field}${String.fromCodePoint(version.length)}${version}\xfa\x0aredis-bits\xc0@`;

it.each([
  [
    "dir /data\n",
    { "/data/dump.rdb": buildRdbHeader("REDIS0012") },
    { rdbHeader: "REDIS0012", serverVersion: "7.4.1", isMultiPartAof: false },
  ],
  [
    "dir /data\ndbfilename own.rdb\n",
    { "/data/own.rdb": buildRdbHeader("VALKEY080", "valkey-ver", "9.0.0") },
    { rdbHeader: "VALKEY080", serverVersion: "9.0.0", isMultiPartAof: false },
  ],
  [
    AOF,
    {
      [MANIFEST]: BASE,
      [`${DIR}/appendonly.aof.2.base.rdb`]: buildRdbHeader("REDIS0010", "redis-ver", "7.0.15"),
    },
    { rdbHeader: "REDIS0010", serverVersion: "7.0.15", isMultiPartAof: true },
  ],
  // aof-use-rdb-preamble no
  [
    AOF,
    { [MANIFEST]: BASE, [`${DIR}/appendonly.aof.2.base.rdb`]: "*2\r\n$6\r\nSELECT" },
    { rdbHeader: null, serverVersion: null, isMultiPartAof: true },
  ],
  // Redis 6.2
  [
    AOF,
    { "/data/appendonly.aof": buildRdbHeader("REDIS0009", "redis-ver", "6.2.7") },
    { rdbHeader: "REDIS0009", isMultiPartAof: false },
  ],
  [AOF, { "/data/dump.rdb": buildRdbHeader("REDIS0012") }, null],
  ["dir /data\n", {}, null],
])(
  "detects the data format for configuration %j and files %j",
  (conf, files: Record<string, string>, expected) => {
    const found = detectOnDiskDataFormat(conf, { readHead: (path) => files[path] ?? "" });
    if (expected === null) expect(found).toBeNull();
    else expect(found).toMatchObject(expected);
  },
);
