import { ErrorCode, errorName, MillraceError, randomUuid, RESTORE_COUNT_SETTING, SCHEMAS_TOPIC } from '@millrace/base'
import type { BrokerContext, ControllerLink } from '@millrace/broker'
import { decode, encodeToBytes } from '@millrace/codec'
import {
  configRecord,
  encodeBatch,
  readHolds,
  holdsRecord,
  logStartRecord,
  type MetadataRecord,
  NO_TIER_HEAD,
  type RestoredTopic,
  type RestoreStep,
  type ClusterImage,
} from '@millrace/metadata'
import { RestoreMetadataApi } from '@millrace/protocol'
import { RESTORE_GAP } from '@millrace/tiering'
import type { FoundTopic, PlannedTopic, RestorePlan } from './restore-plan.ts'

const PARTITIONS_PER_STEP = 500
const TIMEOUT_MS = 30_000
const TRIES = 3

/** The controller's refusal of a step. */
export class StepRefused extends MillraceError {
  readonly errorCode: ErrorCode

  constructor(errorCode: ErrorCode, message: string) {
    super('REQUEST_REFUSED', message)
    this.errorCode = errorCode
  }
}

/** Sends a restore step to the controller. Resolves once this broker's metadata image reflects it. */
export async function sendStep(controller: ControllerLink, step: RestoreStep): Promise<void> {
  const { key, request, response } = RestoreMetadataApi
  const topics = step.topics.map((topic) => ({ ...topic, records: encodeBatch(topic.records) }))
  const body = encodeToBytes(request, 0, { ...step, records: encodeBatch(step.records), topics })
  for (let tries = 1; ; tries++) {
    const answer = await new Promise<Uint8Array | ErrorCode>((resolve) =>
      controller.forward(
        { apiKey: key, apiVersion: 0, clientId: 'restore', body, timeoutMs: TIMEOUT_MS },
        (error, bytes) => resolve(error === ErrorCode.NONE && bytes !== null ? bytes : error),
      ),
    )
    if (typeof answer === 'number') {
      if (tries < TRIES) continue
      throw new MillraceError(
        'UNREACHABLE',
        `The controller did not handle a step of the restore: ${errorName(answer)}.`,
      )
    }
    const { errorCode, errorMessage } = decode(response, 0, answer)
    if (errorCode === ErrorCode.NONE) return
    const subject = ['begin', 'add', 'end'].includes(step.step) ? 'cluster' : 'topic'
    const isDeletion = ['check', 'close', 'reopen', 'delete'].includes(step.step)
    throw new StepRefused(
      errorCode as ErrorCode,
      isDeletion ? (errorMessage ?? '') : `This ${subject} cannot be restored: ${errorMessage}.`,
    )
  }
}

/**
 * Groups the topics into restore steps. A topic is never split across steps, so each partition is created together with
 * its tier head (the metadata about its tiered data).
 */
export function* topicSteps(plan: RestorePlan): Iterable<readonly RestoredTopic[]> {
  const { topics } = plan
  let step: RestoredTopic[] = []
  let partitions = 0
  for (const [at, topic] of topics.entries()) {
    step.push(restoredTopic(topic, plan.snapshot.image, plan.laterOwners * RESTORE_GAP))
    partitions += topic.partitions.length
    if (partitions < PARTITIONS_PER_STEP && at < topics.length - 1) continue
    yield step
    step = []
    partitions = 0
  }
}

/**
 * Returns the leader epoch at which all partitions of a restored topic start: its highest old one plus `gap`. It is not
 * below that of an offset gap which an unfinished restore has left in the bucket.
 */
export function firstEpoch({ partitions }: PlannedTopic, gap: number): number {
  return partitions.reduce(
    (epoch, { leaderEpoch, head }) => Math.max(epoch, leaderEpoch + gap, head?.lastEpoch ?? 0),
    gap,
  )
}

/** Builds the metadata of a restored topic. */
export function restoredTopic(planned: PlannedTopic, lost: ClusterImage, gap: number): RestoredTopic {
  const { topic: name, topicId, replicationFactor, settings, partitions } = planned
  const leaderEpoch = firstEpoch(planned, gap)
  const records = [
    ...Array.from(settings, ([key, value]) => configRecord({ kind: 'topic', name }, key, value)),
    ...tierRecords(planned, lost, leaderEpoch),
  ]
  return { topicId, name, partitions: partitions.length, replicationFactor, leaderEpoch, records }
}

/** Builds the records with the log starts and remote tiers of a topic that resumes in this leader epoch. */
export function tierRecords(
  { topicId, partitions, abandonedPartitions = [] }: FoundTopic,
  lost: ClusterImage,
  leaderEpoch: number,
): readonly MetadataRecord[] {
  const records: MetadataRecord[] = []
  for (const [partition, { head, unlisted, log, emptyAt = 0 }] of partitions.entries()) {
    const offset = log?.startOffset ?? emptyAt
    if (head !== null)
      records.push({
        name: 'tierHead',
        value: { ...head, topicId, partition, startOffset: Math.max(head.startOffset, emptyAt) },
      })
    else if (offset > 0) records.push(logStartRecord({ topicId, partition, offset }))
    const holds = [...readHolds(lost, topicId, partition)]
    if (unlisted.segments > 0) holds.push({ belowEpoch: leaderEpoch, aboveVersion: unlisted.version })
    if (holds.length > 0) records.push(holdsRecord(topicId, partition, holds))
  }
  // An abandoned partition has objects in the bucket but is not restored. Give it an empty tier head anyway. Otherwise
  // the bucket cleanup would delete objects that later restore points need, and a second restore would bring the
  // abandoned records back.
  //
  // The head needs a higher version than those objects have. The new leader epoch is used as the version, since `gap`
  // makes it a large number. If the partition is added again, its versions continue from there.
  for (const partition of abandonedPartitions)
    records.push({ name: 'tierHead', value: { ...NO_TIER_HEAD, topicId, partition, version: leaderEpoch } })
  return records
}

/**
 * Builds the step that tells schema registries of the restore, even if the backup predates their topic. A registry that
 * has already created an empty topic in the new cluster gets another one, which makes it read the count again.
 */
export function registryStep(
  { image, world }: BrokerContext,
  plan: RestorePlan,
  restores: number,
): Partial<RestoreStep> {
  const records = [configRecord({ kind: 'broker', name: '' }, RESTORE_COUNT_SETTING, String(restores))]
  const name = SCHEMAS_TOPIC
  const empty = image.topicByName(name)?.partitions[0]
  if (empty === undefined || plan.topics.some(({ topic }) => topic === name)) return { records }
  const resource = { kind: 'topic', name } as const
  const replacement = {
    topicId: randomUuid(world.random),
    name,
    partitions: 1,
    replicationFactor: empty.replicas.length,
    leaderEpoch: restores * RESTORE_GAP,
    records: Array.from(image.configs(resource), ([key, value]) => configRecord(resource, key, value)),
  }
  return { records, topics: [replacement] }
}
