// Measures what restore points cost: the latency of writes and transactions with and without them, and the requests to the bucket.
// Takes about ten minutes, and needs the S3 server.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Client } from '@millrace/client'
import { TieredCluster } from '../../harness/cluster/tiered-cluster.ts'
import { cleanAtSignal, exitWith, program } from '../../harness/program.ts'
import { markdownTable } from '../../harness/report/markdown-table.ts'

const USAGE = `npm run e2e -- backup-cost [--partitions 10000] [--written 1000] [--rate 500] [--seconds 120] [--interval 60] [--json]

--rate      writes of 1 kB with acks=all per second, beside a loop of transactions
--seconds   of each of the four phases: without, with, with and without points
--interval  the seconds between two points`
const options = program(USAGE, {
  partitions: '10000',
  written: '1000',
  rate: '500',
  seconds: '120',
  interval: '60',
  json: false,
})
const written = options.whole('written', 1)
const partitions = options.whole('partitions', written)
const phaseMs = options.whole('seconds', 1) * 1000
const intervalMs = options.whole('interval', 1) * 1000
const rate = options.whole('rate', 1)

const NEVER_MS = 86_400_000
const TOPIC_PARTITIONS = 1000
const VALUE = new Uint8Array(1000)
/** The default intervals. Points expire at once, so that their removal counts in a short run. */
const SETTINGS = [
  'remote.log.manager.task.interval.ms=30000',
  'log.retention.check.interval.ms=300000',
  'backup.retention.ms=0',
]

class Samples {
  readonly writes: number[] = []
  readonly transactions: number[] = []
  requests = 0
}

async function load(client: Client, durationMs: number, into: Samples): Promise<void> {
  const producer = client.producer({ compression: 'none' })
  const transactional = client.producer({ transactionalId: 'backup-cost' })
  const record = (count: number) => ({ topic: 'written', partition: count % written, value: VALUE })
  await transactional.transaction((tx) => tx.send(record(0)))
  const startMs = performance.now()
  // Writes keep their schedule, so that a pause counts for all that it delays.
  const write = async (): Promise<void> => {
    const sends: Promise<unknown>[] = []
    for (let dueMs = startMs; dueMs < startMs + durationMs; dueMs += 1000 / rate) {
      if (dueMs > performance.now()) await sleep(dueMs - performance.now())
      sends.push(producer.send(record(sends.length)).then(() => into.writes.push(performance.now() - dueMs)))
    }
    await Promise.all(sends)
  }
  const transact = async (): Promise<void> => {
    for (let count = 0; performance.now() < startMs + durationMs; await sleep(10)) {
      const beganMs = performance.now()
      const records = [record(count++), record(count++)]
      await transactional.transaction((tx) => Promise.all(records.map((one) => tx.send(one))))
      into.transactions.push(performance.now() - beganMs)
    }
  }
  await Promise.all([write(), transact()])
  await Promise.all([producer.close(), transactional.close()])
}

function summarize({ writes, transactions, requests }: Samples): Record<string, number> {
  const quantile = (samples: readonly number[], share: number): number =>
    Number(samples.toSorted((a, b) => a - b)[Math.ceil(share * samples.length) - 1]?.toFixed(1))
  return {
    'acks=all p50 (ms)': quantile(writes, 0.5),
    'acks=all p99 (ms)': quantile(writes, 0.99),
    'acks=all maximum (ms)': quantile(writes, 1),
    'Transaction p50 (ms)': quantile(transactions, 0.5),
    'Transaction p99 (ms)': quantile(transactions, 0.99),
    'Requests per hour': Math.round((requests * 3_600_000) / (2 * phaseMs)),
  }
}

async function main(): Promise<boolean> {
  await using site = await TieredCluster.start(SETTINGS)
  cleanAtSignal(() => site.cluster.stop())
  const { admin } = site.client
  options.say(`Creating ${partitions} partitions`)
  await admin.createTopic({ name: 'written', partitions: written })
  for (let left = partitions - written; left > 0; left -= TOPIC_PARTITIONS)
    await admin.createTopic({ name: `idle-${left}`, partitions: Math.min(left, TOPIC_PARTITIONS) })
  await load(site.client, phaseMs / 4, new Samples())
  const samples = { without: new Samples(), with: new Samples() }
  for (const phase of ['without', 'with', 'with', 'without'] as const) {
    options.say(`Measuring ${phase} restore points`)
    await admin.backUpCluster()
    const changes = { 'backup.interval.ms': String(phase === 'with' ? intervalMs : NEVER_MS) }
    await admin.configs.alter([{ type: 'broker', changes }])
    // Otherwise the last point would fall on the end of the phase.
    await load(site.client, intervalMs / 6, new Samples())
    const before = await site.metric('requests_total')
    await load(site.client, phaseMs, samples[phase])
    samples[phase].requests += (await site.metric('requests_total')) - before
    const status = await admin.backupStatus()
    if (phase === 'with' && (status?.ageMs ?? Infinity) > 2 * intervalMs)
      throw new Error(`points are overdue: ${status?.failure}`)
  }
  const results = { without: summarize(samples.without), with: summarize(samples.with) }
  const rows = Object.entries(results.without).map(([name, value]) => [name, String(value), String(results.with[name])])
  options.say(`\n${markdownTable(['', 'Without points', 'With points'], rows)}`)
  if (options.values.json) process.stdout.write(`${JSON.stringify(results)}\n`)
  site.hasFailed = false
  return true
}

await exitWith(main())
