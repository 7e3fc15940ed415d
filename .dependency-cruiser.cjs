// The layers of src/, from lowest to highest. A layer may import only from the layers before it.
// ARCHITECTURE.md describes each layer.
const CORE = [
  "base",
  "certificates",
  "config",
  "redis",
  "render",
  "cluster",
  "state",
  "runtimes",
  "engine",
  "terminal",
  "html",
];
const FEATURES = [
  "configuration",
  "safety-copies",
  "incidents",
  "history",
  "failover",
  "security",
  "lifecycle",
  "backup",
  "archive",
  "restore",
  "recovery",
  "undo",
  "standby",
  "lost-writes",
  "upgrade",
  "adopt",
  "monitoring",
  "resource-usage",
  "connect",
  "diagnostics",
  "drills",
  "file-transfer",
  "kubernetes",
  "hosts",
];
const PROGRAMS = ["supervisor", "console", "cli", "client", "bin"];
const LAYERS = [...CORE, ...FEATURES.map((name) => `features/${name}`), ...PROGRAMS];

const matchLayers = (layers) => `^src/(${layers.join("|")})/`;

module.exports = {
  forbidden: [
    ...LAYERS.map((layer, index) => ({
      name: `${layer}-imports-a-higher-layer`,
      severity: "error",
      from: { path: matchLayers([layer]) },
      to: { path: "^src/", pathNot: matchLayers(LAYERS.slice(0, index + 1)) },
    })),
    {
      name: "folder-is-not-a-listed-layer",
      severity: "error",
      from: { path: "^src/", pathNot: [matchLayers(LAYERS), "^src/index\\.ts$"] },
      to: {},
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
        path: "^src/(engine|features)/",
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
