// Simulates clusters of up to a million partitions with the production controller, and prints how long they take to
// recover from nine faults.
import { heapFlags } from '@millrace/cli'
import { releasedCheckout } from '../../harness/cluster/released-program.ts'
import { cleanAtSignal, exitWith, program } from '../../harness/program.ts'
import { inChild } from './children.ts'
import type { ClusterOptions, Size } from './cluster.ts'
import { type EventId, EVENTS, SCENES } from './jobs.ts'
import { THIS_CHECKOUT } from './product.ts'
import { describeEvent, describeFencing, type Results, sizeName, tables } from './report.ts'
import { RACKS } from './stub-broker.ts'

const IDS = (Object.keys(EVENTS) as EventId[]).toSorted()
const USAGE = `npm run e2e -- scale [--size PARTITIONS/BROKERS]... [--event ID]... [--before REVISION] [--json]
Runs three production controllers with stub brokers in virtual time. A callback takes as long as the CPU time that it really used.
  --size               by default 10000/50, 200000/50 and 1000000/300
  --event              by default all:
                         decisions  the table of what fencing, a takeover and the metadata cost
${IDS.map((id) => `${' '.repeat(25)}${id.padEnd(11)}${EVENTS[id]}`).join('\n')}
  --before             adds another commit to the table of decisions
  --megabits           the bandwidth of each node's link (1000)
  --latency-us         one way (250)
  --topic-partitions   the partitions of each topic (100)
  --waves              ends the rolling restart after this many groups of up to ten brokers (6)
  --whole-collections  makes each full garbage collection one pause, which shows what the other callbacks take without it
  --profile            writes a CPU profile of each simulated cluster into this directory
The exit code is 1 if a bound was missed.`

const options = program(USAGE, {
  size: ['10000/50', '200000/50', '1000000/300'],
  event: ['decisions', ...IDS],
  before: null,
  megabits: '1000',
  'latency-us': '250',
  'topic-partitions': '100',
  waves: '6',
  profile: null,
  'whole-collections': false,
  json: false,
})
const { values, say } = options
const nodeOptions = [
  ...heapFlags('server'),
  // Keep the young generation small with a size limit. `--semi-space-growth-factor=1` would not work, because V8
  // ignores it on the command line.
  '--max-semi-space-size=1',
  // Without this flag, V8 runs a full GC after every 64 MB of allocated buffers. That would happen unrealistically
  // often here, because one process allocates the messages of all simulated nodes.
  '--external-memory-accounted-in-global-limit',
  ...(values.profile === undefined ? [] : ['--cpu-prof', `--cpu-prof-dir=${values.profile}`]),
  ...(values['whole-collections'] ? ['--no-incremental-marking', '--single-threaded-gc'] : []),
]

function parseSize(text: string): Size {
  const [, partitions = 0, brokers = 0] = (/^(\d+)\/(\d+)$/.exec(text) ?? []).map(Number)
  if (brokers >= 2 * RACKS && brokers <= 10_000 && partitions >= brokers) return { partitions, brokers }
  throw new Error(`--size ${text}: use PARTITIONS/BROKERS, with ${2 * RACKS} to 10000 brokers and a partition for each`)
}

async function measureDecisions(cluster: ClusterOptions, results: Results): Promise<void> {
  const before = values.before === undefined ? [] : [[values.before, await releasedCheckout(values.before)] as const]
  for (const [revision, checkout] of [...before, ['this checkout', THIS_CHECKOUT] as const]) {
    say(`${sizeName(cluster)}: the cost of decisions in ${revision}`)
    const { partitions, brokers } = cluster
    for await (const costs of inChild({ kind: 'decisions', checkout, ...cluster }, nodeOptions)) {
      say(`    one broker fenced: ${describeFencing(costs.oneFenced)}; a third: ${describeFencing(costs.thirdFenced)}`)
      results.decisions.push({ partitions, brokers, revision, ...costs })
    }
  }
}

async function runEvents(cluster: ClusterOptions, results: Results): Promise<void> {
  const events: Results['sizes'][number]['events'] = []
  for (const fixture of SCENES) {
    const chosen = fixture.filter((id) => values.event.includes(id))
    if (chosen.length === 0) continue
    say(`${sizeName(cluster)}: building a cluster for ${chosen.join(', ')}`)
    const job = {
      ...cluster,
      checkout: THIS_CHECKOUT,
      events: chosen,
      waves: options.whole('waves', 1),
      newTopics: 1000,
    }
    for await (const result of inChild({ kind: 'events', ...job }, nodeOptions)) {
      say(`    ${describeEvent(result)}`)
      events.push(result)
    }
  }
  events.sort((a, b) => a.event.localeCompare(b.event))
  if (events.length > 0) results.sizes.push({ partitions: cluster.partitions, brokers: cluster.brokers, events })
}

async function run(): Promise<boolean> {
  const unknown = values.event.find((id) => id !== 'decisions' && !Object.hasOwn(EVENTS, id))
  if (unknown !== undefined) throw new Error(`--event ${unknown}: use decisions or one of ${IDS.join(', ')}`)
  const link = { megabits: options.whole('megabits', 1), latencyUs: options.whole('latency-us', 0) }
  const topicPartitions = options.whole('topic-partitions', 1)
  const results: Results = { link, decisions: [], sizes: [] }
  cleanAtSignal(async () => {})
  const common = { topicPartitions, link, controllers: 3, chargesCpu: true }
  const clusters = values.size.map((size) => ({ ...parseSize(size), ...common }))
  if (values.event.includes('decisions')) for (const cluster of clusters) await measureDecisions(cluster, results)
  for (const cluster of clusters) await runEvents(cluster, results)
  process.stdout.write(`${values.json ? JSON.stringify(results) : `\n${tables(results)}`}\n`)
  return results.sizes.every(({ events }) => events.every(({ isMet }) => isMet))
}

await exitWith(run())
