/** How a program has ended, and the end of its output. */
export interface ProgramResult {
  code: number | null;
  exitSignal: string | null;
  stdout: string;
  stderr: string;
  /** True if a part of the output is missing, because it exceeded a limit. */
  isCut?: boolean | undefined;
}

/**
 * A temporary directory of the server user, in which programs run as that user. Its programs are killed and its files
 * deleted when it is closed, or when this process exits. Names are relative to it, and all that it returns is untrusted.
 */
export interface Workspace extends AsyncDisposable {
  /** Copies the file or directory `name` from a local directory. Does nothing if it is missing. */
  upload(dir: string, name: string): Promise<void>;
  /** Replaces the file `name` in a local directory with the workspace's file. */
  download(dir: string, name: string): Promise<void>;
  /** Runs a program in the workspace until it exits. Its standard input is a pipe that stays open. */
  run(command: readonly string[]): Promise<ProgramResult>;
  /** Listens at a local path, and forwards each connection to the Unix socket `name`. */
  forwardSocket(path: string, name: string): Promise<void>;
  /** Never rejects. */
  close(): Promise<void>;
}

export interface WorkspaceOptions {
  /** True to use the servers' volume, which has space for a data set, instead of the temporary directory. */
  holdsData: boolean;
  /** Closes the workspace when aborted. */
  signal?: AbortSignal | undefined;
}

export type WorkspaceOpener = (options: WorkspaceOptions) => Promise<Workspace>;
