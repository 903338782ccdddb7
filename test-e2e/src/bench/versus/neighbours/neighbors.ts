// The workloads that run alongside the measured producer.
import { statSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Shape, type Site, until } from './site.ts'

/** Kafka's brokers apply a changed topic config only some time after the controller has responded. */
const CONFIG_DELAY_MS = 500

/** One run of a neighbor. */
export interface Round {
  readonly site: Site
  readonly shape: Shape
  /** Measures the small producer while `work` processes this many records. */
  readonly timed: (records: number, work: () => Promise<unknown>) => Promise<void>
}

export interface Neighbor {
  readonly title: string
  /** The nodes that it loads. The small producer's topic has a replica on each. */
  readonly nodes: readonly number[]
  run(round: Round): Promise<void>
}

export const NEIGHBORS = {
  nothing: { title: 'Nothing', nodes: [1], run: ({ shape, timed }) => timed(0, () => sleep(shape.records / 160)) },
  replay: { title: 'An uncached replay', nodes: [1], run: replay },
  replica: { title: 'A replica that catches up', nodes: [1, 2], run: replica },
  load: { title: 'A bulk load', nodes: [1], run: load },
  compaction: { title: 'Compaction', nodes: [1], run: compaction },
} satisfies Record<string, Neighbor>

async function replay({ site, shape, timed }: Round): Promise<void> {
  const topic = await site.uncachedTopic(shape)
  // Enlarge librdkafka's queue, because it stops fetching for a second whenever the queue is full.
  const queue = ['-X', 'queued.min.messages=10000000', '-X', 'queued.max.messages.kbytes=1000000']
  const range = ['-o', '0', '-c', `${shape.records}`, '-X', 'fetch.wait.max.ms=10']
  await timed(shape.records, () => site.kcat(topic, '-C', '-f', '', ...range, ...queue))
}

async function replica({ site, shape, timed }: Round): Promise<void> {
  const { admin } = site.client
  const topic = await site.uncachedTopic(shape)
  const moveTo = async (replicas: number[]): Promise<void> => {
    const moves = Array.from({ length: shape.partitions }, (_, partition) => ({ partition, replicas }))
    await admin.reassign(topic, moves)
    await until('the reassignment', async () =>
      (await admin.describeTopic(topic)).partitions.every(({ isr }) => isr.length === replicas.length),
    )
  }
  const segments = site.segments(topic).length
  await timed(shape.records, () => moveTo([1, 2]))
  await moveTo([1])
  await until('the deletion of the new replicas', () => site.segments(topic).length === segments)
}

async function load({ site, shape, timed }: Round): Promise<void> {
  const topic = await site.createTopic(shape)
  await timed(shape.records, () => site.load(topic, shape.records))
  await site.deleteTopic(topic)
}

async function compaction({ site, shape, timed }: Round): Promise<void> {
  const { admin } = site.client
  const topic = await site.createTopic(shape)
  await site.load(topic, shape.records / 2)
  const segments = site.segments(topic)
  // The active segment is never compacted, so force a roll with a few more records for each partition.
  await admin.alterTopicConfigs(topic, { 'segment.ms': `${CONFIG_DELAY_MS}` })
  await sleep(CONFIG_DELAY_MS + 100)
  await site.load(topic, 20 * shape.partitions)
  await site.evict(topic)
  const sizeOf = (file: string): number | undefined => statSync(file, { throwIfNoEntry: false })?.size
  const sizes = segments.map(sizeOf)
  await timed(shape.records / 2, async () => {
    await admin.alterTopicConfigs(topic, { 'cleanup.policy': 'compact' })
    await until('compaction', () => segments.every((file, at) => sizeOf(file) !== sizes[at]))
  })
  await site.deleteTopic(topic)
}
