// Runs `millrace` as a process of its own.
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { bundledMain } from './bundle.ts'
import { type Ended, MAIN } from './command.ts'

/** The entry file of the bundled command line, which starts faster than its sources. */
export const CLI = await bundledMain(join(import.meta.dirname, '../../..'))

/**
 * Starts `millrace` as a child process with standard input left open. Use it for servers and for tests of process
 * behaviour.
 */
export function startProcess(...args: string[]): ChildProcessWithoutNullStreams {
  // Run Connect workers unbundled, because they share classes with connectors that are loaded from source.
  const isWorker = args[0] === 'connect' || args.includes('--connect')
  const child = spawn(process.execPath, [isWorker ? MAIN : CLI, ...args])
  child.stdin.on('error', () => undefined)
  return child
}

/** Resolves with the output and exit code of a process. */
export async function ended(child: ChildProcessWithoutNullStreams): Promise<Ended> {
  const stdout: Buffer[] = []
  const stderr: Buffer[] = []
  child.stdout.on('data', (chunk: Buffer) => stdout.push(chunk))
  child.stderr.on('data', (chunk: Buffer) => stderr.push(chunk))
  const [code] = (await once(child, 'close')) as [number | null]
  return { code, stdout: Buffer.concat(stdout).toString(), stderr: Buffer.concat(stderr).toString() }
}

/** Returns a function that gives the standard output of a process so far. */
export function watchOutput(child: ChildProcessWithoutNullStreams): () => string {
  const chunks: Buffer[] = []
  child.stdout.on('data', (chunk: Buffer) => chunks.push(chunk))
  return () => Buffer.concat(chunks).toString()
}

/** Runs `millrace` as a child process and waits for it to exit. */
export function runProcess(args: readonly string[], stdin = ''): Promise<Ended> {
  const child = startProcess(...args)
  child.stdin.end(stdin)
  return ended(child)
}
