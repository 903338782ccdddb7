import { createWriteStream, mkdirSync, type WriteStream } from 'node:fs'
import { join, resolve } from 'node:path'
import { durationText, nearestName, stopwatchText, VERSION } from '@millrace/base'
import {
  type Availability,
  type ChaosOptions,
  type ChaosReport,
  createEnvironment,
  describeSystem,
  describeTotals,
  describeVerdict,
  type Environment,
  type FaultKind,
  FAULTS,
  lengthMs,
  ownCluster,
  type ReportFiles,
  runChaos,
  SICK_FAULTS,
  summarizeFaults,
  unexplainedPeriods,
  writeReport,
} from '@millrace/chaos'
import { ChaosLine, failCheck, VERDICT_EXIT_CODES } from '../../chaos-line.ts'
import {
  type ChaosSettingOptions,
  nodeOverrides,
  repeatOptions,
  toProgram,
  topicSettings,
} from '../../chaos-settings.ts'
import { connectionSettings } from '../../client-settings.ts'
import { commandProcess } from '../../command-process.ts'
import { withClient } from '../../connect.ts'
import { UsageError } from '../../failure.ts'
import { print, printError, printJson, watchReader } from '../../output.ts'
import { printTable } from '../../tables.ts'
import { onShutdownSignal } from '../../signals.ts'

export interface ChaosCommandOptions extends ChaosSettingOptions {
  readonly minutes: number
  readonly seed?: number
  readonly nodes?: number
  readonly faults?: string
  readonly latencyGoal?: number
  readonly maxRecovery?: number
  readonly in?: 'containers' | 'namespaces' | 'processes'
  readonly out?: string
  readonly containers?: string
  readonly json?: boolean
}

const NODES = 3
const ALL_FAULTS: readonly FaultKind[] = [...FAULTS, ...SICK_FAULTS]
const GROUPS = new Map<string, readonly FaultKind[]>([
  ['sick', [...SICK_FAULTS, 'cut-partly']],
  ['all', ALL_FAULTS],
])
const MAX_LOG_BYTES = 100 * 1024 ** 2
/** What the errors of the harness's own clients mean for the run. */
const WARNINGS: Readonly<Record<string, string>> = {
  health: 'A demoted broker will count as out of sync in this run',
  settings: 'The report will not name all settings',
  cleanup: 'The topics and groups of this run were not all deleted',
}
const CHART_COLUMNS = 60
const CHART_BARS = '▁▂▃▄▅▆▇█'
const OWN_FAULTS =
  'Inject faults into your cluster now, and heal them before this run ends. The run is inconclusive unless a broker goes down or is cut off.\n'
const UNANNOUNCED =
  'Without --expect-down, this run can fail but not pass, because your faults cannot be told from crashes.\n'

/** Runs a chaos test on a new cluster, or on the user's existing cluster. The exit code is that of the verdict. */
export function chaos(given: ChaosCommandOptions): Promise<void> {
  return runAndReport(given).catch(failCheck)
}

async function runAndReport(given: ChaosCommandOptions): Promise<void> {
  const isExisting = given.bootstrap !== undefined || given.commandConfig !== undefined
  const options = isExisting ? { ...given, bootstrap: (await connectionSettings(given)).bootstrap.join() } : given
  checkCombination(options)
  const kinds = parseFaultKinds(options.faults)
  const chosen = { program: toProgram(options), clients: topicSettings(options) }
  const { seed = Math.floor(Math.random() * 1_000_000) } = options
  const directory = resolve(options.out ?? `chaos-${new Date().toISOString().slice(0, 19).replaceAll(':', '-')}`)
  watchReader({ outlivesReader: true })
  // The first signal stops the faults early; the second exits.
  const stopping = new AbortController()
  onShutdownSignal(() => stopping.abort())
  const environment = await environmentOf(options, directory)
  let keep = false
  try {
    checkPossible(environment, options)
    keep = true
    mkdirSync(directory, { recursive: true })
    printError(`seed ${seed}, ${environment.name}, files in ${directory}\n`)
    const isWatched = environment.nodes.length === 0
    if (environment.doubt !== undefined) printError(`${environment.doubt} No fault is injected.\n`)
    else if (isWatched) printError(OWN_FAULTS + (options.expectDown === undefined ? UNANNOUNCED : ''))
    else if (options.faults === undefined)
      printError('The faults of a sick node run only with --faults sick or --faults all.\n')
    const running = { ...chosen, environment, kinds: isWatched ? [] : kinds, directory, signal: stopping.signal }
    const report = { ...(await run({ ...options, seed }, running)), options: repeatOptions(options) }
    keep = report.violations.length > 0
    commandProcess().exitCode = VERDICT_EXIT_CODES[report.verdict]
    const files = await writeReport(report, directory)
    if (options.json === true) printJson(toJson(report, files))
    else printReport(report, files)
  } finally {
    await environment.close({ keep })
  }
}

