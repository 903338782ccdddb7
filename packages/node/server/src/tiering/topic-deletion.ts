// A deletion that loses nothing: the topic is closed, a restore point is taken, and then the topic is deleted.
import { deletedWith, MillraceError, type Uuid } from '@millrace/base'
import type { Backups, BrokerContext } from '@millrace/broker'
import type { DeletionReport } from '@millrace/client'
import {
  metadataLevel,
  type MetadataRecord,
  rowRecord,
  supports,
  type TopicImage,
  topicIncarnation,
} from '@millrace/metadata'
import type { RestoreClusterRequest } from '@millrace/protocol'
import { Bucket, type ListedPoint, listPoints } from '@millrace/tiering'
import { sendStep } from './restore-steps.ts'
import type { RestoreContext } from './restore-tasks.ts'
import type { TieringNode } from './snapshots.ts'
import { callBrokers, repeat } from './topic-calls.ts'

/** Consumers commit every five seconds by default. */
const COMMIT_WAIT_MS = 6000
/** Jobs and transactions that take longer are not waited for. */
const BUSY_WAIT_MS = 10_000
const POINT_TIMEOUT_MS = 60_000
const CHECK_INTERVAL_MS = 1000

/** Resolves with a problem, and leaves the topic as it was, if it cannot be deleted with a restore point. */
export async function backUpAndDelete(
  context: RestoreContext,
  { topic: name, topicId }: RestoreClusterRequest,
  onDeleted: (pointAt: number) => void,
): Promise<DeletionReport> {
  const { context: broker, backups } = context.node.broker
  const { image } = broker
  const blocker = supports(metadataLevel(image), 'undelete')
    ? (backups as Backups).blockerFor(name)
    : 'the upgrade of the cluster is not finalized'
  if (blocker !== null) return { name, pointAt: null, hasBucket: true, problem: blocker }
  const pointAt = await closeAndDelete(context, { id: topicId, name }).catch(async (error: Error) => {
    // Rejects if this broker is stopping. Another one then reopens the topic.
    await context.bucket.sleep(0)
    await reopen(broker, topicId, context.attempt)
    // A deletion whose response was lost has either happened by now, or is fenced.
    const key = image.topics.has(topicId) ? null : (image.table('topicDeletion').get(topicId)?.point ?? null)
    const points = key === null ? [] : await listPoints(context.bucket)
    return points.find((point) => point.key === key)?.takenMs ?? error
  })
  if (typeof pointAt !== 'number') return { name, pointAt: null, hasBucket: true, problem: pointAt.message }
  if (image.table('topicDeletion').get(topicId)?.attempt === context.attempt) onDeleted(pointAt)
  return { name, pointAt, hasBucket: true, problem: null }
}

async function closeAndDelete(context: RestoreContext, { id, name }: Pick<TopicImage, 'id' | 'name'>): Promise<number> {
  const { attempt, bucket } = context
  const { image, controller, config } = context.node.broker.context
  const row = (point: string | null): MetadataRecord =>
    rowRecord('topicDeletion', id, { attempt, brokerId: config.nodeId, point })
  const incarnation = topicIncarnation(image, id)
  // After this point the next one is quick, and a bucket that is down closes no topic.
  await takePoint(context)
  const [oldest] = await listPoints(bucket)
  const expired = [...image.table('topicDeletion')].flatMap(([topicId, { point }]) =>
    point !== null && point < (oldest?.key ?? '') && topicId !== id ? [rowRecord('topicDeletion', topicId, null)] : [],
  )
  // The client was authorized for the name. A slow attempt must not delete a topic that was undeleted meanwhile.
  if (image.topicByName(name)?.id !== id || topicIncarnation(image, id) !== incarnation)
    throw new MillraceError('REQUEST_REFUSED', 'the topic no longer exists')
  context.progress('stopping writes and deliveries')
  await sendStep(controller, { attempt, step: 'close', records: [row(null), ...expired], topics: [] })
  const closed = [name, ...deletedWith(name)].flatMap((topic) => image.topicByName(topic) ?? [])
  await Promise.all(closed.map((topic) => drain(context, topic)))
  const point = await takePoint(context)
  context.progress(`deleting topic ${name}`)
  await sendStep(controller, { attempt, step: 'delete', records: [row(point.key)], topics: [] })
  return point.takenMs
}

/** Waits until the logs stand still, and gives applications time to finish the records that they hold. */
async function drain(context: RestoreContext, { id: topicId, name, partitions }: TopicImage): Promise<void> {
  const { clock } = context.node.broker.context.world
  const beganUs = clock.monotonicUs()
  await repeat(context, `some partitions of ${name} have no leader, or too few in-sync replicas`, async () => {
    const results = await callBrokers(context, 'drain', { topicId, attempt: context.attempt })
    if (new Set(results.flatMap((result) => result.partitions)).size < partitions.length) return null
    const waits = results.flatMap((one) => [one.isBusy ? BUSY_WAIT_MS : 0, one.hasConsumers ? COMMIT_WAIT_MS : 0])
    if (clock.monotonicUs() - beganUs >= Math.max(...waits) * 1000) return true
    context.progress('waiting for applications to finish the records that they hold')
    return null
  })
}

async function takePoint({ node, bucket, progress }: RestoreContext): Promise<Pick<ListedPoint, 'key' | 'takenMs'>> {
  progress('taking a restore point')
  const point = await Promise.race([
    (node.broker.backups as Backups).takePoint(progress),
    bucket.sleep(POINT_TIMEOUT_MS),
  ])
  if (point !== undefined) return point
  throw new MillraceError('UNREACHABLE', `the restore point was not complete after ${POINT_TIMEOUT_MS / 1000} s`)
}

function reopen({ controller }: BrokerContext, topicId: Uuid, attempt: Uuid): Promise<void> {
  const records = [rowRecord('topicDeletion', topicId, null)]
  return sendStep(controller, { attempt, step: 'reopen', records, topics: [] })
}

/** Reopens the topics whose deletion no broker is working on any more. */
export class ClosedTopics {
  private readonly broker: BrokerContext
  private readonly bucket: Bucket
  private readonly isRunning: (attempt: Uuid) => boolean

  constructor({ broker, tiering }: TieringNode, isRunning: (attempt: Uuid) => boolean) {
    this.broker = broker.context
    this.bucket = new Bucket(tiering.store, broker.context.world)
    this.isRunning = isRunning
  }

  start(): void {
    // It ends when the bucket is closed.
    this.run().catch(() => undefined)
  }

  stop(): void {
    this.bucket.close()
  }

  private async run(): Promise<void> {
    const { image, config, world } = this.broker
    for (;;) {
      await this.bucket.sleep(CHECK_INTERVAL_MS)
      for (const [topicId, { attempt, brokerId, point }] of image.table('topicDeletion')) {
        if (point !== null) continue
        if (brokerId === config.nodeId ? this.isRunning(attempt) : image.brokers.get(brokerId)?.fenced === false)
          continue
        const topic = image.topics.get(topicId)?.name ?? topicId
        await reopen(this.broker, topicId, attempt).then(
          () => world.log.warn({ topic }, 'the deletion of a topic was interrupted, so the topic is open again'),
          (error: unknown) => world.log.warn({ topic, error }, 'cannot reopen a topic whose deletion was interrupted'),
        )
      }
    }
  }
}
