// Makes one of three real nodes slow or unreliable, and measures how soon clients stop noticing. Takes five minutes per
// fault. Needs root on Linux, FUSE, python3, kcat and Apache Kafka's jars.
import { join } from 'node:path'
import { setFlagsFromString } from 'node:v8'
import { heapFlags } from '@millrace/cli'
import { benchmark } from '../../harness/report/benchmark.ts'
import { formatOutcome, runInterruptibly } from '../../harness/trial/fault-program.ts'
import { CLIENTS } from './load.ts'
import { type Combination, CONDITIONS, HARMLESS, OUTAGES, recordResult, SICKNESSES, VICTIMS } from './report.ts'
import { sickNode } from './scenario.ts'

const GROUPS: Readonly<Record<string, object>> = { sick: SICKNESSES, outages: OUTAGES, harmless: HARMLESS }

const USAGE = `npm run e2e -- sick-node [options]

Runs each combination of fault and victim on a new cluster. Exits with 1 if a record is lost, a healthy node is demoted,
or Millrace's client misses its requirement.

  --faults LIST    faults, groups or all (default: sick)
${Object.entries(GROUPS)
  .map(([name, group]) => `                     ${name}: ${Object.keys(group).join(', ')}`)
  .join('\n')}
  --victim LIST    other (default), controller, leader (of the only busy partition), or all
  --clients LIST   ${Object.keys(CLIENTS).join(', ')}, or all (default: the first three); they run side by side
  --seconds N      how long a fault lasts (default: 300)
  --rate N         records per second of each client (default: 20)
  --load PERCENT   adds a producer at this share of the cluster's full rate, which is measured first (default: 0)
  --parallel N     how many clusters run side by side (default: 1); not for --load, full-load and hot-partition
  --set KEY=VALUE  a setting of all nodes; may be repeated
  --keep DIR       keep the logs and disks of the nodes there`

const options = benchmark(USAGE, {
  faults: 'sick',
  victim: 'other',
  clients: 'millrace,librdkafka,java',
  seconds: '300',
  rate: '20',
  load: '0',
  parallel: '1',
  set: [],
  keep: null,
})
const loadShare = options.whole('load', 0) / 100
// With Node's defaults, the bulk producer's buffers cause frequent full GCs here, which would count as slow writes.
if (loadShare > 0) for (const flag of heapFlags('perf')) setFlagsFromString(flag)
const add = options.record(loadShare > 0 ? 'sick-node-loaded' : 'sick-node', 'One of three nodes')
const seconds = options.whole('seconds', 20)

function chosen<Name extends string>(option: 'faults' | 'victim' | 'clients', known: Record<Name, unknown>): Name[] {
  const names = options.values[option]
    .split(',')
    .flatMap((name) => Object.keys(name === 'all' ? known : (GROUPS[name] ?? { [name]: true })))
  const unknown = names.find((name) => !Object.hasOwn(known, name))
  if (unknown !== undefined) throw new Error(`--${option} ${unknown}: use ${Object.keys(known).join(', ')}`)
  return names as Name[]
}

const { set: settings, keep } = options.values
if (keep !== undefined) process.env['MILLRACE_KEEP'] = keep
const left = chosen('faults', CONDITIONS).flatMap((fault) =>
  chosen('victim', VICTIMS).map((victim) => ({ fault, victim })),
)
const clients = new Map<string, readonly string[] | null>()
for (const name of chosen('clients', CLIENTS)) clients.set(name, await CLIENTS[name]())
const common = { clients, rate: options.whole('rate', 1), loadShare, forMs: seconds * 1_000, settings }
const missed: string[] = []

/** No cluster starts or stops while another is measured, because that takes much more CPU time than the load. */
async function runTogether(combinations: readonly Combination[]): Promise<void> {
  const arrivals = combinations.map(() => ({
    before: Promise.withResolvers<void>(),
    after: Promise.withResolvers<void>(),
  }))
  const runs = combinations.map(async (combination, at) => {
    const name = `${combination.fault}-${combination.victim}`
    const meet = async (moment: 'before' | 'after'): Promise<void> => {
      arrivals[at]?.[moment].resolve()
      await Promise.all(arrivals.map((other) => other[moment].promise))
    }
    const directory = keep === undefined ? keep : join(keep, name)
    const scenario = sickNode({
      ...common,
      ...combination,
      directory,
      meet,
      onResult: (result) => recordResult(add, result),
    })
    const outcome = await runInterruptibly(scenario, 1).finally(() => void Promise.all([meet('before'), meet('after')]))
    options.say(`${name}\n${formatOutcome(outcome)}`)
    if (outcome.verdict !== 'passed') missed.push(name)
  })
  await Promise.all(runs)
}

while (left.length > 0) await runTogether(left.splice(0, options.whole('parallel', 1)))
if (missed.length > 0) options.say(`did not pass: ${missed.join(', ')}`)
await options.finish(missed.length === 0)
