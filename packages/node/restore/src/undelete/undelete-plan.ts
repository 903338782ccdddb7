import {
  companionsOf,
  deletedWith,
  isInternalTopic,
  isoTime,
  type MillraceError,
  namedCommand,
  OFFSETS_TOPIC,
  optionText,
  RESTORE_GAP,
  scheduleTarget,
  SHARE_STATE_TOPIC,
  TRANSACTION_STATE_TOPIC,
  UNDELETE_GAP,
} from '@millrace/base'
import {
  type ClusterImage,
  type RestoredTopic,
  clusterRestoreCount,
  formerClusterIds,
  topicClosure,
  type TopicImage,
  topicIncarnation,
  topicSource,
  topicSourceRecord,
} from '@millrace/metadata'
import type { UndeleteRequest } from '@millrace/protocol'
import { damageIn, openPoint, type RestorePoint } from '@millrace/tiering'
import { planTopics } from '../restore/restore-point-plan.ts'
import {
  choosePoint,
  describeUnsaved,
  findDamage,
  logsNamed,
  readPoint,
  refusal,
  relatedPoints,
} from '../restore/restore-points.ts'
import {
  brokerOverrides,
  changedDefaults,
  clusterProperties,
  tooFewBrokers,
  withoutThrottles,
} from '../restore/restore-settings.ts'
import { restoredTopic } from '../restore/restore-steps.ts'
import type { RestoreContext } from '../restore/restore-tasks.ts'

interface Source {
  /** The newest restore point that contains the topic. */
  readonly point: RestorePoint
  readonly successor: RestorePoint | null
  readonly topic: TopicImage
}

/** A description of what an undelete will create or resume. Planning has no side effects. */
export interface UndeletePlan extends Source {
  /** The topic, and the companion topics (such as its schedule topic) that were deleted with it. */
  readonly topics: readonly RestoredTopic[]
  /** The records that the restore point was taken without. */
  readonly unsaved: readonly string[]
  readonly notes: readonly string[]
}

export async function planUndelete(context: RestoreContext, request: UndeleteRequest): Promise<UndeletePlan> {
  const broker = context.node.broker.context
  const { image } = broker
  const source = await findSource(context, request)
  const { point, topic } = source
  const family = [topic, ...missingCompanions(image, source)]
  const unsaved = await checkIntact(context, source, family)
  const notes: string[] = []
  // Skip the leader epochs that an earlier undelete from the same restore point has used.
  const used = family.map(({ id, partitions }) => topicIncarnation(image, id) - (partitions[0]?.leaderEpoch ?? 0))
  // Also skip those of the recoveries since the point.
  const recoveries = clusterRestoreCount(image) - clusterRestoreCount(point.image)
  const gap = Math.max(recoveries * RESTORE_GAP, ...used, 0) + UNDELETE_GAP
  const defaults = changedDefaults(point, clusterProperties(broker), brokerOverrides(image))
  const maxReplicationFactor = request.maxReplicationFactor < 1 ? Infinity : request.maxReplicationFactor
  const planned = await planTopics(context.bucket, family, { point, gap, defaults, maxReplicationFactor, notes })
  const blocker = image.topics.has(topic.id) ? null : tooFewBrokers(image, planned)
  if (blocker !== null) throw blocker
  const topics = planned.map((plannedTopic) => {
    const created = restoredTopic(
      { ...plannedTopic, settings: withoutThrottles(plannedTopic.settings) },
      point.image,
      gap,
    )
    const loading = topicSourceRecord(plannedTopic.topicId, { point: point.key, topic: topic.name })
    return { ...created, records: [loading, ...created.records] }
  })
  return { ...source, topics, unsaved, notes }
}

async function findSource(context: RestoreContext, { topic: name, atMs }: UndeleteRequest): Promise<Source> {
  const { bucket } = context
  const { image } = context.node.broker.context
  checkPossible(image, name)
  const present = image.topicByName(name)
  const begun = present !== null && topicClosure(image, name) === 'undeleting' ? topicSource(image, present.id) : null
  if (begun !== null && begun.topic !== name && topicClosure(image, begun.topic) === 'undeleting')
    throw refusal(
      `Topic ${name} is being undeleted with ${begun.topic}.`,
      `Run: ${namedCommand('topic undelete', begun.topic)}`,
    )
  // Use only restore points taken by this cluster, also before a recovery. The coordinators' current logs cannot be
  // replayed on top of a point from before a restore.
  const own = [image.tierOwner, ...formerClusterIds(image)]
  const points = (await relatedPoints(bucket)).filter(({ owner }) => own.includes(owner.token))
  const chosen = atMs < 0 ? null : await readPoint(context, choosePoint(bucket, points, atMs))
  const isWanted = ({ id }: TopicImage, point: RestorePoint): boolean => {
    if (begun !== null) return point.key === begun.point
    if (id === present?.id || topicSource(point.image, id) !== null) return false
    return chosen === null || id === chosen.image.topicByName(name)?.id
  }
  // Search from the newest restore point to the oldest. `successor` is the next newer point, or an error message if
  // that point is damaged. If the topic is found but `successor` is damaged, the undelete fails: the damaged point
  // might hold a newer copy of the topic. Other damaged points do not matter.
  let successor: RestorePoint | string | null = null
  for (const listed of points.toReversed()) {
    context.progress(`reading the restore point of ${isoTime(listed.takenMs)}`)
    const point = await openPoint(bucket, listed).catch((error: unknown) => `${listed.key}: ${damageIn(error)}`)
    if (typeof point === 'string') {
      successor = point
      continue
    }
    const topic = point.image.topicByName(name)
    if (topic !== null && isWanted(topic, point)) {
      if (present !== null && begun === null)
        throw (chosen === null && topicIncarnation(image, present.id) > 0 ? alreadyUndeleted : nameTaken)(name, point)
      if (typeof successor === 'string') break
      if (begun === null) checkCompanionsFree(image, name, point)
      return { point, successor, topic }
    }
    successor = point
  }
  if (typeof successor === 'string')
    throw refusal(
      `A restore point that the undelete of ${name} may need is damaged: ${successor}`,
      'Recover the object from an older version. If there is none, move the point out of the bucket to go on without it.',
    )
  if (begun !== null)
    throw refusal(`The restore point from which ${name} was being undeleted has expired.`, 'Delete the topic.')
  if (present !== null) throw notDeleted(name)
  throw refusal(
    `No restore point of this cluster has a topic named ${name}${chosen === null ? '' : ` at ${isoTime(atMs)}`}.`,
    'Check the name. Points are kept for backup.retention.ms. For a topic that was deleted before the cluster was restored, use "millrace restore --topic".',
  )
}

