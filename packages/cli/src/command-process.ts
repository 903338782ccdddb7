import { AsyncLocalStorage } from 'node:async_hooks'
import type { Readable, Writable } from 'node:stream'

type Output = Writable & { readonly isTTY: boolean; readonly columns: number }

/**
 * The subset of `process` that commands use, which tests can replace. Commands that run a server use the real `process`
 * instead.
 */
export interface CommandProcess {
  readonly stdin: Readable & { readonly isTTY: boolean; readonly fd: number }
  readonly stdout: Output
  readonly stderr: Output
  exitCode?: NodeJS.Process['exitCode']
  exit(code: number): never
  on(signal: NodeJS.Signals, listener: (signal: NodeJS.Signals) => void): unknown
}

const substitutes = new AsyncLocalStorage<CommandProcess>()

/** The process of the running command. */
export function commandProcess(): CommandProcess {
  return substitutes.getStore() ?? process
}

/**
 * Runs a command with a substitute for its process, so that a test can run several commands at once without starting
 * processes.
 */
export function withCommandProcess<T>(substitute: CommandProcess, command: () => T): T {
  return substitutes.run(substitute, command)
}
