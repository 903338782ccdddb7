import { setTimeout as sleep } from 'node:timers/promises'
import { TOPICS_PREFIX } from '@millrace/tiering'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import { describeFault, type Fault } from '../../harness/cluster/fault-plan.ts'
import type { TieredCluster } from '../../harness/cluster/tiered-cluster.ts'
import { auditBucket } from './audit.ts'
import { Ledger } from './ledger.ts'

const SEGMENT_BYTES = 2 ** 20
/** One topic keeps everything, one gets DeleteRecords, and one has a size limit. */
const TOPICS = [
  { name: 'kept', partitions: 2, retentionBytes: Infinity },
  { name: 'trimmed', partitions: 1, retentionBytes: Infinity },
  { name: 'expiring', partitions: 1, retentionBytes: 4 * SEGMENT_BYTES },
]

export const SETTINGS = [
  'remote.log.sweep.interval.ms=2000',
  'backup.interval.ms=1000',
  'backup.retention.ms=0',
  'auto.leader.rebalance.enable=false',
]

export interface Outcome {
  readonly acknowledged: number
  /** The number of records read from the log start on. */
  readonly read: number
  readonly readFromBucket: number
  readonly objects: number
  readonly problems: readonly string[]
}

/**
 * Writes records during the faults, then checks the records and the bucket. In `faults`, "worker" stands for the S3
 * server.
 */
export async function runFaults(
  site: TieredCluster,
  faults: readonly Fault[],
  say: (text: string) => void,
): Promise<Outcome> {
  const ledgers = await createTopics(site)
  const acknowledged = (): number => ledgers.reduce((sum, ledger) => sum + ledger.acknowledged.size, 0)
  const stop = new AbortController()
  const work = ledgers.map((ledger) =>
    ledger.write(stop.signal, 6 * SEGMENT_BYTES).catch((error: Error) => ledger.report(error.message)),
  )
  try {
    for (const fault of faults) {
      await Promise.all([sleep(fault.afterMs), nextUpload(site)])
      say(`${acknowledged()} acknowledged; ${describeFault(fault).replace('worker 1', 'the S3 server')}`)
      work.push(
        ...ledgers
          .filter(({ topicPartition }) => topicPartition.topic === 'trimmed')
          .map((trimmed) => trimmed.deleteOldestQuarter()),
      )
      await kill(site, fault)
    }
  } finally {
    stop.abort()
  }
  await Promise.all([...work, ...site.cluster.nodes.map((node) => node.listening())])
  say('no more faults; waiting for the uploads and two sweeps')
  const offloaded = () => Promise.all(TOPICS.map(({ name }) => site.offloaded(name, 2 * SEGMENT_BYTES)))
  await offloaded()
  await twoSweeps(site)
  const { objects, problems } = await auditBucket(site.bucket, (await offloaded()).flat())
  say('reading all partitions')
  const counts = await Promise.all(ledgers.map((ledger) => ledger.check()))
  checkRunning(site)
  return {
    acknowledged: acknowledged(),
    read: counts.reduce((sum, { read }) => sum + read, 0),
    readFromBucket: counts.reduce((sum, { remote }) => sum + remote, 0),
    objects,
    problems: [...ledgers.flatMap((ledger) => ledger.problems), ...problems],
  }
}

async function createTopics({ client }: TieredCluster): Promise<readonly Ledger[]> {
  for (const { name, partitions, retentionBytes } of TOPICS) {
    const configs = {
      'remote.storage.enable': 'true',
      'segment.bytes': String(SEGMENT_BYTES),
      'local.retention.bytes': '1',
      'retention.bytes': String(retentionBytes === Infinity ? -1 : retentionBytes),
    }
    await client.admin.createTopic({ name, partitions, configs })
  }
  return TOPICS.flatMap(({ name, partitions, retentionBytes }) =>
    Array.from(
      { length: partitions },
      (_, partition) => new Ledger(client, { topic: name, partition }, retentionBytes),
    ),
  )
}

/**
 * Waits until a broker uploads a new object. Without this wait between faults, a busy machine would leave the nodes no
 * time to finish starting, and no fault would hit a working node.
 */
async function nextUpload({ bucket }: TieredCluster): Promise<void> {
  const known = new Set((await bucket.list(TOPICS_PREFIX)).map(({ key }) => key))
  await waitFor('an upload between two faults', 180_000, async () => {
    await sleep(250)
    return (await bucket.list(TOPICS_PREFIX)).find(({ key }) => !known.has(key)) ?? null
  })
}

async function kill(site: TieredCluster, { workers, brokers, forMs }: Fault): Promise<void> {
  checkRunning(site)
  const victims = [...workers.map(() => site.bucket.server), ...brokers.map((at) => site.cluster.node(at + 1))]
  await Promise.all(victims.map((victim) => victim.kill()))
  await sleep(forMs)
  for (const victim of victims) await victim.start()
}

function checkRunning({ cluster }: TieredCluster): void {
  for (const node of cluster.nodes)
    if (!node.running) throw new Error(`node ${node.id} has exited by itself; see ${node.logFile}\n${node.errors()}`)
}

async function twoSweeps(site: TieredCluster): Promise<void> {
  const topics = await Promise.all(TOPICS.map(({ name }) => site.client.admin.describeTopic(name)))
  const leaders = new Set(topics.flatMap(({ partitions }) => partitions.map(({ leader }) => site.cluster.node(leader))))
  const waits = [...leaders].map(async (node) => {
    const sweeps = (): Promise<number> => site.metric('sweeps_total', null, [node])
    const goal = (await sweeps()) + 2
    await waitFor(`two sweeps on node ${node.id}`, 120_000, async () => (await sleep(200).then(sweeps)) >= goal || null)
  })
  await Promise.all(waits)
}
