import {
  isInternalTopic,
  isoTime,
  namedCommand,
  randomUuid,
  RESTORE_GAP,
  scheduleTopic,
  topicNameProblem,
  TRANSACTION_STATE_TOPIC,
  type Uuid,
} from '@millrace/base'
import type { TopicRestoreReport } from '@millrace/client'
import {
  configRecord,
  logStartRecord,
  type PartitionImage,
  type RestoredTopic,
  targetReplicas,
  type TopicImage,
  topicSource,
  topicSourceRecord,
  topicClosure,
} from '@millrace/metadata'
import type { TopicRestoreRequest } from '@millrace/protocol'
import type { ListedPoint, RestorePoint, SavedLog } from '@millrace/tiering'
import {
  choosePoint,
  damagedPoint,
  describeUnsaved,
  findDamage,
  logsNamed,
  readPoint,
  refusal,
  relatedPoints,
  totalBytes,
} from './restore-points.ts'
import {
  brokerOverrides,
  changedDefaults,
  clusterProperties,
  pinnedSettings,
  tooFewBrokers,
  withoutMirroring,
  withoutThrottles,
} from './restore-settings.ts'
import { sendStep } from './restore-steps.ts'
import { type RestoreContext, runTask } from './restore-tasks.ts'

interface Source {
  readonly point: RestorePoint
  readonly topic: TopicImage
  readonly logs: readonly SavedLog[]
}

/**
 * Restores one topic from a restore point into a new topic in the running cluster. Resumes an earlier attempt if there
 * is one.
 */
export async function restoreTopic(
  context: RestoreContext,
  request: TopicRestoreRequest,
  onCreated: (pointAt: number) => void,
): Promise<TopicRestoreReport> {
  const { image, world, controller } = context.node.broker.context
  const { newName: name, dryRun: isDryRun, allowMissing } = request
  const topicId = image.topicByName(name)?.id ?? randomUuid(world.random)
  const source = await findSource(context, request, await candidatePoints(context, request))
  const { point, topic, logs } = source
  const damage = await findDamage(context, { ...point, logs })
  if (damage.length > 0 && !allowMissing) {
    const { message, fix } = await damagedPoint(context, point, damage)
    throw refusal(message, `${fix} --allow-missing restores the rest.`)
  }
  // The coordinators' logs decide the transactions whose markers the topic does not have yet.
  const notes = describeUnsaved({ ...point, logs: [...logs, ...logsNamed(point, [TRANSACTION_STATE_TOPIC])] })
  const created = planCopy(context, source, { request, topicId, notes })
  notes.push(replayNote(source, name), ...scheduleNotes(source, name))
  if (isDryRun) notes.push(...damage)
  else {
    const step = { attempt: context.attempt, step: 'topic', records: [], topics: [] } as const
    context.progress(`creating topic ${name}`)
    const isNew = !image.topics.has(topicId)
    await sendStep(controller, { ...step, topics: [created] })
    if (isNew) onCreated(point.takenMs)
    const skipped = await runTask(context, point, {
      kind: 'copy',
      point: point.key,
      sourceId: topic.id,
      targetId: topicId,
      allowMissing,
    })
    notes.push(...skipped)
    await sendStep(controller, { ...step, records: [topicSourceRecord(topicId, null)] })
  }
  return {
    isDryRun,
    pointAt: point.takenMs,
    source: { name: topic.name, topicId: topic.id },
    name,
    replicationFactor: created.replicationFactor,
    bytes: totalBytes(logs),
    partitions: logs
      .map(({ partition, startOffset, endOffset }) => ({ partition, startOffset, endOffset }))
      .toSorted((one, other) => one.partition - other.partition),
    notes,
  }
}

function replayNote({ topic }: Source, name: string): string {
  const replay = `No group has offsets for ${name}, so consumers and queues handle its records again or skip them, as their reset policy says.`
  return name === topic.name
    ? `${replay} "${namedCommand('topic undelete', name)}" brings back a deleted topic with its groups.`
    : replay
}

/**
 * Returns a note that tells the operator how to restore the topic's scheduled records. These records are not restored
 * automatically, because they may already have been delivered and consumed after the restore point was taken.
 */
function scheduleNotes({ point, topic }: Source, name: string): readonly string[] {
  const schedule = point.image.topicByName(scheduleTopic(topic.name))
  if (!point.logs.some((log) => log.topicId === schedule?.id && log.endOffset > log.startOffset)) return []
  const command = `millrace restore --topic ${scheduleTopic(topic.name)} --as ${scheduleTopic(name)} --at ${isoTime(point.takenMs)}`
  return [
    `Scheduled records that were waiting for ${topic.name} are not restored. To deliver them to ${name}, run this before anything is scheduled for it: ${command}`,
  ]
}