function checkPossible(image: ClusterImage, name: string): void {
  if (isInternalTopic(name))
    throw refusal(`${name} is an internal topic, which cannot be undeleted.`, 'Restore the whole cluster instead.')
  const target = scheduleTarget(name)
  if (target !== null && image.topicByName(target) === null)
    throw refusal(
      `Topic ${target} does not exist, so the records of ${name} could not be delivered.`,
      `To bring both back, run: ${namedCommand('topic undelete', target)}`,
    )
}

function notDeleted(name: string): MillraceError {
  return refusal(
    `Topic ${name} exists, and no restore point has a deleted topic with that name.`,
    `To get an earlier state of it, run: millrace restore ${optionText('topic', name)} --as NAME --at TIME`,
  )
}

/**
 * Returns the error for an undelete that has already succeeded. The usual "name is taken" error would be wrong here,
 * because it would advise replacing the topic that was just brought back.
 */
function alreadyUndeleted(name: string, { takenMs }: RestorePoint): MillraceError {
  return refusal(
    `Topic ${name} has been undeleted already.`,
    `If you mean the other topic that had this name, add --at ${isoTime(takenMs)}.`,
  )
}

function nameTaken(name: string, { takenMs }: RestorePoint): MillraceError {
  const at = `--at ${isoTime(takenMs)}`
  return refusal(
    `Topic ${name} was created again after its deletion.`,
    `To get the old topic back, stop its producers and consumers, run "${namedCommand('topic delete', name)}", and then "${namedCommand('topic undelete', name, at)}". To keep the new one, copy the old records beside it: millrace restore ${optionText('topic', name)} --as ${name}-old ${at}`,
  )
}

/**
 * Throws if a companion topic, such as the topic's schedule topic, has been recreated. The name clash would prevent
 * restoring the old companion, so the topic would come back without its scheduled records.
 */
function checkCompanionsFree(image: ClusterImage, name: string, point: RestorePoint): void {
  for (const companion of deletedWith(name)) {
    const [saved, present] = [point.image.topicByName(companion), image.topicByName(companion)]
    if (saved !== null && present !== null && saved.id !== present.id)
      throw refusal(
        `Topic ${companion} was created again, so the one that was deleted with ${name} cannot come back.`,
        `Run "${namedCommand('topic delete', companion)}", and repeat the undelete.`,
      )
  }
}

/** Returns the companion topics that were also deleted. A resumed attempt gets the same list. */
function missingCompanions(image: ClusterImage, { point, topic }: Source): TopicImage[] {
  const isMissing = ({ id, name }: TopicImage): boolean =>
    topicSource(image, image.topicByName(name)?.id ?? '')?.point === point.key
      ? image.topics.has(id)
      : !image.topics.has(topic.id) && image.topicByName(name) === null
  return companionsOf(topic.name)
    .flatMap((name) => point.image.topicByName(name) ?? [])
    .filter((companion) => isMissing(companion) && point.logs.some(({ topicId }) => topicId === companion.id))
}

/** Rejects if the bucket lacks something. Resolves with notes on the records that were lost before the deletion. */
async function checkIntact(
  context: RestoreContext,
  { point, topic }: Source,
  family: readonly TopicImage[],
): Promise<string[]> {
  const title = `The last restore point with ${topic.name}, that of ${isoTime(point.takenMs)},`
  const copy = `copy the records of an earlier point: millrace restore ${optionText('topic', topic.name)} --at TIME`
  const logs = point.logs.filter(({ topicId }) => family.some(({ id }) => id === topicId))
  if (!logs.some(({ topicId }) => topicId === topic.id))
    throw refusal(`${title} lacks its records, because its backup.enable was off.`, `If it was on before, ${copy}`)
  const damage = await findDamage(context, { ...point, logs })
  if (damage.length > 0)
    throw refusal(
      [`${title} is damaged:`, ...damage.slice(0, 10)].join('\n  '),
      `Recover the objects from older versions, copy what is intact with "millrace restore ${optionText('topic', topic.name)} --allow-missing", or ${copy}`,
    )
  // Positions and the outcomes of transactions come from the coordinators' logs.
  const coordinated = logsNamed(point, [OFFSETS_TOPIC, SHARE_STATE_TOPIC, TRANSACTION_STATE_TOPIC])
  return describeUnsaved({ ...point, logs: [...logs, ...coordinated] })
}
