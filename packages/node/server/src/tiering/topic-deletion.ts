// A deletion that loses nothing: the topic is closed, a restore point is taken, and then the topic is deleted.
import { deletedWith, MillraceError, type Uuid } from '@millrace/base'
import type { Backups, BrokerContext } from '@millrace/broker'
import type { DeletionReport } from '@millrace/client'
import {
  type ClusterImage,
  metadataLevel,
  type MetadataRecord,
  rowRecord,
  supports,
  type TopicImage,
  topicIncarnation,
} from '@millrace/metadata'
import type { RestoreClusterRequest } from '@millrace/protocol'
import { Bucket, type ListedPoint, listPoints } from '@millrace/tiering'
import { refusal } from './restore-points.ts'
import { sendStep } from './restore-steps.ts'
import type { RestoreContext } from './restore-tasks.ts'
import type { TieringNode } from './snapshots.ts'
import { callBrokers, repeat } from './topic-calls.ts'

/** Consumers commit every five seconds by default. */
const COMMIT_WAIT_MS = 6000
/** Jobs and transactions that take longer are not waited for. */
const BUSY_WAIT_MS = 10_000
const MINUTE_MS = 60_000
const MAX_POINT_MINUTES = 30
const CHECK_INTERVAL_MS = 1000

type Point = Pick<ListedPoint, 'key' | 'takenMs'>
type Target = Pick<TopicImage, 'id' | 'name'> & { readonly incarnation: number }

/**
 * Resolves with a problem, and leaves the topic as it was, if it cannot get a last restore point. A script then deletes
 * the name without one. So this rejects if the name no longer means the same topic, or if the point was taken.
 */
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
  const target = { id: topicId, name, incarnation: topicIncarnation(image, topicId) }
  let pointAt: number | undefined
  try {
    const point = await closeAndBackUp(context, target)
    pointAt = point.takenMs
    context.progress(`deleting topic ${name}`)
    const records = [deletionRow(context, topicId, point.key)]
    await sendStep(broker.controller, { attempt: context.attempt, step: 'delete', records, topics: [] })
  } catch (error) {
    const hadPoint = pointAt !== undefined
    pointAt = await abandon(context, topicId)
    if (pointAt === undefined) {
      checkSameTopic(image, target)
      if (hadPoint) throw error
      return { name, pointAt: null, hasBucket: true, problem: (error as Error).message }
    }
  }
  if (image.table('topicDeletion').get(topicId)?.attempt === context.attempt) onDeleted(pointAt)
  return { name, pointAt, hasBucket: true, problem: null }
}

/** Reopens the topic. If it turns out to be deleted with a restore point, this resolves with the time of that point. */
async function abandon({ node, bucket, attempt }: RestoreContext, topicId: Uuid): Promise<number | undefined> {
  const { image } = node.broker.context
  // This rejects if the broker is stopping. Another one then reopens the topic.
  await bucket.sleep(0)
  await reopen(node.broker.context, topicId, attempt)
  // A deletion whose response was lost has either happened by now, or is fenced.
  const key = image.topics.has(topicId) ? null : (image.table('topicDeletion').get(topicId)?.point ?? null)
  return key === null ? undefined : (await listPoints(bucket)).find((point) => point.key === key)?.takenMs
}

/** The client was authorized for the name. A slow attempt must not delete a topic that was undeleted meanwhile. */
function checkSameTopic(image: ClusterImage, { id, name, incarnation }: Target): void {
  if (image.topicByName(name)?.id === id && topicIncarnation(image, id) === incarnation) return
  throw refusal(
    `Topic ${name} was deleted or recreated meanwhile. Nothing was changed.`,
    `To see who did that, run: millrace changes --topic ${name}`,
  )
}

function deletionRow({ attempt, node }: RestoreContext, topicId: Uuid, point: string | null): MetadataRecord {
  return rowRecord('topicDeletion', topicId, { attempt, brokerId: node.broker.context.config.nodeId, point })
}

async function closeAndBackUp(context: RestoreContext, target: Target): Promise<Point> {
  const { attempt, bucket } = context
  const { image, controller } = context.node.broker.context
  const { id, name } = target
  // After this point the next one is quick, and a bucket that is down closes no topic.
  await takePoint(context)
  const [oldest] = await listPoints(bucket)
  const expired = [...image.table('topicDeletion')].flatMap(([topicId, { point }]) =>
    point !== null && point < (oldest?.key ?? '') && topicId !== id ? [rowRecord('topicDeletion', topicId, null)] : [],
  )
  checkSameTopic(image, target)
  context.progress('stopping writes and deliveries')
  await sendStep(controller, {
    attempt,
    step: 'close',
    records: [deletionRow(context, id, null), ...expired],
    topics: [],
  })
  const closed = [name, ...deletedWith(name)].flatMap((topic) => image.topicByName(topic) ?? [])
  await Promise.all(closed.map((topic) => drain(context, topic)))
  return takePoint(context)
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

/** Waits for as long as the upload advances, because a large backlog is no reason to lose records. */
async function takePoint({ node, bucket, progress }: RestoreContext): Promise<Point> {
  let latest = 'taking a restore point'
  progress(latest)
  const taken = (node.broker.backups as Backups).takePoint((text) => progress((latest = text)))
  for (let minutes = 1; ; minutes++) {
    const before = latest
    const point = await Promise.race([taken, bucket.sleep(MINUTE_MS)])
    if (point !== undefined) return point
    if (latest === before || minutes === MAX_POINT_MINUTES)
      throw new MillraceError('UNREACHABLE', `the restore point was not complete after ${minutes} min (${latest})`)
  }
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
