// The operator's commands that restart a machine.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { commandText, durationText, MillraceError } from '@millrace/base'
import { UsageError } from '../failure.ts'
import { displayName } from '../output.ts'
import type { Machine } from './machines.ts'

const STDERR = 2

export interface RestartCommands {
  /** The command that runs once, before any node stops. */
  readonly prepare: string | null
  /** The command that checks the new settings of one machine. It runs for all machines before any stops. */
  readonly check: string | null
  /** The command that restarts one machine, with `{id}` or `{host}` in it. */
  readonly template: string
}

export interface CommandOptions {
  readonly command?: string
  readonly compose?: readonly string[]
  /** The command of `--check`, or false for `--no-check`. */
  readonly check?: string | false
}

export function restartCommands({ command, compose, check }: CommandOptions): RestartCommands {
  const checkOr = (fallback: string | null): string | null => (check === false ? null : (check ?? fallback))
  if (command !== undefined && compose === undefined) return { prepare: null, check: checkOr(null), template: command }
  if (command !== undefined || compose === undefined)
    throw new UsageError(
      'Give either --command or --compose.',
      "For example: millrace cluster restart --command 'ssh {host} sudo systemctl restart millrace'",
    )
  const program = `docker compose ${compose.map((file) => `-f ${commandText(file)}`).join(' ')}`
  const template = `${program} up -d --no-deps --no-build --force-recreate n{id}`
  // A variable reaches the server whatever the service's command is. A flag would replace that command.
  const run = `${program} run --rm --no-deps -T -e MILLRACE_CHECK_ONLY=true n{id}`
  return { prepare: `${program} build`, check: checkOr(run), template }
}

export function commandFor(template: string, { id, host }: Machine): string {
  // The host name comes from the cluster and goes to a shell.
  if (template.includes('{host}') && !/^[\w:][\w.:-]*$/.test(host))
    throw new UsageError(`Node ${id} advertises "${displayName(host)}", which is not a host name.`, 'Use {id} instead.')
  return template.replaceAll('{id}', String(id)).replaceAll('{host}', host)
}

/** Throws if two machines would get the same command, which would restart both at once, or one of them twice. */
export function checkDistinct(template: string, machines: readonly Machine[]): void {
  if (new Set(machines.map((machine) => commandFor(template, machine))).size < machines.length)
    throw new UsageError(
      'The command is the same for several nodes, so it cannot restart them one at a time.',
      'Put {id} in it, or {host} if each node has a host of its own.',
    )
}

const RESUME = 'No further node was stopped. Resolve the problem, and run the restart again to resume.'

/** Runs a command in the shell. Its output goes to standard error, so that it does not mix with `--json`. */
export async function runCommand(command: string, timeoutMs: number, fix = RESUME): Promise<void> {
  const stdio = ['ignore', STDERR, STDERR] as const
  const child = spawn(command, { shell: true, stdio: [...stdio], timeout: timeoutMs, killSignal: 'SIGKILL' })
  const [code, signal] = (await once(child, 'exit')) as [number | null, string | null]
  if (code === 0) return
  const outcome = child.killed
    ? `did not finish within ${durationText(timeoutMs)}`
    : `failed with ${signal ?? `exit code ${code}`}`
  throw new MillraceError('REQUEST_REFUSED', `The command "${command}" ${outcome}.`, { fix })
}
