// Undeletes a topic with its original ID, its companion topics (such as its schedule topic) and its groups' positions.
// The topics stay closed to clients until the last step. Every step is idempotent, so any broker can resume an
// interrupted attempt.
import { ErrorCode, isoTime, MillraceError, namedCommand, scheduleTarget } from '@millrace/base'
import type { UndeleteReport } from '@millrace/client'
import { partitionIdKey, type RestoredTopic, rowRecord, topicIncarnation, topicSource } from '@millrace/metadata'
import type { UndeleteRequest } from '@millrace/protocol'
import { mirrorSource } from '@millrace/settings'
import { mapConcurrently, type SavedLog } from '@millrace/tiering'
import { readErasures } from '../restore/restore-erasures.ts'
import { totalBytes } from '../restore/restore-points.ts'
import { sendStep } from '../restore/restore-steps.ts'
import { runTask } from '../restore/restore-tasks.ts'
import { callBrokers, repeat } from './topic-calls.ts'
import { type History, readHistory, type UndeleteContext } from './undelete-history.ts'
import { planUndelete, type UndeletePlan } from './undelete-plan.ts'

/** A group position this far beyond the restored log end is ignored, because it cannot have been a real offset. */
const MAX_MISSING = 2 ** 30

export async function undeleteTopic(
  context: UndeleteContext,
  request: UndeleteRequest,
  onCreated: (pointAt: number) => void,
): Promise<UndeleteReport> {
  const { image, controller } = context.node.broker.context
  const step = { attempt: context.attempt, records: [], topics: [] }
  // Send the controller a no-op step, which brings this broker's metadata up to date. Another broker may have just
  // deleted the topic, and the plan must see that deletion.
  await sendStep(controller, { ...step, step: 'topic' })
  const plan = await planUndelete(context, request)
  const { point, topic } = plan
  const lastPoint = image.table('topicDeletion').get(topic.id)?.point ?? null
  const facts = { isDryRun: request.dryRun, wasClosed: lastPoint !== null && lastPoint <= point.key }
  const ids = new Map(plan.topics.map(({ name, topicId }) => [name, topicId]))
  if (request.dryRun) return new Undeletion(context, plan, await readHistory(context, plan, ids)).report(facts)
  if (!image.topics.has(topic.id)) {
    context.progress(`creating topic ${topic.name}`)
    for (const [id, erasure] of await readErasures(context.bucket, { known: image, backup: point.image }))
      if (ids.get(erasure.topic) === erasure.topicId && !image.table('erasure').has(id))
        await sendStep(controller, { ...step, step: 'topic', records: [rowRecord('erasure', id, erasure)] })
    await sendStep(controller, { ...step, step: 'undelete', topics: plan.topics })
    onCreated(point.takenMs)
  }
  if (topicSource(image, topic.id)?.point !== point.key)
    throw new MillraceError('IO_FAILED', 'Another undelete of the topic has overtaken this one.')
  const topics = plan.topics.map((restored) => ({
    ...restored,
    records: [],
    leaderEpoch: topicIncarnation(image, restored.topicId),
  }))
  // Read the transaction history only after the topics have been created. A coordinator writes no marker to a topic
  // that does not exist, so a transaction that ended between the read and the creation would never get its marker.
  const undeletion = new Undeletion(context, plan, await readHistory(context, plan, ids))
  for (const restored of topics) await undeletion.fill(restored)
  await sendStep(controller, { ...step, step: 'open', topics })
  return undeletion.report(facts)
}

interface RestoredLog extends SavedLog {
  /**
   * The offset of the first new record after the undelete. It is no lower than the position of any group, so that no
   * group skips new records or has to rewind.
   */
  nextOffset: number
}

class Undeletion {
  private readonly context: UndeleteContext
  private readonly plan: UndeletePlan
  private readonly history: History
  private readonly logs: ReadonlyMap<string, RestoredLog>
  private readonly deletedGroups = new Set<string>()
  /** Describes the saved records that the leaders have left out. */
  private readonly skipped: string[] = []
  /**
   * The partitions that were added after the restore point, each with the highest offset that a group reached in it.
   */
  private readonly added = new Map<number, number>()

