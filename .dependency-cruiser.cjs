// The layers of src/, from lowest to highest. A folder may import only from itself and from the layers before it, so the
// folders of one layer are siblings. ARCHITECTURE.md describes each layer.
const CORE = ["base", "certificates", "config", "redis", "render", "cluster", "state", "runtimes", "engine"];
const DATA = ["commands store copies", "catalog", "scratch", "archive keys"];
const FEATURES = [
  "configuration connect failover incidents monitoring resource-usage safety-copies security undo",
  "backup history lifecycle",
  "archive credentials diagnostics restore upgrade",
  "adopt file-transfer lost-writes standby stored-backups",
  "drills hosts kubernetes",
];
const PROGRAMS = ["supervisor", "console", "cli", "client", "bin"];
const within = (parent) => (layer) => layer.split(" ").map((name) => `${parent}/${name}`);
const LAYERS = [
  ...CORE.map((name) => [name]),
  ...DATA.map(within("data")),
  ["terminal"],
  ["html"],
  ...FEATURES.map(within("features")),
  ...PROGRAMS.map((name) => [name]),
];

const matchLayers = (layers) => `^src/(${layers.flat().join("|")})/`;

module.exports = {
  forbidden: [
    ...LAYERS.flatMap((layer, index) =>
      layer.map((folder) => ({
        name: `${folder}-imports-a-sibling-or-a-higher-layer`,
        severity: "error",
        from: { path: matchLayers([folder]) },
        to: { path: "^src/", pathNot: matchLayers([...LAYERS.slice(0, index), folder]) },
      })),
    ),
    {
      name: "folder-is-not-a-listed-layer",
      severity: "error",
      from: { path: "^src/", pathNot: [matchLayers(LAYERS), "^src/index\\.ts$"] },
      to: {},
    },
    {
      name: "import-of-the-archive-layout",
      comment: "Use ArchiveReader. Only the archive's folder knows segments and index pages.",
      severity: "error",
      from: { path: "^src/", pathNot: "^src/data/archive/" },
      to: { path: "/(chain-index|damage-decision|download-segments|read/plan-position)\\.ts$" },
    },
    {
      name: "import-cycle",
      severity: "error",
      from: {},
      to: { circular: true },
    },
    {
      name: "import-of-a-specific-runtime",
      comment: "Use the Runtime interface. Only commands and entry points select a runtime.",
      severity: "error",
      from: {
        path: "^src/",
        pathNot: [
          "^src/(runtimes|terminal|cli|client|bin|features/(kubernetes|hosts))/",
          "-command\\.ts$",
          "/drills/sandbox\\.ts$",
        ],
      },
      to: { path: "^src/runtimes/(docker|kubernetes|hosts|local|watch-only)/" },
    },
    {
      name: "operation-imports-the-control-plane",
      comment: "Use the Runtime interface. Only commands and supervisor tasks may use the host directly.",
      severity: "error",
      from: {
        path: "^src/(engine|data|features)/",
        pathNot: [
          "-(command|task)\\.ts$",
          "/drills/sandbox\\.ts$",
          "^src/engine/cli-subprocess\\.ts$",
          "^src/features/hosts/",
        ],
      },
      to: { path: "^src/runtimes/control-plane/" },
    },
  ],
  options: {
    includeOnly: "^src/",
    exclude: "\\.test\\.ts$",
    // Also check type-only imports.
    tsPreCompilationDeps: true,
  },
};
