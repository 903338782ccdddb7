// The controller's steps for deleting a topic with a restore point, and for undeleting it. Any step can arrive twice or
// late.
//
// - `check` fails if the topic must not be deleted, and changes nothing.
// - `close` stops a topic's writes and deliveries, and fences earlier attempts.
// - `reopen` abandons a deletion.
// - `delete` deletes the topic, provided that it has stayed closed since this attempt closed it.
// - `undelete` recreates a topic and its companion topics with their old IDs, still closed.
// - `open` opens the recreated topics together.
import { ErrorCode, deletedWith } from '@millrace/base'
import type { MachineContext } from '../context.ts'
import { Rejected } from '../outcome.ts'
import { type MetadataRecord, rowRecord } from '../records/records.ts'
import {
  type RestoredTopic,
  type RestoreStep,
  topicIncarnation,
  topicSource,
  topicSourceRecord,
} from './restore-state.ts'
import { deletionOutcome, removalRecords } from '../topics/topics.ts'
import { forgetDeletions, rememberDeletion } from './recoverable-topics.ts'

/**
 * Handles the `check`, `close`, `reopen` and `delete` steps. The step's first record is a row of the `topicDeletion`
 * table, whose key identifies the topic.
 */
export function deletionStep(
  context: MachineContext,
  { step, attempt, records, nowMs = 0 }: RestoreStep,
): readonly MetadataRecord[] {
  const { state } = context
  const topicId = records[0]?.name === 'topicDeletion' ? records[0].value.key : ''
  const row = state.table('topicDeletion').get(topicId)
  if (row?.attempt === attempt && row.point !== null) return []
  if (step === 'reopen') return row?.attempt === attempt ? records : []
  const topic = state.topics.get(topicId) ?? null
  const { error, message } = deletionOutcome(context, { name: null, topicId }, topic)
  if (topic === null || error !== ErrorCode.NONE) throw new Rejected(error, message ?? '')
  if (step === 'check') return []
  if (step === 'close') return records
  if (row?.attempt !== attempt) throw refused('the topic was reopened before its restore point was complete')
  const deleted = [topic, ...deletedWith(topic.name).flatMap((name) => state.topicByName(name) ?? [])]
  return [
    ...records,
    ...deleted.flatMap((removed) => removalRecords(state, removed)),
    ...rememberDeletion(context, topic.name, nowMs),
    ...forgetDeletions(context, new Set([topic.name]), nowMs),
  ]
}

/**
 * Returns the records that store each undeleted topic's incarnation: the leader epoch at which its partitions restart.
 */
export function incarnationRecords(context: MachineContext, topics: readonly RestoredTopic[]): MetadataRecord[] {
  const { state } = context
  return topics.flatMap(({ topicId, name, leaderEpoch: incarnation }) => {
    if (incarnation <= topicIncarnation(state, topicId)) throw refused(`${name} was deleted again`)
    // If another client deleted the topic between the `close` and `delete` steps, the `topicDeletion` row written by
    // `close` still exists. Remove that row.
    const wasClosed = state.table('topicDeletion').get(topicId)?.point === null
    const record = rowRecord('undeletedTopic', topicId, { incarnation })
    return wasClosed ? [record, rowRecord('topicDeletion', topicId, null)] : [record]
  })
}

/**
 * Handles the `open` step of an undelete. The step fails if a topic has been deleted again in the meantime. It also
 * fails if that topic was then undeleted again, because its incarnation no longer matches the request's `leaderEpoch`.
 */
export function openingRecords({ state }: MachineContext, topics: readonly RestoredTopic[]): MetadataRecord[] {
  return topics.flatMap(({ topicId, name, leaderEpoch }) => {
    if (!state.topics.has(topicId) || topicIncarnation(state, topicId) !== leaderEpoch)
      throw refused(`${name} was deleted again`)
    if (topicSource(state, topicId) === null) return []
    return [topicSourceRecord(topicId, null), rowRecord('topicDeletion', topicId, null)]
  })
}

function refused(reason: string): Rejected {
  return new Rejected(ErrorCode.POLICY_VIOLATION, reason)
}