/** Returns the restore points to search for the topic, newest first. */
async function candidatePoints(
  { node, bucket }: RestoreContext,
  { topic, newName, atMs }: TopicRestoreRequest,
): Promise<readonly ListedPoint[]> {
  const { image } = node.broker.context
  const problem = topicNameProblem(newName) ?? (isInternalTopic(newName) ? `${newName} is an internal topic` : null)
  if (problem !== null) throw refusal(`The topic cannot get this name: ${problem}.`, 'Choose another one with --as.')
  const existing = image.topicByName(newName)
  const begun = existing && topicSource(image, existing.id)
  if (existing !== null && begun === null)
    throw refusal(`Topic ${newName} already exists.`, 'Choose another name with --as.')
  if (topicClosure(image, newName) === 'undeleting')
    throw refusal(
      `Topic ${newName} is being undeleted.`,
      `If that was interrupted, run: ${namedCommand('topic undelete', newName)}`,
    )
  const points = await relatedPoints(bucket)
  const chosen = choosePoint(bucket, points, atMs)
  const candidates = atMs < 0 ? points.toReversed() : [chosen]
  if (begun === null) return candidates
  const same = candidates.filter(({ key }) => key === begun.point && topic === begun.topic)
  if (same.length > 0) return same
  throw refusal(
    `Topic ${newName} is an unfinished restore of ${begun.topic} from ${begun.point}.`,
    'Repeat that restore without --at if its point has not expired, or delete the topic.',
  )
}

async function findSource(
  context: RestoreContext,
  { topic: name, atMs }: TopicRestoreRequest,
  candidates: readonly ListedPoint[],
): Promise<Source> {
  for (const listed of candidates) {
    const point = await readPoint(context, listed)
    const topic = point.image.topicByName(name)
    if (topic === null || topicSource(point.image, topic.id) !== null) continue
    const logs = point.logs.filter(({ topicId }) => topicId === topic.id)
    if (logs.length > 0) return { point, topic, logs }
    throw refusal(
      `The restore point of ${isoTime(point.takenMs)} does not have the records of ${name}, because its backup.enable was off.`,
      'If it was on before, choose that time with --at.',
    )
  }
  if (atMs < 0)
    throw refusal(
      `No restore point has a topic named ${name}.`,
      'Check the name. Points are kept for backup.retention.ms.',
    )
  throw refusal(
    `The restore point of ${isoTime(candidates[0]?.takenMs ?? atMs)} has no topic named ${name}.`,
    'Without --at, the newest point that has the topic is used.',
  )
}

function planCopy(
  {
    node: {
      broker: { context: broker },
    },
  }: RestoreContext,
  { point, topic, logs }: Source,
  {
    request,
    topicId,
    notes,
  }: { readonly request: TopicRestoreRequest; readonly topicId: Uuid; readonly notes: string[] },
): RestoredTopic {
  const { image } = broker
  const { newName: name, maxReplicationFactor: max } = request
  const first = image.partition(topicId, 0) ?? (topic.partitions[0] as PartitionImage)
  const replicationFactor = Math.min(targetReplicas(first).length, max < 1 ? Infinity : max)
  const blocker = tooFewBrokers(image, [{ topic: topic.name, replicationFactor }])
  if (blocker !== null) throw blocker
  const defaults = changedDefaults(point, clusterProperties(broker), brokerOverrides(image))
  const settings = [...withoutThrottles(withoutMirroring(pinnedSettings(point, topic.name, { defaults, notes })))]
  if (request.atMs < 0 && image.topics.has(topic.id))
    notes.push(
      `This is a copy of the topic that has the name ${topic.name} now. For an earlier state, or a deleted topic with that name, use --at.`,
    )
  const records = [
    topicSourceRecord(topicId, { point: point.key, topic: topic.name }),
    ...settings.map(([key, value]) => configRecord({ kind: 'topic', name }, key, value)),
    ...logs.flatMap(({ partition, startOffset: offset }) =>
      offset > 0 ? [logStartRecord({ topicId, partition, offset })] : [],
    ),
  ]
  return { topicId, name, partitions: topic.partitions.length, replicationFactor, leaderEpoch: RESTORE_GAP, records }
}
