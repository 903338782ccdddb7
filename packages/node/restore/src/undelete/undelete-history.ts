import { OFFSETS_TOPIC, SHARE_STATE_TOPIC, TRANSACTION_STATE_TOPIC } from '@millrace/base'
import type { Client } from '@millrace/client'
import { type PartitionImage, partitionIdKey } from '@millrace/metadata'
import { isGap, nextOffset, splitBatches } from '@millrace/records'
import { mapConcurrently, readLogs, type RestorePoint } from '@millrace/tiering'
import type { RestoreContext } from '../restore/restore-tasks.ts'
import { repeat } from './topic-calls.ts'
import {
  type DeletedTopics,
  type FollowedTransaction,
  type GroupOffset,
  OffsetReplay,
  QueueReplay,
  type QueueState,
  type Replay,
  TransactionReplay,
} from './undelete-positions.ts'

const BYTES_PER_TURN = 64 * 1024

export interface UndeleteContext extends RestoreContext {
  readonly client: Client
}

/** What the coordinators last knew about deleted topics. */
export interface History {
  readonly offsets: readonly GroupOffset[]
  readonly queues: readonly QueueState[]
  readonly transactions: readonly FollowedTransaction[]
}

interface Cursor<R extends Replay = Replay> {
  readonly partition: PartitionImage
  readonly replay: R
  offset: number
}

/**
 * Replays the coordinators' logs from `point`, then from `successor` (the following restore point), then from the
 * current leaders. `successor` supplies the records from around the time of the deletion, which the leaders may have
 * compacted away.
 */
export async function readHistory(
  context: UndeleteContext,
  { point, successor }: { readonly point: RestorePoint; readonly successor: RestorePoint | null },
  topics: DeletedTopics,
): Promise<History> {
  const { image } = context.node.broker.context
  const follow = <R extends Replay>(name: string, Kind: new (topics: DeletedTopics) => R): Cursor<R>[] =>
    (image.topicByName(name)?.partitions ?? []).map((partition) => ({ partition, replay: new Kind(topics), offset: 0 }))
  const offsets = follow(OFFSETS_TOPIC, OffsetReplay)
  const queues = follow(SHARE_STATE_TOPIC, QueueReplay)
  const transactions = follow(TRANSACTION_STATE_TOPIC, TransactionReplay)
  const cursors = [...offsets, ...queues, ...transactions]
  const reader = new HistoryReader(context, cursors)
  context.progress('reading the positions of groups')
  await reader.readPoint(point, { isAfterPoint: false })
  if (successor !== null) await reader.readPoint(successor, { isAfterPoint: true })
  await mapConcurrently(cursors, (cursor) => reader.readLeader(cursor))
  return {
    offsets: offsets.flatMap(({ replay }) => replay.offsets),
    queues: queues.flatMap(({ replay }) => replay.states),
    transactions: transactions.flatMap(({ replay }) => replay.transactions),
  }
}

class HistoryReader {
  private readonly context: UndeleteContext
  private readonly cursors: ReadonlyMap<string, Cursor>
  private readonly leaders: ReturnType<Client['batchReader']>
  private bytesInTurn = 0

  constructor(context: UndeleteContext, cursors: readonly Cursor[]) {
    this.context = context
    this.cursors = new Map(cursors.map((cursor) => [partitionIdKey(cursor.partition), cursor]))
    this.leaders = context.client.batchReader()
  }

  async readPoint({ owner, logs }: RestorePoint, when: { readonly isAfterPoint: boolean }): Promise<void> {
    const rests = logs.flatMap((log) => {
      const from = this.cursors.get(partitionIdKey(log))?.offset
      return from === undefined ? [] : [{ ...log, extents: log.extents.filter(({ endOffset }) => endOffset > from) }]
    })
    for await (const { log, batches } of readLogs(this.context.bucket, { owner }, rests))
      await this.replay(this.cursors.get(partitionIdKey(log)) as Cursor, batches, when)
  }

  /**
   * Reads the committed records from the partition's leader. If an open transaction contains offset commits for the
   * deleted topics, waits for that transaction to end.
   */
  async readLeader(cursor: Cursor): Promise<void> {
    const { context } = this
    const { topic, topicId, partition } = cursor.partition
    const { earliest, latest } = await context.client.admin.offsets(topic, partition)
    cursor.offset = Math.max(cursor.offset, earliest)
    /**
     * Reads and replays the next records. Resolves with the last stable offset if the cursor has reached the high
     * watermark, or with 0 if it has not.
     */
    const readMore = async (): Promise<number> => {
      const { offset } = cursor
      const read = await this.leaders.read({ topic, topicId, partition, offset }).catch(() => null)
      if (read !== null) await this.replay(cursor, read.bytes, { isAfterPoint: true })
      return read === null || cursor.offset < read.highWatermark ? 0 : read.lastStableOffset
    }
    for (let from = cursor.offset; from < latest; from = cursor.offset)
      await repeat(context, `${topic}-${partition} cannot be read.`, async () => {
        await readMore()
        return cursor.offset > from || null
      })
    if (cursor.replay.isPending?.(0) !== true) return
    await repeat(context, 'A transaction that commits offsets of the topic is still open.', async () =>
      cursor.replay.isPending?.(await readMore()) === true ? null : true,
    )
  }

  private async replay(cursor: Cursor, bytes: Uint8Array, when: { readonly isAfterPoint: boolean }): Promise<void> {
    for (const batch of splitBatches(bytes)) {
      if (nextOffset(batch, 0) <= cursor.offset) continue
      if (!isGap(batch, 0)) cursor.replay.add(batch, when)
      cursor.offset = nextOffset(batch, 0)
      if ((this.bytesInTurn += batch.length) < BYTES_PER_TURN) continue
      this.bytesInTurn = 0
      await this.context.bucket.sleep(0)
    }
  }
}
