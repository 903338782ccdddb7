import { execFile } from 'node:child_process'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { freePorts } from '@millrace/testing'

export type ServerName = 'postgres' | 'mysql' | 'mariadb' | 's3' | 'opensearch' | 'toxiproxy'

/** A real database or service on a free port of this machine, with an empty folder for its data. */
export interface TestServer {
  /** How to connect, such as `URL`, or `HOST`, `PORT`, `USER`, `PASSWORD` and `DATABASE`. */
  readonly settings: Readonly<Record<string, string>>
  /** Ends it with SIGKILL. */
  kill(): Promise<void>
  /** Starts it again with its data, on the same port. */
  start(): Promise<void>
  /** Ends it and deletes its data. */
  [Symbol.asyncDispose](): Promise<void>
}

/**
 * The folder with a program for each server, which knows `up FOLDER PORT`, `kill FOLDER` and `down FOLDER`. `up` returns when clients are served, and prints
 * the settings as lines `KEY=VALUE`.
 */
const PROGRAMS = resolve(process.env['TEST_SERVERS'] ?? join(import.meta.dirname, '../../../../shared/tools/servers'))

/** False on machines without these programs. Tests that need servers are skipped there. */
export const HAS_SERVERS = existsSync(join(PROGRAMS, 'postgres'))

const run = promisify(execFile)

const ATTEMPTS = 3
const PAUSE_MS = 1_000

async function repeated<T>(attempt: () => Promise<T>): Promise<T> {
  for (let left = ATTEMPTS - 1; ; left--)
    try {
      return await attempt()
    } catch (error) {
      if (left === 0) throw error
      await sleep(PAUSE_MS)
    }
}

/** Tries more than once, because a server may choose a second port that another one takes first. */
export function startServer(name: ServerName): Promise<TestServer> {
  return repeated(() => startOnce(name))
}

async function startOnce(name: ServerName): Promise<TestServer> {
  // Reserved, so that no other test takes it while the server is killed.
  const [port] = await freePorts(1)
  const folder = mkdtempSync(join(tmpdir(), `millrace-${name}-`))
  const order = async (what: string, ...more: string[]): Promise<string> =>
    (await run(join(PROGRAMS, name), [what, folder, ...more])).stdout
  const start = async (): Promise<string> => order('up', String(port))
  const dispose = async (): Promise<void> => {
    await order('kill')
    rmSync(folder, { recursive: true, force: true })
  }
  const text = await start().catch(async (error: unknown) => {
    await dispose()
    throw error
  })
  return {
    settings: settingsOf(text),
    kill: async () => void (await order('kill')),
    // A killed process keeps its number until its parent has waited for it. Until then a database finds its old lock file and believes that it still runs.
    start: async () => void (await repeated(start)),
    [Symbol.asyncDispose]: dispose,
  }
}

function settingsOf(lines: string): Readonly<Record<string, string>> {
  const entries = lines.split('\n').flatMap((line) => {
    const at = line.indexOf('=')
    return at < 0 ? [] : [[line.slice(0, at), line.slice(at + 1)]]
  })
  return Object.fromEntries(entries) as Record<string, string>
}
