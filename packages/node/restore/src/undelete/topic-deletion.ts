// Deletes a topic in such a way that it can be undeleted: stops writes to the topic, takes a restore point, and only
// then deletes the topic.
import { deletedWith, ErrorCode, MillraceError, optionText, type Uuid } from '@millrace/base'
import { type Backups, type BrokerContext, MetadataRefresh } from '@millrace/broker'
import type { DeletionReport } from '@millrace/client'
import { decode, encodeToBytes } from '@millrace/codec'
import {
  type ClusterImage,
  type MetadataRecord,
  protectionProblem,
  rowRecord,
  type TopicImage,
  topicIncarnation,
} from '@millrace/metadata'
import { DeleteTopicsApi, type DeletionRequest } from '@millrace/protocol'
import { Bucket, type ListedPoint, listPoints } from '@millrace/tiering'
import { refusal } from '../restore/restore-points.ts'
import { sendStep, StepRefused } from '../restore/restore-steps.ts'
import type { RestoreContext } from '../restore/restore-tasks.ts'
import type { TieringNode } from '../backup/snapshots.ts'
import { callBrokers, repeat } from './topic-calls.ts'

/** How long to wait for consumers to commit their offsets, which they do every five seconds by default. */
const COMMIT_WAIT_MS = 6000
/** The maximum wait for share group jobs and open transactions to finish. */
const BUSY_WAIT_MS = 10_000
const MINUTE_MS = 60_000
const MAX_POINT_MINUTES = 30
const DELETE_TIMEOUT_MS = 30_000
const CHECK_INTERVAL_MS = 1000

type Point = Pick<ListedPoint, 'key' | 'takenMs'>
type Target = Pick<TopicImage, 'id' | 'name'> & { readonly incarnation: number }

interface Deletion {
  readonly topic: Pick<TopicImage, 'id' | 'name'>
  /** The monotonic time after which the deletion does not wait for applications to finish their records. */
  readonly graceEndUs: number
  readonly onDeleted: (pointAt: number) => void
}

/** Why a topic was left unchanged, without a final restore point. */
export class TopicKept extends Error {}

/**
 * Serves the `delete` action. If no restore point can be taken, resolves with a report of the problem. With `force`, it
 * takes none.
 */
export async function backUpAndDelete(
  context: RestoreContext,
  { topic: name, topicId, force }: DeletionRequest,
  onDeleted: (pointAt: number) => void,
): Promise<DeletionReport> {
  if (force) {
    const problem = await deleteAtOnce(context.node.broker.context, { id: topicId, name })
    if (problem === null) onDeleted(-1)
    return { name, pointAt: null, hasBucket: true, problem }
  }
  try {
    const pointAt = await deleteAfterPoint(context, { topic: { id: topicId, name }, graceEndUs: Infinity, onDeleted })
    return { name, pointAt, hasBucket: true, problem: null }
  } catch (error) {
    if (!(error instanceof TopicKept)) throw error
    const isRequired = (context.node.broker.backups as Backups).isRequiredFor(name)
    return {
      name,
      pointAt: null,
      hasBucket: true,
      problem: error.message,
      ...(isRequired && { isBackupRequired: true }),
    }
  }
}

/** Deletes a topic without a restore point. Resolves with the reason if the controller does not confirm that. */
async function deleteAtOnce(broker: BrokerContext, { id, name }: Deletion['topic']): Promise<string | null> {
  const { image, controller, config } = broker
  await new Promise((resolve) => new MetadataRefresh(broker).refresh(resolve))
  checkSameTopic(image, { id, name, incarnation: topicIncarnation(image, id) })
  const { key: apiKey, versions, request, response } = DeleteTopicsApi
  const [, apiVersion] = versions
  const timeoutMs = DELETE_TIMEOUT_MS
  const body = encodeToBytes(request, apiVersion, { topics: [{ name: null, topicId: id }], topicNames: [], timeoutMs })
  const result = await new Promise<Uint8Array | null>((resolve) =>
    controller.forward({ apiKey, apiVersion, clientId: `broker-${config.nodeId}`, body, timeoutMs }, (_, bytes) =>
      resolve(bytes),
    ),
  )
  if (!image.topics.has(id)) return null
  return (result && decode(response, apiVersion, result).responses[0]?.errorMessage) ?? 'no controller has responded'
}

/**
 * Takes a final restore point, deletes the topic, and resolves with the time of the restore point. Rejects with
 * `TopicKept` if no restore point can be taken, and with another error if the name now refers to another topic, or the
 * failure came after the restore point.
 */
export async function deleteAfterPoint(
  context: RestoreContext,
  { topic: { id: topicId, name }, graceEndUs, onDeleted }: Deletion,
): Promise<number> {
  const { context: broker, backups } = context.node.broker
  const { image } = broker
  const blocker = (backups as Backups).blockerFor(name)
  if (blocker !== null) throw new TopicKept(blocker)
  const target = { id: topicId, name, incarnation: topicIncarnation(image, topicId) }
  let pointAt: number | undefined
  try {
    const point = await closeAndBackUp(context, target, graceEndUs)
    pointAt = point.takenMs
    context.progress(`deleting topic ${name}`)
    const records = [deletionRow(context, topicId, point.key)]
    await sendStep(broker.controller, { attempt: context.attempt, step: 'delete', records, topics: [] })
  } catch (error) {
    const hadPoint = pointAt !== undefined
    pointAt = await abandon(context, topicId)
    if (pointAt === undefined) {
      checkSameTopic(image, target)
      throw hadPoint ? error : new TopicKept((error as Error).message, { cause: error })
    }
  }
  if (image.table('topicDeletion').get(topicId)?.attempt === context.attempt) onDeleted(pointAt)
  return pointAt
}

