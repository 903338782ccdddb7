// Compares delayed delivery with BullMQ on Redis: memory use for waiting records, delivery lateness, and the pause
// during a failover. Takes about fifteen minutes and 8 GB of disk. Needs Linux, micromamba and npm's registry.
import { program } from '../../harness/program.ts'
import { markdownTable } from '../../harness/report/markdown-table.ts'
import { startBullMq } from './bullmq.ts'
import { fill, type Lateness, measureLateness } from './loads.ts'
import { MillraceSystem } from './millrace.ts'
import type { DelayingSystem } from './system.ts'

const USAGE = `npm run e2e -- scheduler [--waiting 10000000] [--bullmq-waiting 200000] [--rate 1000] [--rate 5000] [--seconds 20] [--json]

Each system gets its waiting records, which are due in days. Then records with a delay of 2 s are scheduled at each rate, after a warm-up of half
as many seconds. Then the leader of Millrace's schedule is killed under the first rate, and finally all nodes.`
const { values, say, whole } = program(USAGE, {
  waiting: '10000000',
  'bullmq-waiting': '200000',
  rate: ['1000', '5000'],
  seconds: '20',
  json: false,
})
const rates = values.rate.map(Number)
const seconds = whole('seconds', 2)

interface Result {
  readonly name: string
  readonly waiting: number
  readonly bytesPerRecord: number
  readonly scheduledPerSecond: number
  readonly lateness: readonly Lateness[]
}

async function measure(system: DelayingSystem, waiting: number, settle: () => Promise<void>): Promise<Result> {
  const { name } = system
  const startMs = performance.now()
  await fill(system, waiting, (done) => void (done % 500_000 === 0 && say(`${name}: ${done} records are waiting`)))
  const scheduledPerSecond = (1000 * waiting) / (performance.now() - startMs)
  await settle()
  const bytesPerRecord = (await system.memoryBytes()) / waiting
  const lateness: Lateness[] = []
  for (const rate of rates) {
    say(`${name}: ${rate} records/s are due`)
    lateness.push(await measureLateness(system, { rate, warmUpSeconds: seconds >> 1, seconds }))
  }
  return { name, waiting, bytesPerRecord, scheduledPerSecond, lateness }
}

async function measureMillrace(): Promise<
  Result & { residentMb: number; failover: Lateness; coldStartSeconds: number }
> {
  await using system = await MillraceSystem.start()
  const waiting = whole('waiting', 1)
  const result = await measure(system, waiting, () => system.indexed(waiting))
  const residentMb = (await system.residentBytes()) / 1e6
  say('Millrace: the leader is killed')
  const load = { rate: rates[0] as number, warmUpSeconds: 2, seconds }
  const failover = await measureLateness(system, { ...load, during: () => system.killLeader() })
  say('Millrace: all nodes are killed and started')
  await system.killAll()
  const startMs = performance.now()
  await system.startAll()
  await system.indexed(waiting)
  return { ...result, residentMb, failover, coldStartSeconds: (performance.now() - startMs) / 1000 }
}

async function measureBullMq(): Promise<Result> {
  await using system = await startBullMq()
  return await measure(system, whole('bullmq-waiting', 1), async () => undefined)
}

const millrace = await measureMillrace()
const bullMq = await measureBullMq()
const systems = [millrace, bullMq]
const number = (value: number): string => Math.round(value).toLocaleString('en-US')
const row = (name: string, cell: (result: Result) => string): string[] => [name, ...systems.map(cell)]
const latenessText = ({ medianMs, p99Ms, maxMs }: Lateness): string => [medianMs, p99Ms, maxMs].map(number).join(' / ')
const faults = (all: readonly Lateness[]): number[] =>
  (['early', 'missing', 'duplicates'] as const).map((kind) => all.reduce((sum, lateness) => sum + lateness[kind], 0))
const table = markdownTable(
  ['Measure', ...systems.map(({ name }) => name)],
  [
    row('Waiting records', ({ waiting }) => number(waiting)),
    row('Memory for each (bytes)', ({ bytesPerRecord }) => bytesPerRecord.toFixed(1)),
    row('Scheduled per second, at full speed', ({ scheduledPerSecond }) => number(scheduledPerSecond)),
    ...rates.map((rate, at) =>
      row(`Lateness at ${number(rate)}/s, median / p99 / maximum (ms)`, ({ lateness }) =>
        latenessText(lateness[at] as Lateness),
      ),
    ),
    row('Early / missing / duplicates', ({ lateness }) => faults(lateness).join(' / ')),
  ],
)
const { failover, coldStartSeconds, residentMb } = millrace
say(`\n${table}\n
Resident memory of the leader: ${number(residentMb)} MB
Failover: the latest record was ${number(failover.maxMs)} ms late; early / missing / duplicates: ${faults([failover]).join(' / ')}
From the start of all nodes until the schedule is loaded: ${coldStartSeconds.toFixed(1)} s`)
if (values.json) process.stdout.write(`${JSON.stringify({ millrace, bullMq })}\n`)
process.exit(faults([...millrace.lateness, failover]).some((count) => count > 0) ? 1 : 0)
