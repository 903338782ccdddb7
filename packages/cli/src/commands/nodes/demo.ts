import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { countText } from '@millrace/base'
import type { ConnectionOptions } from '@millrace/client'
import { injectFaults, jsonReporter, type Reporter, RideCompany, TextReporter } from '@millrace/demo'
import { withClient } from '../../connect.ts'
import type { DevCluster, DevOptions } from '../../dev/cluster.ts'
import { allocatePorts } from '../../dev/free-ports.ts'
import { devSupervisor, withConsole } from '../../dev/embedded-console.ts'
import { devShare } from '../../memory.ts'
import { startProcesses } from '../../dev/processes.ts'
import { UsageError } from '../../failure.ts'
import { print, printJson, watchReader } from '../../output.ts'
import { box } from '../../tables.ts'
import { withProgramName } from '../../program-name.ts'
import { signalExitCode, onShutdownSignal } from '../../signals.ts'
import { WaitingLine } from '../../waiting-line.ts'
import { untilServing } from './dev.ts'

export interface DemoOptions {
  readonly bootstrap?: string
  /** A properties file with the connection settings of an existing cluster. */
  readonly commandConfig?: string
  readonly port: number
  readonly drivers: number
  readonly seed: number
  /** How long the demo runs. Default: until a signal. */
  readonly seconds?: number
  /** Enables fault injection. A number is the pause before each step, in seconds. */
  readonly break?: true | number
  readonly json?: boolean
}

/** The cluster on which the demo runs. */
interface DemoCluster {
  readonly connection: ConnectionOptions
  /** The cluster that the demo started, or null if it uses an existing cluster. */
  readonly own: DevCluster | null
}

const NODES = 3
const MAX_DRIVERS = 100_000
const BREAK_SECONDS = 20
const SUMMARY_INTERVAL_MS = 1_000

/** Runs the demo workload until it is stopped, then prints the totals. The exit code is 1 if records were lost. */
export async function demo(options: DemoOptions): Promise<void> {
  check(options)
  watchReader({ outlivesReader: false })
  const cluster = hasCluster(options) ? await clusterAt(options) : await startCluster(options)
  const stopController = new AbortController()
  onShutdownSignal(
    () => stopController.abort(),
    (signal) => {
      cluster.own?.kill()
      process.exit(signalExitCode(signal))
    },
  )
  try {
    if (cluster.own !== null) await untilReady(cluster, options, stopController.signal)
    if (!stopController.signal.aborted) await runCompany(cluster, options, stopController.signal)
  } finally {
    await cluster.own?.stop()
  }
  // Exit explicitly, because an interrupted startup leaves tasks waiting for the nodes.
  if (stopController.signal.aborted) process.exit()
}

function hasCluster({ bootstrap, commandConfig }: DemoOptions): boolean {
  return bootstrap !== undefined || commandConfig !== undefined
}

function check(options: DemoOptions): void {
  const { bootstrap, port, drivers, break: faults } = options
  if (drivers < 1 || drivers > MAX_DRIVERS)
    throw new UsageError(`--drivers: ${drivers} is not allowed.`, `Choose 1 to ${MAX_DRIVERS} drivers.`)
  if (port < 1 || port + NODES > 65_536)
    throw new UsageError(
      `--port: ${port} is not allowed.`,
      `Choose a port from 1 to ${65_536 - NODES}: the nodes use consecutive ports.`,
    )
  if (hasCluster(options) && faults !== undefined)
    throw new UsageError(
      `--break and ${bootstrap === undefined ? '--command-config' : '--bootstrap'} cannot be combined: the demo kills only nodes that it has started.`,
      'Use one of them.',
    )
}

async function startCluster({ port }: DemoOptions): Promise<DemoCluster> {
  const options: DevOptions = { nodes: NODES, port, registry: false }
  const ports = await allocatePorts(options, null)
  const bootstrap = ports.map(({ client }) => `127.0.0.1:${client}`)
  return {
    connection: { bootstrap },
    own: withConsole(await startProcesses(options, ports), {
      bootstrap,
      supervisor: devSupervisor({ limitBytes: devShare(ports.length), users: { consoles: 1 } }),
    }),
  }
}

