import { mkdtempSync, rmSync } from 'node:fs'
import { getCompileCacheDir } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { durationText, MillraceError, parseExactJson } from '@millrace/base'
import { steadyNow } from '../test-clock.ts'
import type { CheckSettings, DriveStep } from './options.ts'
import { ProcessGroup, type ProcessOptions } from './process-group.ts'
import type { Result } from './results.ts'

const POLL_INTERVAL_MS = 20
const LOG_CHARACTERS = 16_000
const SHOWN_LOG_LINES = 15
const MAX_OUTPUT_CHARACTERS = 64 * 1024 * 1024
const KILL_TIMEOUT_MS = 5_000

/** Polls a condition, and resolves with false if the time is up first. */
export async function waitFor(
  isMet: () => boolean | Promise<boolean>,
  timeoutMs: number,
  signal?: AbortSignal,
): Promise<boolean> {
  for (let leftMs = timeoutMs; ;) {
    signal?.throwIfAborted()
    const startMs = steadyNow()
    if (await isMet()) return true
    if (leftMs <= 0) return false
    await sleep(POLL_INTERVAL_MS)
    // Deduct at most one second per poll from the timeout. The broker runs in this process, so time during which this
    // process is stalled must not count against the service.
    leftMs -= Math.min(steadyNow() - startMs, 1_000)
  }
}

/** Runs the user's commands during one run, and owns their processes and their directory. */
export class Commands {
  private readonly settings: CheckSettings
  private readonly directory = mkdtempSync(join(tmpdir(), 'millrace-service-'))
  private readonly processes: ProcessGroup[] = []
  private readonly variables: Readonly<Record<string, string>>
  private output = ''
  private closed = false

  constructor(settings: CheckSettings, { broker, registry }: { readonly broker: string; readonly registry: string }) {
    this.settings = settings
    this.variables = {
      ...addressVariables(broker),
      MILLRACE_RUN_DIR: this.directory,
      ...(registry !== '' && { SCHEMA_REGISTRY_URL: registry }),
    }
  }

  get isClosed(): boolean {
    return this.closed
  }

  /** The tail of the instances' output. */
  get log(): string {
    return this.output
  }

  /** The last lines of the log, formatted for appending to an error message. */
  get logExcerpt(): string {
    return excerpt(this.output)
  }

  startInstance(instance: number, port: number): ProcessGroup {
    const variables = { ...addressVariables(`127.0.0.1:${port}`), MILLRACE_INSTANCE: String(instance) }
    return this.spawn(
      this.settings.command,
      variables,
      (text) => (this.output = (this.output + text).slice(-LOG_CHARACTERS)),
    )
  }

  async reset(): Promise<void> {
    const { reset } = this.settings
    if (reset !== undefined) await (typeof reset === 'string' ? this.run('--reset', reset) : this.call('reset', reset))
  }

  async effects(): Promise<readonly Result[]> {
    const { effects } = this.settings
    if (effects === undefined) return []
    const text =
      typeof effects === 'string'
        ? await this.run('--effects', effects)
        : JSON.stringify(await this.call('effects', effects), (_, value: unknown) =>
            typeof value === 'bigint' ? String(value) : value,
          )
    const whole = parseExactJson(text)
    const lines = text.split(/\r?\n/).filter((line) => line.trim() !== '')
    const all = whole === undefined ? lines.map((line) => parseExactJson(line) ?? line) : [whole].flat()
    return all.map((effect) => ({ topic: null, fields: { effect } }))
  }

  /** Runs one step of the driver, and gives it up when it is no longer wanted. */
  async drive({ step, instance }: Omit<DriveStep, 'runDirectory'>, isWanted: () => boolean): Promise<void> {
    const { drive } = this.settings
    const variables = { MILLRACE_STEP: String(step), MILLRACE_INSTANCE: String(instance) }
    if (typeof drive === 'string') await this.run('--drive', drive, { variables, isWanted })
    else await this.call('drive', (runDirectory) => drive?.({ step, instance, runDirectory }), isWanted)
  }

  async close(): Promise<void> {
    this.closed = true
    for (const group of this.processes) group.kill()
    await waitFor(() => this.processes.every(({ ending }) => ending !== null), KILL_TIMEOUT_MS)
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 3 })
  }

  private spawn(
    command: CheckSettings['command'],
    variables: NodeJS.ProcessEnv,
    onOutput: ProcessOptions['onOutput'],
  ): ProcessGroup {
    const { cwd, env } = this.settings
    const group = new ProcessGroup(command, {
      cwd,
      // A service starts dozens of times, so one that runs on Node.js shares this process's compile cache directory.
      env: { NODE_COMPILE_CACHE: getCompileCacheDir(), ...process.env, ...env, ...this.variables, ...variables },
      onOutput,
    })
    this.processes.push(group)
    return group
  }

  private async call<T>(
    option: string,
    hook: (directory: string) => T,
    isWanted = (): boolean => true,
  ): Promise<Awaited<T>> {
    const { timeoutMs, signal } = this.settings
    const result = Promise.resolve(hook(this.directory))
    let isSettled = false
    void Promise.allSettled([result]).then(() => (isSettled = true))
    await waitFor(() => isSettled || this.closed || !isWanted(), timeoutMs, signal)
    if (isSettled) return result
    throw new MillraceError('TIMED_OUT', `The function ${option} did not finish within ${durationText(timeoutMs)}.`)
  }

  private async run(
    option: string,
    command: string,
    { variables = {}, isWanted = (): boolean => true } = {},
  ): Promise<string> {
    const { timeoutMs, signal } = this.settings
    const printed = { stdout: '', stderr: '' }
    let problem: string | undefined
    const group = this.spawn(command, variables, (text, stream) => {
      if ((printed[stream] += text).length <= MAX_OUTPUT_CHARACTERS) return
      problem = 'printed more than 64 MiB'
      group.kill()
    })
    if (!(await waitFor(() => group.ending !== null || !isWanted(), timeoutMs, signal)))
      problem = `did not finish within ${durationText(timeoutMs)}`
    group.kill()
    if (problem === undefined && group.hasSucceeded) return printed.stdout
    throw new MillraceError(
      'IO_FAILED',
      `The command of ${option} ${problem ?? group.ending ?? 'was stopped'}.${excerpt(printed.stderr)}`,
      {
        fix: `Check that it works on its own: ${command}`,
      },
    )
  }
}

/**
 * Returns the variables with the broker's address. Besides `KAFKA_BROKERS`, they include those that Quarkus and Spring
 * Boot read automatically.
 */
function addressVariables(address: string): Readonly<Record<string, string>> {
  return { KAFKA_BROKERS: address, KAFKA_BOOTSTRAP_SERVERS: address, SPRING_KAFKA_BOOTSTRAP_SERVERS: address }
}

function excerpt(output: string): string {
  const lines = output.slice(-LOG_CHARACTERS).trimEnd().split('\n').slice(-SHOWN_LOG_LINES)
  return output.trim() === '' ? '' : ` Its last output:\n${lines.map((line) => `  | ${line}`).join('\n')}`
}
