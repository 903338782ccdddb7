import type { Mix } from '@millrace/chaos'
import { TOPICS_PREFIX } from '@millrace/tiering'
import { range } from '../../harness/batches.ts'
import { until } from '../../harness/cluster/cluster-view.ts'
import { TieredCluster } from '../../harness/cluster/tiered-cluster.ts'
import { sum } from '../../harness/report/statistics.ts'
import type { Scenario } from '../../harness/trial/scenario.ts'
import { asWorker, randomFaults } from '../../harness/trial/schedules.ts'
import { auditBucket } from './audit.ts'
import { Ledger } from './ledger.ts'

const SEGMENT_BYTES = 2 ** 20
const TIERED = { 'remote.storage.enable': 'true', 'segment.bytes': `${SEGMENT_BYTES}`, 'local.retention.bytes': '1' }
/** One topic keeps everything, one gets DeleteRecords, and one has a size limit. */
const TOPICS = [
  { name: 'kept', partitions: 2, retentionBytes: Infinity },
  { name: 'trimmed', partitions: 1, retentionBytes: Infinity },
  { name: 'expiring', partitions: 1, retentionBytes: 4 * SEGMENT_BYTES },
]

const SETTINGS = [
  'remote.log.sweep.interval.ms=2000',
  'backup.interval.ms=1000',
  'backup.retention.ms=0',
  'auto.leader.rebalance.enable=false',
]

const LONG_OUTAGE_MS = 5_000

export interface TieredOptions {
  /** The only worker is the S3 server. Default: random kills for `durationMs`. */
  readonly schedule?: readonly Mix[]
  readonly durationMs?: number
  afterCheck?(site: TieredCluster): Promise<void>
}

/** Writes records during the faults, then checks the records and the bucket. */
export function tieredFaults({ schedule, durationMs, afterCheck }: TieredOptions): Scenario {
  return async (stage) => {
    const site = await TieredCluster.start(stage, SETTINGS)
    const ledgers: Ledger[] = []
    for (const { name, partitions, retentionBytes } of TOPICS) {
      const configs = { ...TIERED, 'retention.bytes': String(retentionBytes === Infinity ? -1 : retentionBytes) }
      await site.client.admin.createTopic({ name, partitions, configs })
      for (const partition of range(partitions))
        ledgers.push(new Ledger(stage, { topic: name, partition }, retentionBytes))
    }
    const acknowledged = (): number => sum(ledgers.map(({ load }) => load.acknowledged.length))
    const deletions: Promise<void>[] = []
    const offloaded = () => Promise.all(TOPICS.map(({ name }) => site.offloaded(name, 2 * SEGMENT_BYTES)))
    return {
      workers: [asWorker(site.bucket.server)],
      progress: acknowledged,
      schedule: schedule ?? randomFaults(stage.draw, { workers: 1, sessionMs: LONG_OUTAGE_MS, pause: 'kill' }),
      durationMs,
      async beforeFault() {
        await nextUpload(site)
        for (const ledger of ledgers)
          if (ledger.topicPartition.topic === 'trimmed') deletions.push(ledger.deleteOldestQuarter())
      },
      async check() {
        await Promise.all([...deletions, ...ledgers.map((ledger) => ledger.stop(6 * SEGMENT_BYTES))])
        await offloaded()
        await twoSweeps(site)
        const { objects, problems } = await auditBucket(site.bucket, (await offloaded()).flat())
        const counts = await Promise.all(ledgers.map((ledger) => ledger.check()))
        stage.report({ 'wrong-bucket': problems })
        await afterCheck?.(site)
        const [read, readFromBucket] = [sum(counts.map((count) => count.read)), sum(counts.map(({ remote }) => remote))]
        return { acknowledged: acknowledged(), read, readFromBucket, objects }
      },
    }
  }
}

/**
 * Waits until a broker uploads a new object. Without this wait between faults, a busy machine would leave the nodes no
 * time to finish starting, and no fault would hit a working node.
 */
async function nextUpload({ bucket }: TieredCluster): Promise<void> {
  const known = new Set((await bucket.list(TOPICS_PREFIX)).map(({ key }) => key))
  const isNew = async (): Promise<boolean> => (await bucket.list(TOPICS_PREFIX)).some(({ key }) => !known.has(key))
  await until('an upload between two faults', 180_000, isNew, 250)
}

async function twoSweeps(site: TieredCluster): Promise<void> {
  const topics = await Promise.all(TOPICS.map(({ name }) => site.client.admin.describeTopic(name)))
  const leaders = new Set(topics.flatMap(({ partitions }) => partitions.map(({ leader }) => site.cluster.node(leader))))
  const waits = [...leaders].map(async (node) => {
    const sweeps = (): Promise<number> => site.metric('sweeps_total', null, [node])
    const goal = (await sweeps()) + 2
    await until(`two sweeps on node ${node.id}`, 120_000, async () => (await sweeps()) >= goal, 200)
  })
  await Promise.all(waits)
}
