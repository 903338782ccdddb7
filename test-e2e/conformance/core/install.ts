// Installs missing clients into .tools/conformance. Only kcat is installed on the system.
import { spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** The directory of the conformance tests. */
export const HERE = dirname(dirname(fileURLToPath(import.meta.url)))
const CACHE = join(dirname(dirname(HERE)), '.tools', 'conformance')
const INSTALL_MS = 280_000

export interface Finished {
  readonly status: number | null
  /** The standard output. */
  readonly bytes: Buffer
  readonly out: string
  readonly err: string
}

export interface RunLimits {
  readonly input?: string | Buffer
  readonly timeoutMs?: number
}

/** Runs a program until it ends. If it cannot be started, the status is null and `err` has the reason. */
export function runProgram(command: string, args: readonly string[], limits: RunLimits = {}): Promise<Finished> {
  return new Promise((resolve) => {
    const child = spawn(command, args)
    // Use a separate timer instead of the `timeout` option of `spawn`, because `spawn` leaves its timer running if the
    // program cannot be started.
    const late = setTimeout(() => child.kill('SIGKILL'), limits.timeoutMs ?? 60_000)
    const pieces: Buffer[] = []
    let err = ''
    const end = (status: number | null): void => {
      clearTimeout(late)
      const bytes = Buffer.concat(pieces)
      resolve({ status, bytes, out: bytes.toString(), err })
    }
    child.stdout.on('data', (chunk: Buffer) => pieces.push(chunk))
    child.stderr.on('data', (chunk: Buffer) => (err += chunk.toString()))
    child.once('error', (error) => {
      err += error.message
      end(null)
    })
    child.once('close', end)
    child.stdin.on('error', () => {})
    child.stdin.end(limits.input ?? '')
  })
}

/** Whether a program is installed. */
export async function has(command: string, ...args: string[]): Promise<boolean> {
  return (await runProgram(command, args)).status === 0
}

/**
 * Returns a cache directory. `contents` is the cache key: if it has changed or the directory is missing, `fill` is
 * called to rebuild the directory.
 */
export async function cached(
  name: string,
  contents: string,
  fill: (directory: string) => Promise<unknown>,
): Promise<string> {
  const directory = join(CACHE, name)
  const stamp = join(directory, 'complete')
  const hash = createHash('sha256').update(contents).digest('hex')
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === hash) return directory
  process.stderr.write(`installing ${name} into .tools/conformance (once)\n`)
  rmSync(directory, { recursive: true, force: true })
  mkdirSync(directory, { recursive: true })
  await fill(directory)
  writeFileSync(stamp, hash)
  return directory
}

/** Runs a step of an installation, and returns its output. If it fails, throws an error with the end of that. */
export async function step(command: string, args: readonly string[]): Promise<string> {
  const { status, out, err } = await runProgram(command, args, { timeoutMs: INSTALL_MS })
  if (status !== 0) throw new Error(`${command} ${args.slice(0, 3).join(' ')}… failed: ${`${out}${err}`.slice(-300)}`)
  return out
}
