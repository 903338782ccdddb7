import { createWriteStream, mkdirSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { durationText, nearestName, stopwatchText, VERSION } from '@millrace/base'
import {
  type Availability,
  type ChaosOptions,
  type ChaosReport,
  createEnvironment,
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
import { ChaosLine } from '../../chaos-line.ts'
import { connectionSettings } from '../../client-settings.ts'
import { commandProcess } from '../../command-process.ts'
import { withClient } from '../../connect.ts'
import { UsageError } from '../../failure.ts'
import { print, printError, printJson, watchReader } from '../../output.ts'
import { printTable } from '../../tables.ts'
import { onShutdownSignal } from '../../signals.ts'

export interface ChaosCommandOptions {
  readonly minutes: number
  readonly seed?: number
  readonly nodes?: number
  readonly faults?: string
  readonly latencyGoal?: number
  readonly maxRecovery?: number
  readonly in?: 'containers' | 'namespaces' | 'processes'
  readonly out?: string
  readonly bootstrap?: string
  readonly commandConfig?: string
  readonly containers?: string
  readonly json?: boolean
}

const NODES = 3
const ALL_FAULTS: readonly FaultKind[] = [...FAULTS, ...SICK_FAULTS]
const GROUPS = new Map<string, readonly FaultKind[]>([
  ['sick', [...SICK_FAULTS, 'cut-partly']],
  ['all', ALL_FAULTS],
])
const CHART_COLUMNS = 60
const CHART_BARS = '▁▂▃▄▅▆▇█'
const OWN_FAULTS = 'Inject faults into your cluster now, and heal them before this run ends. Ctrl-C stops it early.\n'

/** Runs a chaos test on a new cluster, or on the user's existing cluster. Exits with 1 if a guarantee was violated. */
export async function chaos(given: ChaosCommandOptions): Promise<void> {
  const isExisting = given.bootstrap !== undefined || given.commandConfig !== undefined
  const options = isExisting ? { ...given, bootstrap: (await connectionSettings(given)).bootstrap.join() } : given
  checkCombination(options)
  const kinds = parseFaultKinds(options.faults)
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
    if (isWatched) printError(OWN_FAULTS)
    else if (options.faults === undefined)
      printError('The faults of a sick node run only with --faults sick or --faults all.\n')
    const running = { environment, kinds: isWatched ? [] : kinds, directory, signal: stopping.signal }
    const report = await run({ ...options, seed }, running)
    keep = report.violations.length > 0
    const files = await writeReport(report, directory)
    if (options.json === true) printJson(toJson(report, files))
    else printReport(report, files)
    if (keep) commandProcess().exitCode = 1
  } finally {
    await environment.close({ keep })
  }
}

interface RunContext extends Pick<ChaosOptions, 'environment' | 'kinds' | 'signal'> {
  readonly directory: string
}

async function run(
  { minutes, seed, bootstrap, latencyGoal, maxRecovery }: ChaosCommandOptions & { readonly seed: number },
  { directory, ...running }: RunContext,
): Promise<ChaosReport> {
  const line = new ChaosLine()
  const log = createWriteStream(join(directory, 'clients.log'))
  try {
    return await runChaos({
      ...running,
      minutes,
      seed,
      latencyGoalMs: latencyGoal,
      maxRecoveryMs: maxRecovery,
      version: VERSION,
      onProgress: line.show,
      clients: {
        prefix: bootstrap === undefined ? 'chaos-' : `millrace-chaos-${seed}-`,
        deletesAll: bootstrap !== undefined,
        onClientError: (trouble) => {
          log.write(`${JSON.stringify(trouble)}\n`)
          if (trouble.client === 'health')
            printError(`A demoted broker will count as out of sync in this run: ${trouble.message}\n`)
          if (trouble.client === 'cleanup')
            printError(`The topics and groups of this run were not all deleted: ${trouble.message}\n`)
        },
      },
    })
  } finally {
    line.end()
    log.end()
  }
}

async function environmentOf(options: ChaosCommandOptions, directory: string): Promise<Environment> {
  const { bootstrap, containers, nodes = NODES, in: kind } = options
  const hasSlowDevices = parseFaultKinds(options.faults).some(
    (name) => name === 'slow-disk' || name === 'stalling-disk',
  )
  if (bootstrap === undefined)
    return createEnvironment({ nodes, directory, hasSlowDevices, ...(kind !== undefined && { kind }) })
  const connection = await connectionSettings(options)
  // Check that the cluster is reachable. Skip this with --containers, because we start any stopped containers later.
  if (containers === undefined)
    await withClient(options, (client) => client.admin.describeCluster(), { outlivesReader: true })
  return ownCluster({ bootstrap: connection.bootstrap, containers: splitList(containers), connection })
}

function checkCombination({ nodes = NODES, bootstrap, containers, faults, in: kind }: ChaosCommandOptions): void {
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
  const rows = summarizeFaults(report).map(({ kind, times, seconds, operations, longestStopMs, recoveryMs }) => [
    kind,
    times,
    durationText(seconds * 1_000),
    operations,
    durationText(longestStopMs),
    durationText(recoveryMs),
  ])
  if (rows.length > 0)
    printTable(['FAULT', 'TIMES', 'ACTIVE', 'OPERATIONS', 'LONGEST TIME WITHOUT A WRITE', 'TIME TO RECOVER'], rows)
  for (const [reason, skipped] of Map.groupBy(report.skipped, (fault) => fault.reason))
    print(`skipped: ${skipped.map(({ kind }) => kind).join(', ')}, because ${reason}\n`)
  const { violations, availability } = report
  if (availability !== undefined) printAvailability(availability, report)
  print(`\nviolations  ${violations.length === 0 ? 'none' : violations.length}\n`)
  for (const { message } of violations) print(`\n${message}\n`)
  print(`\nreport      ${files.page}\n`)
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
  const violations = report.violations.map(({ invariant, message }) => ({ invariant, message }))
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