interface RunContext extends Pick<ChaosOptions, 'environment' | 'kinds' | 'signal' | 'program' | 'clients'> {
  readonly directory: string
}

async function run(
  { minutes, seed, bootstrap, latencyGoal, maxRecovery, expectDown }: ChaosCommandOptions & { readonly seed: number },
  { directory, program, clients, ...running }: RunContext,
): Promise<ChaosReport> {
  const line = new ChaosLine()
  const openLog = (name: string): WriteStream =>
    createWriteStream(join(directory, name)).on('error', ({ message }) =>
      printError(`${name} is incomplete: ${message}\n`),
    )
  const log = openLog('clients.log')
  const programLog = program && openLog('workload.log')
  const onLog = (text: string): void => {
    if (programLog && programLog.bytesWritten + programLog.writableLength < MAX_LOG_BYTES) programLog.write(text)
  }
  const warned = new Set<string>()
  try {
    return await runChaos({
      ...running,
      minutes,
      seed,
      latencyGoalMs: latencyGoal,
      maxRecoveryMs: maxRecovery,
      expectedDown: splitList(expectDown).map(Number),
      version: VERSION,
      onProgress: line.show,
      program: program && { ...program, onLog },
      clients: {
        ...clients,
        prefix: bootstrap === undefined ? 'chaos-' : `millrace-chaos-${seed}-`,
        deletesAll: bootstrap !== undefined,
        onClientError: (trouble) => {
          log.write(`${JSON.stringify(trouble)}\n`)
          const warning = WARNINGS[trouble.client]
          const text = `${warning}: ${trouble.message}\n`
          if (warning !== undefined && !warned.has(text)) printError(text)
          warned.add(warning === undefined ? '' : text)
        },
      },
    })
  } finally {
    line.end()
    log.end()
    programLog?.end()
  }
}

async function environmentOf(options: ChaosCommandOptions, directory: string): Promise<Environment> {
  const { bootstrap, containers, nodes = NODES, in: kind } = options
  const hasSlowDevices = parseFaultKinds(options.faults).some(
    (name) => name === 'slow-disk' || name === 'stalling-disk',
  )
  const overrides = nodeOverrides(options)
  if (bootstrap === undefined)
    return createEnvironment({ nodes, directory, overrides, hasSlowDevices, ...(kind !== undefined && { kind }) })
  const connection = await connectionSettings(options)
  const { brokers } = await withClient(options, (client) => client.admin.describeCluster(), { outlivesReader: true })
  const ids = brokers.map(({ id }) => String(id))
  const unknown = splitList(options.expectDown).find((id) => !ids.includes(id))
  if (unknown !== undefined)
    throw new UsageError(`--expect-down: "${unknown}" is not a running broker.`, `The brokers are ${ids.join(', ')}.`)
  return ownCluster({ bootstrap: connection.bootstrap, containers: splitList(containers), connection })
}

function checkCombination(options: ChaosCommandOptions): void {
  const { nodes = NODES, bootstrap, containers, faults, expectDown, in: kind } = options
  if (expectDown !== undefined && bootstrap === undefined)
    throw new UsageError('--expect-down is for faults that you inject.', 'Use it with -b.')
  if (nodes < NODES) throw new UsageError(`${nodes} nodes cannot tolerate a node failure.`, 'Use --nodes 3 or more.')
  if (bootstrap === undefined && containers !== undefined)
    throw new UsageError('--containers needs the address of the cluster.', 'Add -b host:port.')
  if (bootstrap !== undefined && kind !== undefined)
    throw new UsageError(
      '--in and --bootstrap cannot be combined: your cluster is already running.',
      'Use one of them.',
    )
  if (bootstrap !== undefined && containers === undefined && faults !== undefined)
    throw new UsageError(
      'Millrace cannot inject faults into your cluster.',
      'Name its containers with --containers, or omit --faults and inject them yourself.',
    )
}

function parseFaultKinds(faults: string | undefined): readonly FaultKind[] {
  if (faults === undefined) return FAULTS
  const names = splitList(faults).flatMap((name): readonly string[] => GROUPS.get(name) ?? [name])
  const unknown = names.find((name) => !ALL_FAULTS.some((kind) => kind === name))
  if (unknown === undefined && names.length > 0) return ALL_FAULTS.filter((kind) => names.includes(kind))
  const nearest = unknown === undefined ? null : nearestName(unknown, [...ALL_FAULTS, ...GROUPS.keys()])
  const hint = nearest === null ? '' : `Did you mean ${nearest}? `
  throw new UsageError(
    `--faults: "${unknown ?? ''}" is unknown.`,
    `${hint}The faults are ${ALL_FAULTS.join(', ')}. The groups are sick and all.`,
  )
}

