// Starts and stops the process of a temporary server, for pawl-client/testing.

import { events, fs, os, paths } from "./builtins.js";
import { Misconfigured } from "./errors.js";

// These aren't in builtins.ts, so that applications don't load them.
const processes = process.getBuiltinModule("node:child_process");
const modules = process.getBuiltinModule("node:module");

/** What pawl serve --temporary prints, and the function that stops it. */
export type ServerProcess = {
  url: string;
  token: string;
  test_token: string;
  approver: string;
  roles: string[];
  stop(): Promise<void>;
};

/** Starts a server, which runs until it is stopped or this process ends. */
export async function startServer(
  approvals: readonly object[] = [],
  config?: string,
  keysPerCaller: readonly string[] = [],
): Promise<ServerProcess> {
  const flags = keysPerCaller.map((kind) => `--keys-per-caller=${kind}`);
  if (approvals.length === 0) return spawnServer(config, flags);
  const directory = fs.mkdtempSync(paths.join(os.tmpdir(), "pawl-"));
  try {
    const file = paths.join(directory, "pawl.yaml");
    fs.writeFileSync(file, JSON.stringify({ approvals }));
    return await spawnServer(file, flags);
  } finally {
    fs.rmSync(directory, { recursive: true });
  }
}

async function spawnServer(config: string | undefined, flags: string[]): Promise<ServerProcess> {
  const command = findPackagedCommand() ?? "pawl";
  const args = ["serve", "--temporary", ...flags, ...(config === undefined ? [] : ["--config", paths.resolve(config)])];
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^PAWL_/i.test(name)));
  // The server exits when its standard input closes, so it can't outlive a killed test run.
  const child = processes.spawn(command, args, { env });
  try {
    await events.once(child, "spawn");
  } catch (error) {
    const advice = `install the package ${packageName()}, or put pawl in PATH`;
    throw new Misconfigured(`TemporaryServer can't start the pawl command; ${advice}: ${error}`);
  }
  const closed = events.once(child, "close");
  let log = "";
  child.stderr.setEncoding("utf8").on("data", (text) => {
    log = (log + text).slice(-10_000);
  });
  const ready = new Promise<string>((resolve) => {
    let output = "";
    child.stdout.setEncoding("utf8").on("data", (text) => {
      output += text;
      if (output.endsWith("\n")) resolve(output);
    });
  });
  const line = await Promise.race([ready, closed.then(() => undefined)]);
  if (!line) throw new Misconfigured(`${command} serve --temporary failed: ${log}`);
  // A test that fails before it closes the server must not keep the test run from ending.
  const handles = [child, child.stdin, child.stdout, child.stderr] as unknown as { ref(): void; unref(): void }[];
  for (const handle of handles) handle.unref();
  const stop = async () => {
    for (const handle of handles) handle.ref();
    child.stdin.destroy(); // the command can be a script that has started the server
    child.kill("SIGKILL");
    await closed;
  };
  return { ...JSON.parse(line), stop };
}

function packageName(): string {
  return `pawl-cli-${process.platform}-${process.arch}`;
}

/** Returns the command from the project's packages. They are in PATH only if npm has started the tests. */
function findPackagedCommand(): string | undefined {
  const binary = process.platform === "win32" ? "pawl.exe" : "pawl";
  try {
    return modules.createRequire(paths.resolve("package.json")).resolve(`${packageName()}/${binary}`);
  } catch {
    return undefined;
  }
}
