// Measures what restore points cost: the latency of writes and transactions with and without them, the requests to the
// bucket, and the time of a restore. Takes several minutes for each part, and needs the S3 server.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Client } from '@millrace/client'
import { TieredCluster } from '../../harness/cluster/tiered-cluster.ts'
import { benchmark } from '../../harness/report/benchmark.ts'
import { percentile } from '../../harness/report/statistics.ts'
import { Stage } from '../../harness/trial/stage.ts'
import { measureRestore, SHORT_LEASE } from './restore-time.ts'

const PARTS = ['latency', 'requests', 'restore']
const USAGE = `npm run bench -- backup-cost [options]

  --part NAME     ${PARTS.join(', ')}; may be repeated (default: all). The run for latency also counts the requests.
  --partitions N  of the cluster (default 10000)
  --written N     partitions that are written to (default 1000)
  --rate N        writes of 1 kB with acks=all per second, beside a loop of transactions (default 500)
  --seconds N     with points; a quarter of that without them comes before and after it (default 120)
  --interval N    seconds between two points (default 60)
  --megabytes N   to restore (default 5000); the run needs four times as much disk space`
const options = benchmark(USAGE, {
  partitions: '10000',
  written: '1000',
  rate: '500',
  seconds: '120',
  interval: '60',
  megabytes: '5000',
  part: PARTS,
})
const written = options.whole('written', 1)
const partitions = options.whole('partitions', written)
const phaseMs = options.whole('seconds', 1) * 1000
const intervalMs = options.whole('interval', 1) * 1000
const rate = options.whole('rate', 1)
const restoredBytes = options.whole('megabytes', 1) * 1e6
const parts = options.some('part', PARTS)

const NEVER_MS = 86_400_000
const TOPIC_PARTITIONS = 1000
const VALUE = new Uint8Array(1000)
/**
 * Keeps the default intervals, but expires restore points immediately, so that a short run includes the cost of
 * removing them.
 */
const SETTINGS = [
  'remote.log.manager.task.interval.ms=30000',
  'log.retention.check.interval.ms=300000',
  'backup.retention.ms=0',
]

class Samples {
  readonly writes: number[] = []
  readonly transactions: number[] = []
  requests = 0
  durationMs = 0
}

async function load(client: Client, durationMs: number, into: Samples): Promise<void> {
  const producer = client.producer({ compression: 'none' })
  const transactional = client.producer({ transactionalId: 'backup-cost' })
  const record = (count: number) => ({ topic: 'written', partition: count % written, value: VALUE })
  await transactional.transaction((tx) => tx.send(record(0)))
  const startMs = performance.now()
  // Send on a fixed schedule, without waiting for responses. A broker pause then shows up in the latency of every write
  // that was due during the pause.
  const write = async (): Promise<void> => {
    const sends: Promise<unknown>[] = []
    for (let dueMs = startMs; dueMs < startMs + durationMs; dueMs += 1000 / rate) {
      const waitMs = dueMs - performance.now()
      if (waitMs > 0) await sleep(waitMs)
      sends.push(producer.send(record(sends.length)).then(() => into.writes.push(performance.now() - dueMs)))
    }
    await Promise.all(sends)
  }
  const transact = async (): Promise<void> => {
    for (let count = 0; performance.now() < startMs + durationMs; await sleep(10)) {
      const beganMs = performance.now()
      const records = [record(count++), record(count++)]
      await transactional.transaction((tx) => Promise.all(records.map((record) => tx.send(record))))
      into.transactions.push(performance.now() - beganMs)
    }
  }
  await Promise.all([write(), transact()])
  await Promise.all([producer.close(), transactional.close()])
}

async function measureLoad(site: TieredCluster): Promise<void> {
  const { admin } = site.client
  options.say(`Creating ${partitions} partitions`)
  await admin.createTopic({ name: 'written', partitions: written })
  for (let left = partitions - written; left > 0; left -= TOPIC_PARTITIONS)
    await admin.createTopic({ name: `idle-${left}`, partitions: Math.min(left, TOPIC_PARTITIONS) })
  await load(site.client, phaseMs / 6, new Samples())
  const samples = { without: new Samples(), with: new Samples() }
  const phases = parts.includes('latency') ? (['without', 'with', 'without'] as const) : (['with'] as const)
  for (const phase of phases) {
    options.say(`Measuring ${phase} restore points`)
    if (phase === 'with') await admin.backUpCluster()
    const changes = { 'backup.interval.ms': String(phase === 'with' ? intervalMs : NEVER_MS) }
    await admin.configs.alter([{ type: 'broker', changes }])
    // Start measuring a little later, so that the end of the measurement does not coincide with a restore point.
    if (phase === 'with') await load(site.client, intervalMs / 6, new Samples())
    const [before, startMs] = [await site.metric('requests_total'), performance.now()]
    await load(site.client, phase === 'with' ? phaseMs : phaseMs / 4, samples[phase])
    samples[phase].requests += (await site.metric('requests_total')) - before
    samples[phase].durationMs += performance.now() - startMs
    const status = await admin.backupStatus()
    if (phase === 'with' && (status?.ageMs ?? Infinity) > 2 * intervalMs)
      throw new Error(`points are overdue: ${status?.failure}`)
  }
  const add = options.record('restore-points', 'Measure')
  for (const phase of new Set(phases)) {
    const { writes, transactions, requests, durationMs } = samples[phase]
    const column = `${phase === 'with' ? 'With' : 'Without'} restore points`
    add('Write latency, median', column, percentile(writes, 50), 'ms')
    add('Write latency, p99', column, percentile(writes, 99), 'ms')
    add('Transaction latency, p99', column, percentile(transactions, 99), 'ms')
    add('S3 requests per hour, all brokers', column, (requests * 3_600_000) / durationMs)
  }
}

async function onCluster<Result>(
  settings: readonly string[],
  measure: (site: TieredCluster) => Promise<Result>,
): Promise<Result> {
  await using stage = new Stage({ keepsFiles: true })
  const result = await measure(
    await TieredCluster.start(stage, [...SETTINGS, `backup.interval.ms=${NEVER_MS}`, ...settings]),
  )
  stage.keepsFiles = false
  return result
}

if (parts.some((part) => part !== 'restore')) await onCluster([], measureLoad)
if (parts.includes('restore')) {
  const restore = await onCluster([SHORT_LEASE], (site) =>
    measureRestore(site, restoredBytes, (text) => options.say(text)),
  )
  const add = options.record('restore', 'Step')
  add('The first restore point, which uploads all records', 'Time', restore.backupSeconds, 's')
  add('The restore, until three replicas are on disk and clients are admitted', 'Time', restore.restoreSeconds, 's')
  add('Of that, the wait for the lease', 'Time', restore.takeoverSeconds, 's')
}
await options.finish()