/** Rejects explicitly requested faults that this environment does not support. Those of a group are skipped. */
function checkPossible(environment: Environment, { faults }: ChaosCommandOptions): void {
  if (environment.doubt !== undefined) return
  for (const kind of ALL_FAULTS.filter((name) => splitList(faults).includes(name))) {
    const reason = environment.whyUnsupported(kind)
    if (reason !== null)
      throw new UsageError(
        `--faults: ${kind} is not possible in ${environment.name}: ${reason}.`,
        'Omit it, or use another --in.',
      )
  }
}

function splitList(text = ''): readonly string[] {
  return text
    .split(',')
    .map((item) => item.trim())
    .filter((item) => item !== '')
}

function printReport(report: ChaosReport, files: ReportFiles): void {
  const { violations, availability, system, verdict, reasons } = report
  const totals = describeTotals(report)
  const printField = (label: string, text: string): void => print(`${label.padEnd(12)}${text}\n`)
  print(`${[`${describeVerdict(report)}.`, ...reasons].join('\n')}\n\n`)
  printViolations(report)
  for (const [label, text] of system === undefined ? [] : describeSystem(system)) printField(label, text)
  print('\n')
  printFaults(report)
  if (availability !== undefined) printAvailability(availability, report)
  print('\n')
  if (totals !== null) printField('records', totals)
  printField('violations', violations.length === 0 ? 'none' : String(violations.length))
  printField('verdict', verdict)
  printField('report', files.page)
}

/** Prints all examples of the totals, and the first violation of each other check. */
function printViolations({ violations }: ChaosReport): void {
  for (const [invariant, all] of Map.groupBy(violations, (violation) => violation.invariant)) {
    const shown = ['lost-write', 'unreadable', 'duplicate', 'reordered'].includes(invariant) ? all : all.slice(0, 1)
    for (const { message, fault } of shown)
      print(`${message}\n${fault === undefined ? '' : `  preceded by ${fault}\n`}`)
    print(shown.length < all.length ? `  The report has ${all.length - shown.length} more of this kind.\n\n` : '\n')
  }
}

function printFaults(report: ChaosReport): void {
  const rows = summarizeFaults(report).map(
    ({ kind, times, observed, seconds, operations, longestStopMs, recoveryMs }) => [
      kind,
      times,
      observed,
      durationText(seconds * 1_000),
      operations,
      durationText(longestStopMs),
      durationText(recoveryMs),
    ],
  )
  if (rows.length > 0)
    printTable(
      ['FAULT', 'TIMES', 'OBSERVED', 'ACTIVE', 'OPERATIONS', 'LONGEST TIME WITHOUT A WRITE', 'TIME TO RECOVER'],
      rows,
    )
  for (const [reason, skipped] of Map.groupBy(report.skipped, (fault) => fault.reason))
    print(`skipped: ${skipped.map(({ kind }) => kind).join(', ')}, because ${reason}\n`)
}

/** Draws the slowest writes over time on a logarithmic scale, and lists the slow periods that have no known fault. */
function printAvailability(availability: Availability, { faults }: ChaosReport): void {
  const { maxMs } = availability
  const step = Math.max(1, Math.ceil(maxMs.length / CHART_COLUMNS))
  const bars = Array.from({ length: Math.ceil(maxMs.length / step) }, (_, column) => {
    const ms = Math.max(...maxMs.slice(column * step, (column + 1) * step).map((latency) => latency ?? 0))
    return ms === 0 ? ' ' : (CHART_BARS[Math.max(0, Math.round(2 * Math.log10(ms / 3)))] ?? '█')
  })
  print(`\nlatency     ${bars.join('')}\n`)
  print(`            the slowest write of every ${step} s: ▂ 10 ms, ▄ 100 ms, ▆ 1 s, █ 10 s\n`)
  for (const period of unexplainedPeriods(availability, faults))
    print(`slow writes from ${stopwatchText(period.startedUs / 1_000)}, for ${durationText(lengthMs(period))}\n`)
}

function toJson(report: ChaosReport, files: ReportFiles): object {
  const violations = report.violations.map(({ invariant, message, fault }) => ({ invariant, message, fault }))
  const { history } = report
  return {
    ...report,
    history: undefined,
    operations: history.length,
    faults: summarizeFaults(report),
    violations,
    files,
  }
}
