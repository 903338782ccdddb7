// Simulates clusters of up to a million partitions with the production controller, and prints how long they take to
// recover from nine faults.
import { heapFlags } from '@millrace/cli'
import { releasedCheckout } from '../../harness/cluster/released-program.ts'
import { cleanAtSignal } from '../../harness/program.ts'
import { benchmark } from '../../harness/report/benchmark.ts'
import { inChild } from './children.ts'
import type { ClusterOptions, Size } from './cluster.ts'
import { type EventId, EVENTS, SCENES } from './jobs.ts'
import { THIS_CHECKOUT } from './product.ts'
import { describeEvent, describeFencing, sizeName } from './report.ts'
import { RACKS } from './stub-broker.ts'

const IDS = (Object.keys(EVENTS) as EventId[]).toSorted()
const USAGE = `npm run bench -- scale [--size PARTITIONS/BROKERS]... [--event ID]... [--before REVISION]
Runs three production controllers with stub brokers in virtual time. A callback takes as long as the CPU time that it really used.
  --size               by default 10000/50, 200000/50 and 1000000/300
  --event              by default all:
                         decisions  what fencing, a takeover and the metadata cost
${IDS.map((id) => `${' '.repeat(25)}${id.padEnd(11)}${EVENTS[id]}`).join('\n')}
  --before             also measures the decisions of another commit
  --megabits           the bandwidth of each node's link (1000)
  --latency-us         one way (250)
  --topic-partitions   the partitions of each topic (100)
  --waves              ends the rolling restart after this many groups of up to ten brokers (6)
  --whole-collections  makes each full garbage collection one pause, which shows what the other callbacks take without it
  --profile            writes a CPU profile of each simulated cluster into this directory
The exit code is 1 if a bound was missed.`

const options = benchmark(USAGE, {
  size: ['10000/50', '200000/50', '1000000/300'],
  event: ['decisions', ...IDS],
  before: null,
  megabits: '1000',
  'latency-us': '250',
  'topic-partitions': '100',
  waves: '6',
  profile: null,
  'whole-collections': false,
})
const { values, say } = options
const add = options.record('scale', 'Partitions / brokers')
const addCost = options.details('scale-costs', 'Cost')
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

async function measureDecisions(cluster: ClusterOptions): Promise<void> {
  const before = values.before === undefined ? [] : [[values.before, await releasedCheckout(values.before)] as const]
  for (const [revision, checkout] of [...before, ['this checkout', THIS_CHECKOUT] as const]) {
    say(`${sizeName(cluster)}: the cost of decisions in ${revision}`)
    for await (const costs of inChild({ kind: 'decisions', checkout, ...cluster }, nodeOptions)) {
      say(`    one broker fenced: ${describeFencing(costs.oneFenced)}; a third: ${describeFencing(costs.thirdFenced)}`)
      addCost(`takeoverMs in ${revision}`, sizeName(cluster), costs.takeoverMs)
      if (checkout === THIS_CHECKOUT)
        add('Memory for metadata in each node', sizeName(cluster), costs.imageBytes / 1e6, 'MB')
    }
  }
}

async function runEvents(cluster: ClusterOptions): Promise<boolean> {
  let isMet = true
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
      const [event, size] = [EVENTS[result.event], sizeName(cluster)]
      for (const { what, value, unit } of result.checks)
        add(`${event}: ${what}`, size, value, unit === 'count' ? '' : unit)
      for (const [name, value] of Object.entries(result.costs ?? {}))
        if (typeof value === 'number') addCost(`${event}: ${name}`, size, value)
      isMet &&= result.isMet
    }
  }
  return isMet
}

async function run(): Promise<boolean> {
  const unknown = values.event.find((id) => id !== 'decisions' && !Object.hasOwn(EVENTS, id))
  if (unknown !== undefined) throw new Error(`--event ${unknown}: use decisions or one of ${IDS.join(', ')}`)
  const link = { megabits: options.whole('megabits', 1), latencyUs: options.whole('latency-us', 0) }
  const topicPartitions = options.whole('topic-partitions', 1)
  cleanAtSignal(async () => {})
  const common = { topicPartitions, link, controllers: 3, chargesCpu: true }
  const clusters = values.size.map((size) => ({ ...parseSize(size), ...common }))
  if (values.event.includes('decisions')) for (const cluster of clusters) await measureDecisions(cluster)
  let isMet = true
  for (const cluster of clusters) if (!(await runEvents(cluster))) isMet = false
  return isMet
}

await options.finish(await run())
