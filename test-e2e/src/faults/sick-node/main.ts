// Makes one of three real nodes slow or unreliable, and measures how soon clients stop noticing. Takes five minutes per
// fault. Needs root on Linux, FUSE, python3, kcat and Apache Kafka's jars.
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { heapFlags } from '@millrace/cli'
import { benchmark } from '../../harness/report/benchmark.ts'
import { CLIENTS, type LoadOptions } from './load.ts'
import {
  type Combination,
  CONDITIONS,
  HARMLESS,
  OUTAGES,
  recordResult,
  type Result,
  resultText,
  SICKNESSES,
  VICTIMS,
} from './report.ts'
import { Trial } from './trial.ts'

const GROUPS: Readonly<Record<string, object>> = { sick: SICKNESSES, outages: OUTAGES, harmless: HARMLESS }
const WARM_UP_MS = 10_000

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

function nameOf({ fault, victim }: Combination): string {
  return `${fault}-${victim}`
}

/** No cluster starts or stops while another is measured, because that takes much more CPU time than the load. */
async function runTogether(combinations: readonly Combination[], load: LoadOptions): Promise<readonly Result[]> {
  const { set, keep } = options.values
  const trials: Trial[] = []
  try {
    for (const combination of combinations) {
      options.say(`starting ${nameOf(combination)}`)
      const trial = await Trial.prepare(
        { ...combination, loadShare },
        set,
        keep === undefined ? keep : join(keep, nameOf(combination)),
      )
      trials.push(trial)
      await trial.start(load)
    }
    await sleep(WARM_UP_MS)
    options.say(`measuring for ${seconds} s`)
    await Promise.all(trials.map((trial) => trial.suffer(seconds * 1_000)))
    return await Promise.all(trials.map((trial) => trial.result()))
  } finally {
    for (const trial of trials) await trial.close({ keep: keep !== undefined })
  }
}

function isGood({ fault, node, demoted, clients }: Result): boolean {
  if (Object.values(clients).some(({ lost }) => lost > 0)) return false
  if (fault in HARMLESS) return demoted.length === 0
  // Either end of a cut link may be demoted.
  if (fault === 'cut-partly') return true
  if (demoted.some((entry) => entry.node !== node)) return false
  if (fault === 'vanished-node') return (clients['millrace']?.pauseMs ?? 0) <= 4_000
  const required = fault === 'flapping-link' || loadShare > 0 ? 97 : 99
  return ['millrace', 'end-to-end', 'bulk'].every((name) => (clients[name]?.timelyPercent ?? 100) >= required)
}

async function main(): Promise<boolean> {
  const left = chosen('faults', CONDITIONS).flatMap((fault) =>
    chosen('victim', VICTIMS).map((victim) => ({ fault, victim })),
  )
  const clients = new Map<string, readonly string[] | null>()
  for (const name of chosen('clients', CLIENTS)) clients.set(name, await CLIENTS[name]())
  const load = { clients, rate: options.whole('rate', 1) }
  const missed: string[] = []
  while (left.length > 0)
    for (const result of await runTogether(left.splice(0, options.whole('parallel', 1)), load)) {
      options.say(resultText(result))
      recordResult(add, result)
      if (!isGood(result)) missed.push(nameOf(result))
    }
  if (missed.length > 0) options.say(`\nmissed a requirement: ${missed.join(', ')}`)
  return missed.length === 0
}

await options.finish(await main())
