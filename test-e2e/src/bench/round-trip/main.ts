// Draws the timeline of one record across three nodes, beside that of the baseline program.
// Takes a minute. Needs Linux, and `perf` with access to tracepoints.
import { existsSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { createClient } from '@millrace/client'
import { bundledMain } from '../../../../packages/cli/test/bundle.ts'
import { median } from '../../harness/cluster/members/pauses.ts'
import { MILLRACE } from '../../harness/cluster/node-program.ts'
import { ProcessCluster } from '../../harness/cluster/process-cluster.ts'
import { releasedMain } from '../../harness/cluster/released-program.ts'
import { cleanAtSignal, program } from '../../harness/program.ts'
import { markdownTable } from '../../harness/report/markdown-table.ts'
import { meter, withSystemCalls } from '../versus/usage.ts'
import { drawTimelines } from './picture.ts'
import { Sender } from './sender.ts'
import { MILESTONES, summarize, type Summary } from './timeline.ts'
import { trace } from './trace.ts'

const USAGE = `npm run e2e -- round-trip [options]

Sends one record of 200 bytes at a time, with acks=all and three replicas that sync. The systems take turns in timed rounds. Then the kernel's
tracepoints record the system calls of the nodes, which slows them down. Needs Linux, and \`perf\` with access to tracepoints.

  --before REVISION   also measures this commit of Millrace, or the checkout in this directory
  --warm-up 8000      records before the first round
  --rounds 7
  --records 500       in each round, and in the trace
  --picture FILE.svg  draws a typical round trip of each system
  --json              prints the results as JSON, and all else to standard error`
const TOPIC = 'round-trip'
const BASELINE = join(import.meta.dirname, '../versus/baseline-program.ts')

/** Per record, and for all nodes together. */
type Round = Readonly<Record<'latencyUs' | 'cpuUs' | 'wakeUps', number>>

interface System {
  readonly title: string
  readonly cluster: ProcessCluster
  readonly sender: Sender
  readonly rounds: Round[]
}

interface Result extends Round, Summary {
  readonly title: string
  readonly systemCalls: number | null
}

const options = program(USAGE, {
  before: null,
  'warm-up': '8000',
  rounds: '7',
  records: '500',
  picture: null,
  json: false,
})
const { values } = options
const records = options.whole('records', 1)

async function start(title: string, main: string, started: AsyncDisposableStack): Promise<System> {
  options.say(`${title}: starting and warming up`)
  const args = main === BASELINE ? [] : ['server', '--config']
  const cluster = await ProcessCluster.start(3, ['flush.mode=fsync', 'min.insync.replicas=3'], {
    ...MILLRACE,
    command: (file) => [process.execPath, main, ...args, file],
  })
  started.defer(() => cluster.stop())
  if (main !== BASELINE) {
    await using client = createClient({ bootstrap: cluster.bootstrap })
    await client.admin.createTopic({ name: TOPIC, assignments: [[1, 2, 3]] })
  }
  const sender = started.use(new Sender(cluster.node(1).port, TOPIC))
  await sender.send(options.whole('warm-up', 1))
  return { title, cluster, sender, rounds: [] }
}

async function timeRound({ cluster, sender }: System): Promise<Round> {
  const used = meter(cluster.nodes)
  const trips = await sender.send(records)
  const { cpuMs, contextSwitches } = used()
  const latencyUs = median(trips.map(({ startUs, endUs }) => endUs - startUs))
  return { latencyUs, cpuUs: (cpuMs * 1_000) / records, wakeUps: contextSwitches / records }
}

async function traceSystem({ title, cluster, sender, rounds }: System): Promise<Result> {
  const [, calls] = await withSystemCalls(cluster.nodes, () => sender.send(records))
  const pids = cluster.nodes.map(({ pid }) => pid)
  const [trips, spans] = await trace(pids, join(cluster.directory, 'perf.data'), () => sender.send(records))
  const middle = (name: keyof Round): number => median(rounds.map((round) => round[name]))
  return {
    title,
    latencyUs: middle('latencyUs'),
    cpuUs: middle('cpuUs'),
    wakeUps: middle('wakeUps'),
    systemCalls: calls === null ? null : calls / records,
    ...summarize(trips, spans),
  }
}

function tables(results: readonly Result[]): string {
  const titles = results.map(({ title }) => title)
  const row = (name: string, value: (result: Result) => number | null | undefined): string[] => [
    name,
    ...results.map((result) => value(result)?.toFixed(0) ?? '–'),
  ]
  const costs = [
    row('Median round trip (µs)', ({ latencyUs }) => latencyUs),
    row('CPU time (µs)', ({ cpuUs }) => cpuUs),
    row('Event loop turns', ({ turns }) => turns),
    row('Thread wake-ups', ({ wakeUps }) => wakeUps),
    row('System calls', ({ systemCalls }) => systemCalls),
  ]
  const steps = MILESTONES.map(({ title }, at) => row(title, ({ milestonesUs }) => milestonesUs[at]))
  return [
    markdownTable(['Per record, on all nodes', ...titles], costs),
    markdownTable(['µs after the send, while tracing', ...titles], steps),
  ].join('\n\n')
}

async function measure(): Promise<Result[]> {
  await using started = new AsyncDisposableStack()
  cleanAtSignal(() => started.disposeAsync())
  const { before } = values
  const systems: System[] = []
  if (before !== undefined) {
    const main = await (existsSync(before) ? bundledMain(resolve(before)) : releasedMain(before))
    systems.push(await start('Before', main, started))
  }
  systems.push(await start('Millrace', await bundledMain(join(import.meta.dirname, '../../../..')), started))
  systems.push(await start('Baseline program', BASELINE, started))
  for (let left = options.whole('rounds', 1); left > 0; left--)
    for (const system of systems) system.rounds.push(await timeRound(system))
  const results: Result[] = []
  for (const system of systems) results.push(await traceSystem(system))
  return results
}

const results = await measure()
if (values.picture !== undefined) writeFileSync(values.picture, drawTimelines(results))
process.stdout.write(`${values.json ? JSON.stringify(results) : tables(results)}\n`)
