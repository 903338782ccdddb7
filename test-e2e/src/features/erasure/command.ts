import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { CLI } from '../../harness/cluster/node-program.ts'

/** Runs `millrace erase`, and resolves with its receipts. */
export async function erase(bootstrap: readonly string[], args: readonly string[]): Promise<string> {
  const { stdout } = await promisify(execFile)(process.execPath, [
    CLI,
    'erase',
    '--yes',
    '-b',
    bootstrap.join(),
    ...args,
  ])
  return stdout.trimEnd()
}
