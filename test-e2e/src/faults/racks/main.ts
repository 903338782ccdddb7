// Runs three controllers and twelve brokers in three racks under light load. A rack is killed and returns, and then a
// new broker is given replicas automatically. Reports lost records, fenced brokers and the controller's costs.
// Takes some minutes, and several GB of memory.
import { sizeText } from '@millrace/base'
import { cleanAtSignal, exitWith, program } from '../../harness/program.ts'
import { markdownTable } from '../../harness/report/markdown-table.ts'
import { RackCluster, RACKS } from './rack-cluster.ts'
import { type Event, type Outcome, findProblems, RackScenario } from './scenario.ts'

const USAGE = `npm run e2e -- racks [--brokers 12] [--partitions 20000] [--written 500] [--rate 50] [--moves 100] [--kill-active] [--timeout-seconds 400] [--set KEY=VALUE] [--json]
Each partition has three replicas. --written of them get a total of --rate records a second. --moves is auto.balance.max.moves. The rack is
killed with its controller, which is the active one with --kill-active. --timeout-seconds applies to each event. --set adds a setting to all nodes.`
const run = program(USAGE, {
  brokers: '12',
  partitions: '20000',
  written: '500',
  rate: '50',
  moves: '100',
  'kill-active': false,
  'timeout-seconds': '400',
  set: [],
  json: false,
})
const { values } = run
const say = (text: string): void => run.say(text)

const ms = (value: number): string => `${Math.round(value).toLocaleString('en-US')} ms`
const ROWS: Readonly<Record<string, (event: Event) => string | number>> = {
  Time: ({ tookMs }) => ms(tookMs),
  'Slowest write': ({ slowestWriteMs }) => (slowestWriteMs === 0 ? '-' : ms(slowestWriteMs)),
  'Living brokers fenced': ({ livingFenced }) => livingFenced.length,
  'Active controller': ({ costs }) => costs.controller,
  'Its CPU time': ({ costs }) => ms(costs.cpuMs),
  'Its longest stall, in CPU time': ({ costs }) => ms(costs.longestBusyMs),
  'Its longest stall, with waits for a core': ({ costs }) => ms(costs.longestStallMs),
  'Its resident memory': ({ costs }) => sizeText(costs.residentBytes),
  'Its heap and buffers': ({ costs }) => sizeText(costs.heapBytes),
  'Metadata entries': ({ costs }) => costs.entries,
  'Metadata records': ({ costs }) => costs.records,
  'Metadata bytes': ({ costs }) => sizeText(costs.bytes),
  'Partition changes': ({ costs }) => costs.changedPartitions,
  'Resident memory of all nodes': ({ clusterBytes }) => (clusterBytes === null ? '-' : sizeText(clusterBytes)),
}

function report({ events, share, records }: Outcome): void {
  const titles = ['', ...events.map(({ name }) => name.split(':')[0] as string)]
  const rows = Object.entries(ROWS).map(([title, cell]) => [title, ...events.map((event) => String(cell(event)))])
  say(`\n${markdownTable(titles, rows)}\n`)
  say(
    `Broker ${share.broker} has ${share.replicas} replicas (its share: ${share.fairReplicas}) and leads ${share.leaders} partitions (${share.fairLeaders}). __changes gives the reason for ${share.explained} of the replicas.`,
  )
  say(
    `${records.acknowledged} records were acknowledged: ${records.lost} lost, ${records.duplicates} duplicates. ${records.failed} writes failed.`,
  )
}

async function main(): Promise<boolean> {
  const brokers = run.whole('brokers', RACKS.length)
  const options = {
    partitions: run.whole('partitions', 2 * brokers),
    written: run.whole('written', 1),
    rate: run.whole('rate', 1),
    killsActive: values['kill-active'],
    timeoutMs: run.whole('timeout-seconds', 1) * 1000,
    say,
  }
  const balancing = ['enable=true', 'delay.ms=5000', `max.moves=${run.whole('moves', 1)}`]
  const settings = ['min.insync.replicas=2', ...balancing.map((setting) => `auto.balance.${setting}`), ...values.set]
  const cluster = await RackCluster.prepare(brokers + 1, settings)
  cleanAtSignal(() => cluster.stop({ keep: false }))
  say(
    `3 controllers and ${brokers} brokers in 3 racks, ${options.partitions} partitions, ${options.rate} records a second`,
  )
  let scenario: RackScenario | null = null
  let good = false
  try {
    for (const node of cluster.nodes.slice(0, -1)) node.start()
    await Promise.all(cluster.brokers.slice(0, -1).map((node) => node.listening(options.timeoutMs)))
    scenario = new RackScenario(cluster, options)
    const outcome = await scenario.run()
    const problems = findProblems(outcome)
    good = problems.length === 0
    report(outcome)
    for (const problem of problems) say(`FAILED: ${problem}`)
    if (values.json) process.stdout.write(`${JSON.stringify({ good, problems, brokers, ...options, ...outcome })}\n`)
    return good
  } finally {
    await scenario?.close()
    await cluster.stop({ keep: !good || process.env['MILLRACE_KEEP'] !== undefined })
  }
}

await exitWith(main())