  constructor(context: UndeleteContext, plan: UndeletePlan, { offsets, queues, transactions }: History) {
    this.context = context
    this.plan = plan
    const saved = plan.point.logs.filter((log) => plan.topics.some(({ topicId }) => topicId === log.topicId))
    this.logs = new Map(saved.map((log) => [partitionIdKey(log), { ...log, nextOffset: log.endOffset }]))
    const delivered = queues.map((queue) => ({
      ...queue,
      offset: Math.max(queue.startOffset, (queue.batches.at(-1)?.lastOffset ?? -1) + 1),
    }))
    for (const position of [...offsets, ...delivered]) {
      const log = this.logs.get(partitionIdKey(position))
      if (log !== undefined && position.offset < log.endOffset + MAX_MISSING)
        log.nextOffset = Math.max(log.nextOffset, position.offset)
      if (log === undefined && position.topicId === plan.topic.id)
        this.added.set(position.partition, Math.max(this.added.get(position.partition) ?? 0, position.offset))
    }
    this.history = {
      transactions,
      queues: queues.filter((state) => this.logs.has(partitionIdKey(state))),
      offsets: offsets.flatMap((commit) => {
        const log = this.logs.get(partitionIdKey(commit))
        // If a committed offset lies beyond the end of the restored log, clear its leader epoch. With the epoch, the
        // consumer would conclude that the log was truncated.
        return log === undefined ? [] : [commit.offset > log.endOffset ? { ...commit, leaderEpoch: -1 } : commit]
      }),
    }
  }

  /**
   * Restores a topic's group positions, and then its logs. The positions come first because a consumer is blocked on
   * all of its topics until it gets its committed offsets for this one.
   */
  async fill(topic: RestoredTopic): Promise<void> {
    const { context } = this
    const { point } = this.plan
    const { topicId, name } = topic
    context.progress('restoring the positions of groups')
    await this.restoreOffsets(topic)
    await this.restoreQueues(topic)
    const task = { point: point.key, sourceId: topicId, targetId: topicId, allowMissing: false }
    this.skipped.push(...(await runTask(context, point, { ...task, kind: 'load' })))
    // Skip a mirror topic, which gets the rest of its log from its source.
    if (mirrorSource(point.image.configs({ kind: 'topic', name })) === null) await this.completeLogs(topic)
  }

  report({ isDryRun, wasClosed }: { readonly isDryRun: boolean; readonly wasClosed: boolean }): UndeleteReport {
    const { point, topic, topics, unsaved, notes } = this.plan
    const { offsets, queues, transactions } = this.history
    const groupsOf = (
      positions: readonly { groupId: string }[],
      type: 'consumer' | 'share',
    ): UndeleteReport['groups'] =>
      [...new Set(positions.map(({ groupId }) => groupId))]
        .toSorted()
        .flatMap((group) => (this.deletedGroups.has(group) ? [] : [{ group, type }]))
    const unknown = transactions.filter(({ isUnknown }) => isUnknown).map(({ transactionalId }) => transactionalId)
    const added = [...this.added]
      .toSorted(([a], [b]) => a - b)
      .map(([partition, nextOffset]) => ({ partition, startOffset: 0, endOffset: 0, nextOffset }))
    const losses = [
      ...unsaved,
      ...this.skipped,
      ...(wasClosed ? [] : lossNotes(this.plan)),
      ...unknown.map((id) => `The outcome of a transaction of ${id} is no longer known, so its records are aborted.`),
    ]
    return {
      isDryRun,
      name: topic.name,
      topicId: topic.id,
      pointAt: point.takenMs,
      isComplete: losses.length === 0,
      bytes: totalBytes([...this.logs.values()]),
      companions: topics.flatMap(({ name }) => (name === topic.name ? [] : [name])),
      partitions: [...this.logsOf(topic.id), ...added].map(({ partition, startOffset, endOffset, nextOffset }) => ({
        partition,
        startOffset,
        endOffset,
        missing: wasClosed ? 0 : nextOffset - endOffset,
      })),
      groups: [...groupsOf(offsets, 'consumer'), ...groupsOf(queues, 'share')],
      notes: [...losses, ...added.slice(-1).map(({ partition }) => addedNote(topic, partition + 1)), ...notes],
    }
  }

