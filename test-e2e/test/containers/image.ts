import { execFile, spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'

export const DEPLOY = join(import.meta.dirname, '../../../deploy')
/** The image under test. Set MILLRACE_IMAGE to use an existing one. */
export const IMAGE = process.env['MILLRACE_IMAGE'] ?? 'millrace:local'
/** A generous timeout that only detects hangs. */
export const TIMEOUT_MS = 240_000
export const BUILD_TIMEOUT_MS = 1_200_000

export const hasEngine = succeeds('docker', 'info')

export function succeeds(program: string, ...args: string[]): boolean {
  return spawnSync(program, args, { stdio: 'ignore' }).status === 0
}

/** Runs a program with additional variables, and returns its standard output. */
export async function run(program: string, args: readonly string[], variables: object = {}): Promise<string> {
  return (await promisify(execFile)(program, args, { env: { ...process.env, ...variables } })).stdout
}

export async function buildImage(): Promise<void> {
  if (process.env['MILLRACE_IMAGE'] === undefined)
    await run('docker', ['compose', '-f', join(DEPLOY, 'compose.yaml'), 'build', '-q', 'n1'])
}
