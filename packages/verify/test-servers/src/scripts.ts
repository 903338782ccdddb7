// Runs the test servers as local processes. See servers/lifecycle.sh for the commands of their scripts.
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { mkdtemp } from 'node:fs/promises'
import { homedir, tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { SERVER_NAMES, type ServerName, SERVERS_DIRECTORY, type TestServer } from './test-server.ts'

/** The directory in which `npm run setup` installs test dependencies. */
export const TEST_CACHE = join(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'millrace-tests')

const SCRIPTS = resolve(process.env['TEST_SERVERS'] || SERVERS_DIRECTORY)

const run = promisify(execFile)

/** Whether these local servers are installed. With user-supplied scripts, the servers are assumed to be installed. */
export function hasScriptedServers(names: readonly string[] = SERVER_NAMES): boolean {
  if (SCRIPTS !== SERVERS_DIRECTORY) return names.some((name) => existsSync(join(SCRIPTS, name)))
  return names.every((name) => existsSync(join(TEST_CACHE, 'servers', name, 'release')))
}

export async function startScripted(
  name: ServerName | 'pgbouncer',
  port: number,
  options: readonly string[] = [],
): Promise<TestServer> {
  const script = join(SCRIPTS, name)
  const directory = await mkdtemp(join(tmpdir(), `millrace-${name}-`))
  const env = { ...process.env, SERVER_OPTIONS: options.join(' ') }
  const up = async (): Promise<string> => (await run(script, ['up', directory, String(port)], { env })).stdout
  const kill = async (): Promise<void> => void (await run(script, ['kill', directory]))
  const dispose = startReaper(script, directory)
  const lines = await up().catch(async (error: unknown) => {
    await dispose()
    throw error
  })
  return { settings: parseSettings(lines), kill, start: async () => void (await up()), [Symbol.asyncDispose]: dispose }
}

/**
 * Starts a watchdog process for cleanup. When its stdin closes, it kills the server and deletes the server's directory.
 * That happens when the returned function is called or this process dies.
 */
function startReaper(script: string, directory: string): () => Promise<void> {
  const args = ['-c', 'read -r _; "$0" kill "$1" && rm -rf "$1"', script, directory]
  const reaper = spawn('sh', args, { detached: true, stdio: ['pipe', 'ignore', 'ignore'] })
  const ended = once(reaper, 'exit')
  reaper.unref()
  return async () => {
    reaper.ref()
    reaper.stdin.end()
    const [code] = await ended
    if (code !== 0) throw new Error(`${script} kill ${directory} failed, so the server may still be running.`)
  }
}

function parseSettings(lines: string): Readonly<Record<string, string>> {
  return Object.fromEntries([...lines.matchAll(/^(\w+)=(.*)$/gm)].map(([, key = '', value = '']) => [key, value]))
}