/**
 * Abandons a deletion and reopens the topic. If the topic turns out to be deleted already, resolves with the time of
 * its final restore point.
 */
async function abandon({ node, bucket, attempt }: RestoreContext, topicId: Uuid): Promise<number | undefined> {
  const { image } = node.broker.context
  // This rejects if the broker is stopping, in which case another broker reopens the topic.
  await bucket.sleep(0)
  await reopen(node.broker.context, topicId, attempt)
  // An earlier delete request may have succeeded even though its response was lost. After `reopen`, that request can no
  // longer take effect, so the metadata reliably shows whether the topic was deleted.
  const key = image.topics.has(topicId) ? null : (image.table('topicDeletion').get(topicId)?.point ?? null)
  return key === null ? undefined : (await listPoints(bucket)).find((point) => point.key === key)?.takenMs
}

/**
 * Throws if the name now refers to a different topic, because the client was authorized only for that name. Also throws
 * if the topic has been deleted and undeleted in the meantime, so that a slow attempt does not delete it again.
 */
function checkSameTopic(image: ClusterImage, { id, name, incarnation }: Target): void {
  if (image.topicByName(name)?.id === id && topicIncarnation(image, id) === incarnation) return
  throw refusal(
    `Topic ${name} was deleted or recreated meanwhile. Nothing was changed.`,
    `To see who did that, run: millrace changes ${optionText('topic', name)}`,
  )
}

function deletionRow({ attempt, node }: RestoreContext, topicId: Uuid, point: string | null): MetadataRecord {
  return rowRecord('topicDeletion', topicId, { attempt, brokerId: node.broker.context.config.nodeId, point })
}

/** Rejects a deletion that is bound to fail, so that it cannot serve to take restore points without that permission. */
async function checkDeletable(context: RestoreContext, target: Target): Promise<void> {
  const { image, controller } = context.node.broker.context
  const records = [deletionRow(context, target.id, null)]
  await sendStep(controller, { attempt: context.attempt, step: 'check', records, topics: [] })
  checkSameTopic(image, target)
  const problem = protectionProblem(image, target.name)
  if (problem !== null) throw new StepRefused(ErrorCode.POLICY_VIOLATION, problem)
}

async function closeAndBackUp(context: RestoreContext, target: Target, graceEndUs: number): Promise<Point> {
  const { attempt, bucket } = context
  const { image, controller } = context.node.broker.context
  const { id, name } = target
  await checkDeletable(context, target)
  // Take a preliminary restore point while the topic still accepts writes. The final restore point then has little left
  // to upload. Also, if the bucket is down, the deletion fails before any writes are blocked.
  await takePoint(context, name)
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
  await Promise.all(closed.map((topic) => drain(context, topic, graceEndUs)))
  return takePoint(context, name)
}

/**
 * Waits until the topic's logs stop growing, and gives consumers time to process the records that they have already
 * fetched.
 */
async function drain(
  context: RestoreContext,
  { id: topicId, name, partitions }: TopicImage,
  graceEndUs: number,
): Promise<void> {
  const { clock } = context.node.broker.context.world
  const beganUs = clock.monotonicUs()
  await repeat(context, `some partitions of ${name} have no leader, or too few in-sync replicas`, async () => {
    const results = await callBrokers(context, 'drain', { topicId, attempt: context.attempt })
    if (new Set(results.flatMap((result) => result.partitions)).size < partitions.length) return null
    const waits = results.flatMap((result) => [
      result.isBusy ? BUSY_WAIT_MS : 0,
      result.hasConsumers ? COMMIT_WAIT_MS : 0,
    ])
    if (clock.monotonicUs() >= Math.min(graceEndUs, beganUs + Math.max(...waits) * 1000)) return true
    context.progress('waiting for applications to finish the records that they hold')
    return null
  })
}

/**
 * Takes a restore point. A large backlog takes long to upload, and giving up could lose those records. The call
 * therefore keeps waiting while the upload makes progress, for up to `MAX_POINT_MINUTES`. It rejects if the point has
 * only an earlier state of the topic or a companion.
 */
async function takePoint({ node, bucket, progress }: RestoreContext, name: string): Promise<Point> {
  let latest = 'taking a restore point'
  progress(latest)
  const taken = (node.broker.backups as Backups).takePoint((text) => progress((latest = text)))
  for (let minutes = 1; ; minutes++) {
    const before = latest
    const point = await Promise.race([taken, bucket.sleep(MINUTE_MS)])
    const stale = [name, ...deletedWith(name)].find((topic) =>
      point?.staleTopics?.includes(node.broker.context.image.topicByName(topic)?.id ?? ''),
    )
    if (stale !== undefined)
      throw new MillraceError('UNREACHABLE', `a partition of ${stale} has no leader, or its leader is not ready`)
    if (point !== undefined) return point
    if (latest === before || minutes === MAX_POINT_MINUTES)
      throw new MillraceError('UNREACHABLE', `the restore point was not complete after ${minutes} min (${latest})`)
  }
}

function reopen({ controller }: BrokerContext, topicId: Uuid, attempt: Uuid): Promise<void> {
  const records = [rowRecord('topicDeletion', topicId, null)]
  return sendStep(controller, { attempt, step: 'reopen', records, topics: [] })
}

/** Reopens topics that were closed for a deletion that has since been abandoned. */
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
    // The loop ends by rejecting when the bucket is closed.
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