/** Connects to an existing cluster. Rejects if it is unreachable. */
async function clusterAt(options: DemoOptions): Promise<DemoCluster> {
  return withClient(options, async ({ admin }, connection) => {
    await admin.describeCluster()
    return { own: null, connection }
  })
}

async function untilReady({ connection }: DemoCluster, { json }: DemoOptions, signal: AbortSignal): Promise<void> {
  const waiting = json === true ? null : new WaitingLine(`Starting ${NODES} nodes`)
  const serving = untilServing(connection.bootstrap, (count) => {
    if (waiting !== null) waiting.state = `${count} of ${NODES} serve clients`
  })
  const interrupted = new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve(), { once: true }))
  await Promise.race([serving, interrupted])
  waiting?.end()
}

async function runCompany(
  { connection, own }: DemoCluster,
  options: DemoOptions,
  stopSignal: AbortSignal,
): Promise<void> {
  const { drivers, seed, seconds } = options
  const stateDir = mkdtempSync(join(tmpdir(), 'millrace-demo-'))
  process.once('exit', () => rmSync(stateDir, { recursive: true, force: true, maxRetries: 10 }))
  const company = await RideCompany.start({ ...connection, drivers, seed, stateDir })
  const signal =
    seconds === undefined ? stopSignal : AbortSignal.any([stopSignal, AbortSignal.timeout(1_000 * seconds)])
  const console = (await own?.openConsole?.()) ?? null
  const reporter = announcingReporter({ bootstrap: connection.bootstrap, console }, options)
  try {
    const faults =
      options.break === undefined ? null : faultsIn(own, options.break, { company, console, reporter, signal })
    await Promise.race([company.failed, Promise.all([showSummaries(company, reporter, signal), faults])])
    reporter.event('Stopping: the drivers go offline, and the groups consume the remaining records.')
    const totals = await company.finish()
    reporter.totals(totals)
    if (!totals.isComplete) process.exitCode = 1
  } finally {
    await company.close({ deletesTopics: own === null })
  }
}

async function showSummaries(company: RideCompany, reporter: Reporter, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    await sleep(SUMMARY_INTERVAL_MS, undefined, { signal }).catch(() => undefined)
    reporter.summary(await company.summary())
  }
}

interface Narration {
  readonly company: RideCompany
  /** The console's address, or null if there is no console. */
  readonly console: string | null
  readonly reporter: Reporter
  readonly signal: AbortSignal
}

/** Injects the demo's faults. Resolves after the last fault, or earlier if the demo ends. */
async function faultsIn(own: DevCluster | null, pause: true | number, narration: Narration): Promise<void> {
  const { company, console, reporter, signal } = narration
  const pauseMs = 1_000 * (pause === true ? BREAK_SECONDS : pause)
  const say = (text: string, page?: string): void =>
    reporter.event(page === undefined || console === null ? text : `${text} See ${console}${page}`)
  try {
    await injectFaults({ company, nodes: own as Required<DevCluster>, pauseMs, say, signal })
  } catch (error) {
    if (!signal.aborted) throw error
  }
}

/** Returns a reporter that tells the user where to watch the demo. */
function announcingReporter(
  { bootstrap, console }: { readonly bootstrap: readonly string[]; readonly console: string | null },
  { drivers, json, commandConfig }: DemoOptions,
): Reporter {
  if (json === true) {
    printJson({ ready: true, bootstrap: bootstrap.join(','), ...(console !== null && { console }) })
    return jsonReporter(process.stdout)
  }
  const address = bootstrap[0] === '127.0.0.1:9092' ? '' : ` -b ${bootstrap[0]}`
  const at = commandConfig === undefined ? address : `${address} --command-config ${commandConfig}`
  const lines = [
    `A ride company with ${countText(drivers)} drivers runs on Millrace.`,
    '',
    ...(console === null ? [] : [`console    ${console}`]),
    `bootstrap  ${bootstrap.join(',')}`,
    `rides      ${withProgramName(`millrace consume city.rides${at}`)}`,
    `lag        ${withProgramName(`millrace group describe arrival${at}`)}`,
    'stop       Ctrl-C',
  ]
  print(`${box(lines)}\n\n`)
  return new TextReporter(process.stdout)
}
