import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { commandText, durationText, MillraceError, parseDuration } from '@millrace/base'
import { renderServicePage } from '@millrace/chaos'
import { checkService, formatServiceReport, type ServiceCheckOptions, type ServiceReport } from '@millrace/testing'
import { failCheck, VERDICT_EXIT_CODES } from '../../chaos-line.ts'
import { commandProcess } from '../../command-process.ts'
import { UsageError } from '../../failure.ts'
import { print, printError, printJson, watchReader } from '../../output.ts'
import { withProgramName } from '../../program-name.ts'
import { type InputOptions, readInputs } from '../../service-input.ts'
import { onShutdownSignal, signalExitCode } from '../../signals.ts'

interface ServiceCommandOptions
  extends
    InputOptions,
    Pick<ServiceCheckOptions, 'guarantee' | 'ignore' | 'apply' | 'partitions' | 'registry' | 'port'> {
  readonly input?: readonly string[]
  readonly drive?: string
  readonly table?: readonly string[]
  readonly output?: readonly string[]
  readonly scenario?: readonly string[]
  readonly effects?: string
  readonly reset?: string
  readonly timeout?: string
  readonly settle?: string
  readonly out?: string
  readonly json?: boolean
}

/** Checks the user's service. The exit code is that of the verdict. */
export function chaosService(command: readonly string[], options: ServiceCommandOptions): Promise<void> {
  return checkAndReport(command, options).catch(failCheck)
}

async function checkAndReport(command: readonly string[], options: ServiceCommandOptions): Promise<void> {
  const checkOptions = toCheckOptions(command, options)
  watchReader({ outlivesReader: true })
  const report = await runUntilSignal(checkOptions)
  if (report === null) return printError('The check was interrupted, and the service was stopped.\n')
  commandProcess().exitCode = VERDICT_EXIT_CODES[report.verdict]
  const repeat = (scenario: string): string => repeatCommand(command, { ...options, scenario: [scenario] })
  const directory = resolve(options.out ?? `chaos-${new Date().toISOString().slice(0, 19).replaceAll(':', '-')}`)
  const files = { page: join(directory, 'report.html'), json: join(directory, 'report.json') }
  const runs = report.runs.map((run) => ({
    ...run,
    repeat: run.finding !== null && report.verdict === 'failed' ? repeat(run.name) : null,
  }))
  // The result is printed first, so that it is not lost if the directory cannot be written.
  if (options.json === true)
    printJson({ ...report, runs: runs.map((run) => ({ ...run, events: undefined, log: undefined })), files })
  else print(`\n${formatServiceReport(report, repeat)}`)
  mkdirSync(directory, { recursive: true })
  writeFileSync(files.json, `${JSON.stringify({ ...report, runs }, null, 2)}\n`)
  writeFileSync(files.page, renderServicePage(report, repeat))
  if (options.json !== true) print(`Report: ${files.page}\n`)
}

async function runUntilSignal(options: ServiceCheckOptions): Promise<ServiceReport | null> {
  const stopping = new AbortController()
  onShutdownSignal((signal) => {
    commandProcess().exitCode = signalExitCode(signal)
    stopping.abort()
  })
  try {
    return await checkService({
      ...options,
      signal: stopping.signal,
      onProgress: (name, result) => {
        if (result === null) printError(`Running ${name} ... `)
        else if (result.durationMs > 0) printError(`${result.outcome} (${durationText(result.durationMs)})\n`)
      },
    })
  } catch (error) {
    printError('\n')
    if (stopping.signal.aborted) return null
    if (!(error instanceof MillraceError) || error.code !== 'CONFIG_INVALID') throw error
    throw new UsageError(
      error.message.replace(/^checkService: /, '--'),
      error.fix ?? 'See millrace chaos service --help.',
    )
  }
}

function toCheckOptions(command: readonly string[], options: ServiceCommandOptions): ServiceCheckOptions {
  const { input = [], table = [], output = [], scenario, timeout, settle } = options
  const { guarantee, drive, effects, reset, apply, partitions, registry, port } = options
  const splitList = (items: readonly string[]): string[] =>
    items.flatMap((item) => item.split(',').map((name) => name.trim()))
  const [first = ''] = command
  const optional = {
    guarantee,
    drive,
    effects,
    reset,
    apply,
    partitions,
    registry,
    port,
    ignore: options.ignore?.flatMap((rule) => (rule.startsWith('/') ? [rule] : splitList([rule]))),
    scenarios: scenario && splitList(scenario),
    timeoutMs: milliseconds('--timeout', timeout),
    settleMs: milliseconds('--settle', settle),
  }
  return {
    // A command given as one quoted string is run by the shell.
    command: command.length === 1 && /\s/.test(first) && !existsSync(first) ? first : command,
    inputs: readInputs(input, options),
    outputs: splitList(output),
    topics: Object.fromEntries(
      Object.entries(readInputs(table, options)).map(([name, records]) => [name, { records }]),
    ),
    ...Object.fromEntries(Object.entries(optional).filter(([, value]) => value !== undefined)),
  }
}

function milliseconds(option: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined
  const ms = parseDuration(text)
  if (ms > 0) return ms
  throw new UsageError(
    `${option}: "${text}" is not a duration.`,
    'Use a positive number with a unit, such as 90s or 2m.',
  )
}

function repeatCommand(
  command: readonly string[],
  { out: _out, json: _json, ...options }: ServiceCommandOptions,
): string {
  const flags = Object.entries(options).flatMap(([name, values]) => {
    const flag = `--${name.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`
    return [values].flat().flatMap((value) => (value === true ? [flag] : [flag, String(value)]))
  })
  return `${withProgramName('millrace chaos service')} ${[...flags, '--', ...command].map(commandText).join(' ')}`
}