  private logsOf(topicId: string): RestoredLog[] {
    return [...this.logs.values()]
      .filter((log) => log.topicId === topicId)
      .toSorted((a, b) => a.partition - b.partition)
  }

  private async restoreOffsets({ topicId, leaderEpoch: incarnation }: RestoredTopic): Promise<void> {
    const own = this.history.offsets.filter((commit) => commit.topicId === topicId)
    await mapConcurrently([...Map.groupBy(own, ({ groupId }) => groupId)], ([groupId, offsets]) =>
      this.restoreGroup({ groupId, topicId, incarnation, offsets }),
    )
  }

  private async restoreQueues({ topicId, leaderEpoch }: RestoredTopic): Promise<void> {
    const { shareStates } = this.context.node.broker.context
    const own = this.history.queues.filter((state) => state.topicId === topicId)
    const groupIds = [...new Set(own.map(({ groupId }) => groupId))]
    await mapConcurrently(groupIds, (groupId) =>
      this.restoreGroup({ groupId, topicId, incarnation: leaderEpoch, offsets: null }),
    )
    await mapConcurrently(
      own.filter(({ groupId }) => !this.deletedGroups.has(groupId)),
      (state) =>
        repeat(this.context, `The delivery state of group ${state.groupId} cannot be written.`, async () => {
          const restored = { ...state, leaderEpoch: leaderEpoch - 1 }
          const error = await new Promise<ErrorCode>((resolve) => shareStates.restore(state, restored, resolve))
          return error === ErrorCode.NONE || null
        }),
    )
  }

  private async restoreGroup(positions: Parameters<typeof callBrokers<'restoreGroup'>>[2]): Promise<void> {
    const { groupId } = positions
    const problem = `Group ${groupId} has no coordinator, or an open transaction commits its offsets.`
    const error = await repeat(this.context, problem, async () => {
      const errors = await callBrokers(this.context, 'restoreGroup', positions)
      return [ErrorCode.NONE, ErrorCode.GROUP_ID_NOT_FOUND].find((code) => errors.includes(code)) ?? null
    })
    if (error !== ErrorCode.NONE) this.deletedGroups.add(groupId)
  }

  private async completeLogs({ topicId, name, leaderEpoch: incarnation }: RestoredTopic): Promise<void> {
    const { context } = this
    const ends = this.logsOf(topicId).map(({ partition, endOffset, nextOffset }) => ({
      partition,
      endOffset,
      nextOffset,
    }))
    const completion = { topicId, incarnation, ends, transactions: this.history.transactions }
    context.progress('ending the transactions that were open')
    await repeat(context, `Some partitions of ${name} have no leader, or too few in-sync replicas.`, async () => {
      if (topicSource(context.node.broker.context.image, topicId) === null) return true
      return new Set((await callBrokers(context, 'complete', completion)).flat()).size === ends.length || null
    })
  }
}

function addedNote({ name, partitions }: UndeletePlan['topic'], count: number): string {
  return `Groups had read ${count} partitions of ${name}, but the point has ${partitions.length}, so keys go to other partitions than before the deletion. To add them again without their records, run: ${namedCommand('topic alter', name, `--partitions ${count}`)}`
}

function lossNotes({ point, topic, topics }: UndeletePlan): string[] {
  const notes = [
    `${topic.name} was deleted without a last restore point, so records that were written after ${isoTime(point.takenMs)} are missing. So are later changes of its settings and its number of partitions.`,
    'Groups continue at their last positions. Records that they had handled without committing or acknowledging them run again.',
  ]
  if (topics.some(({ name }) => scheduleTarget(name) !== null))
    notes.push('Scheduled records that were delivered or cancelled after that time are delivered again.')
  return notes
}
