import type { ReplicaInspection } from '@millrace/broker'
import type { Client } from '@millrace/client'
import type { SimStorage } from '@millrace/sim-world'
import { COMPACTED_TOPIC } from '../compacted/compacted-topic.ts'
import { type BusyDisksPlan, MIB, type Neighbor } from './plan.ts'

/** The broker that hosts the topics of all noisy neighbors. */
export const LEADER = 1
/** The broker that follows the low-volume producer's topic. It also hosts the lagging replica of the `catch-up` job. */
export const FOLLOWER = 2
const TOPIC_BYTES = 32 * MIB

export interface NeighborDeps {
  readonly plan: BusyDisksPlan
  readonly client: Client
  /** The disks of the leader. */
  readonly storage: SimStorage
  /** Returns the leader replica of the topic's only partition, or undefined if that replica is out of service. */
  readonly replica: (topic: string) => ReplicaInspection | undefined
  readonly until: (isTrue: () => boolean) => Promise<void>
}

/**
 * Prepares the topic for a job that will compete for the disks (a "noisy neighbor"). This runs before the disks are
 * slowed down. Returns the function that runs the job.
 */
type Prepare = (deps: NeighborDeps) => Promise<() => Promise<unknown>>

export const PREPARE: Readonly<Record<Neighbor, Prepare>> = {
  async replay(deps) {
    const { plan, client } = deps
    const topic = 'history'
    await create(deps, topic, plan.partitions)
    await fill(deps, topic, plan.partitions)
    return async () => {
      for await (const _ of client.consumer({ assign: [{ topic }], until: 'end' }));
    }
  },

  async 'bulk-load'(deps) {
    const { partitions } = deps.plan
    await create(deps, 'bulk', partitions)
    return () => fill(deps, 'bulk', partitions, 2 * TOPIC_BYTES)
  },

  async compaction(deps) {
    const { client, replica, until } = deps
    const configs = { 'cleanup.policy': 'compact', 'segment.bytes': String(TOPIC_BYTES - 2 * MIB) }
    await client.admin.createTopic({ name: COMPACTED_TOPIC, assignments: [[LEADER]], configs })
    await fill(deps, COMPACTED_TOPIC, 1)
    return async () => {
      await client.admin.alterTopicConfigs(COMPACTED_TOPIC, { 'min.cleanable.dirty.ratio': '0' })
      await until(() => (replica(COMPACTED_TOPIC)?.log.inspection.cleanedEnd ?? 0) > 0)
    }
  },

  async 'catch-up'(deps) {
    const topic = 'replicated'
    await create(deps, topic, 1)
    await fill(deps, topic, 1)
    return async () => {
      await deps.client.admin.reassign(topic, [{ partition: 0, replicas: [LEADER, FOLLOWER] }])
      await deps.until(() => deps.replica(topic)?.image.isr.includes(FOLLOWER) === true)
    }
  },

  async 'disk-move'(deps) {
    const topic = 'moved'
    const isIn = (path: string): boolean => deps.storage.directories(path).includes(`${topic}-0`)
    await create(deps, topic, 1)
    await fill(deps, topic, 1)
    const path = isIn('/data') ? '/more' : '/data'
    return async () => {
      await deps.client.admin.logDirs.move([{ topic, partition: 0, broker: LEADER, path }])
      await deps.until(() => isIn(path) && deps.replica(topic) !== undefined)
    }
  },
}

function create({ client }: NeighborDeps, name: string, partitions: number): Promise<void> {
  return client.admin.createTopic({ name, assignments: Array.from({ length: partitions }, () => [LEADER]) })
}

/**
 * Fills a topic with one record per batch, as fast as the broker allows. Every fourth record has the same key, so
 * compaction removes about a quarter of the records.
 */
async function fill(
  { client, plan }: NeighborDeps,
  topic: string,
  partitions: number,
  bytes = TOPIC_BYTES,
): Promise<void> {
  const producer = client.producer({ compression: 'none', batchBytes: plan.batchBytes, bufferBytes: 2 * bytes })
  const value = new Uint8Array(plan.batchBytes)
  const send = (_: unknown, at: number): Promise<unknown> =>
    producer.send({ topic, partition: at % partitions, key: at % 4 === 0 ? 'hot' : String(at), value })
  await Promise.all(Array.from({ length: Math.ceil(bytes / value.length) }, send))
  await producer.close()
}
