import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { CLI } from '../../harness/cluster/node-program.ts'

export async function millrace(args: readonly string[]): Promise<string> {
  return (await promisify(execFile)(process.execPath, [CLI, ...args])).stdout.trimEnd()
}

/** Runs `millrace erase`, and resolves with its receipts. */
export function erase(bootstrap: readonly string[], args: readonly string[]): Promise<string> {
  return millrace(['erase', '--yes', '-b', bootstrap.join(), ...args])
}
