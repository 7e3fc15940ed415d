import { putSelectedServerOnPath } from "../servers/current-servers.ts";

// The setup file of an area with its own `TEST_SERVER`. The global setup sees only the variable of the whole run.
putSelectedServerOnPath();
