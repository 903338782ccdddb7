// Measures delayed delivery: the memory for waiting records, the lateness of deliveries, and the pause during a
// failover. Takes about ten minutes and 8 GB of disk. Needs Linux.
import { benchmark } from '../../harness/report/benchmark.ts'
import { fill, measureLateness } from './loads.ts'
import { MillraceSystem } from './millrace.ts'

const USAGE = `npm run bench -- scheduler [--waiting 10000000] [--rate 1000] [--rate 5000] [--seconds 20]

Schedules the waiting records, which are due in days. Then records with a delay of 2 s are scheduled at each rate, after
a warm-up of half as many seconds. Then the leader of the schedule is killed under the first rate, and finally all nodes.`
const options = benchmark(USAGE, { waiting: '10000000', rate: ['1000', '5000'], seconds: '20' })
const { say, whole } = options
const [rates, seconds, waiting] = [options.values.rate.map(Number), whole('seconds', 2), whole('waiting', 1)]
const record = options.record('scheduler', 'Measure')
const add = (row: string, value: number, unit = ''): void => record(row, 'Result', value, unit)

async function main(): Promise<boolean> {
  await using system = await MillraceSystem.start()
  await fill(system, waiting, (done) => void (done % 500_000 === 0 && say(`${done} records are waiting`)))
  await system.indexed(waiting)
  add('Waiting records', waiting)
  add('Memory for each', (await system.memoryBytes()) / waiting, 'B')
  let faults = 0
  for (const rate of rates) {
    say(`${rate} records/s are due`)
    const lateness = await measureLateness(system, { rate, warmUpSeconds: seconds >> 1, seconds })
    add(`p99 lateness at ${rate.toLocaleString('en-US')}/s`, lateness.p99Ms, 'ms')
    faults += lateness.early + lateness.missing + lateness.duplicates
  }
  add("Memory of the leader's process", (await system.residentBytes()) / 1e6, 'MB')
  say('Killing the leader, and then all nodes')
  const load = { rate: rates[0] as number, warmUpSeconds: 2, seconds }
  const failover = await measureLateness(system, { ...load, during: () => system.killLeader() })
  add('Maximum lateness when the leader is killed', failover.maxMs, 'ms')
  faults += failover.early + failover.missing + failover.duplicates
  add('Early, missing or duplicate records', faults)
  await system.killAll()
  const startMs = performance.now()
  await system.startAll()
  await system.indexed(waiting)
  add('From the start of all nodes until the schedule is loaded', (performance.now() - startMs) / 1000, 's')
  return faults === 0
}

await options.finish(await main())
