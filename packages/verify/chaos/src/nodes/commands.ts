import { MillraceError } from '@millrace/base'
import { execFile, spawnSync } from 'node:child_process'

/** A tool that the harness runs has failed. This says nothing about the cluster. */
export class CommandError extends MillraceError {}

/** Runs a command asynchronously. Resolves with its output, or rejects with its error output. */
export function run(command: readonly string[], input = ''): Promise<string> {
  const [program = '', ...args] = command
  const failed = (reason: string): Error => new CommandError('IO_FAILED', `${command.join(' ')} failed: ${reason}`)
  return new Promise((resolve, reject) => {
    const child = execFile(program, args, { encoding: 'utf8', maxBuffer: 64 << 20 }, (error, out, errors) =>
      error === null ? resolve(out) : reject(failed(errors.trim() || error.message)),
    )
    // Ignore write errors: a program may close its stdin early. The exit code shows whether it failed.
    child.stdin?.on('error', () => {})
    child.stdin?.end(input)
  })
}

/** Runs a command synchronously, so it also works while this process exits. Returns false if it fails. */
export function tryRunSync(command: readonly string[]): boolean {
  const [program = '', ...args] = command
  return spawnSync(program, args, { stdio: 'ignore' }).status === 0
}
