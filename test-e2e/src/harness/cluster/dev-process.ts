import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { freePort, ONLY_NODES } from '../../../../packages/cli/test/dev-ports.ts'

export interface BenchNode {
  readonly bootstrap: string
  /** Resolves when the process has ended. */
  readonly stop: () => Promise<void>
}

/** Runs a node with its data in memory. Its own process keeps it off the thread of the measured client. */
export async function startNode(): Promise<BenchNode> {
  return await startDev(['--port', String(await freePort()), ...ONLY_NODES])
}

/** Runs `millrace dev` with these arguments and additional environment variables, and resolves when it is ready. */
export async function startDev(args: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<BenchNode> {
  const main = fileURLToPath(new URL('../../../../packages/cli/src/main.js', import.meta.url))
  const child = spawn(process.execPath, [main, 'dev', '--json', ...args], {
    env: { ...process.env, ...env },
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  process.once('exit', () => child.kill('SIGKILL'))
  const line = await new Promise<string>((resolve, reject) => {
    child.stdout.once('data', (chunk: Buffer) => resolve(chunk.toString()))
    child.once('exit', (code) => reject(new Error(`the node ended with exit code ${code}`)))
  })
  const { bootstrap } = JSON.parse(line) as { bootstrap: string }
  return {
    bootstrap,
    stop: async () => {
      if (child.exitCode === null && child.kill('SIGTERM')) await once(child, 'exit')
    },
  }
}
