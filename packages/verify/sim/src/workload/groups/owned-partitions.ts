import type { Operation, TopicPartition } from '@millrace/history-checker'
import { ErrorCode, ZERO_UUID } from '@millrace/base'
import { OffsetCommitApi, type OffsetCommitRequest, type OffsetCommitResponse } from '@millrace/protocol'
import type { SimClient } from '../client.ts'
import type { PartitionView } from '../cluster-view.ts'
import { Consumer, drawNaming, type ConsumerOptions } from '../consumer.ts'
import { Cursor } from '../cursor.ts'
import type { WireConnection } from '../wire.ts'
import { fetchCommitted, type Committed, type Membership } from './committed.ts'

/**
 * The time limit for fetching committed offsets, counted from the request that returned the assignment. The limit is
 * shorter than the session timeout, so no other member can take over the partition and commit in the meantime.
 */
const OFFSET_FETCH_LIMIT_US = 1_500_000

/**
 * The partitions that a group member owns. Reads each partition from its committed offset, and commits the position
 * reached.
 */
export class OwnedPartitions {
  readonly consumer: Consumer
  readonly group: string
  /**
   * The connection on which an OffsetCommit or OffsetFetch last succeeded. That success proves that the coordinator at
   * the other end has finished loading.
   */
  servedBy: WireConnection | null = null
  private readonly client: SimClient
  /** The last committed position of each partition. */
  private readonly committed = new Map<Cursor, number>()

  constructor(client: SimClient, group: string) {
    this.client = client
    this.group = group
    this.consumer = new Consumer(client, drawOptions(client))
    client.view.wantEpochs()
  }

  get partitions(): readonly TopicPartition[] {
    return this.consumer.cursors.map(({ view }) => view)
  }

  holds({ topic, partition }: TopicPartition): boolean {
    return this.partitions.some(
      (topicPartition) => topicPartition.topic === topic && topicPartition.partition === partition,
    )
  }

  drop(which: (topicPartition: TopicPartition) => boolean): void {
    const { cursors } = this.consumer
    for (let at = cursors.length - 1; at >= 0; at--) {
      const cursor = cursors[at] as Cursor
      if (!which(cursor.view)) continue
      cursors.splice(at, 1)
      this.committed.delete(cursor)
    }
  }

  /**
   * Takes ownership of partitions, which must be in the client's metadata, and starts reading at their committed
   * offsets. `askedUs` is the send time of the request that returned the assignment. If the offsets cannot be fetched
   * in time, the partitions are not taken and `done` receives false.
   */
  take(
    partitions: readonly TopicPartition[],
    over: { readonly connection: WireConnection; readonly askedUs: number },
    as: Membership,
    done: (taken: boolean) => void,
  ): void {
    const { client, group } = this
    for (const topicPartition of partitions) this.claim(topicPartition, as)
    if (partitions.length === 0) return done(true)
    fetchCommitted(client, { connection: over.connection, group, as, partitions }, (offsets, invokedUs) => {
      const sure = offsets !== null && client.nowUs - over.askedUs <= OFFSET_FETCH_LIMIT_US
      if (offsets !== null) this.servedBy = over.connection
      if (offsets === null || !sure) return done(false)
      partitions.forEach((topicPartition, at) => {
        const committed = offsets[at] as Committed
        client.context.ended({
          ...this.operation('committed', topicPartition, as),
          invokedUs,
          endedUs: client.nowUs,
          outcome: 'ok',
          answer: committed.offset,
        })
        this.read(topicPartition, committed)
      })
      done(true)
      this.consumer.wake()
    })
  }

  private claim(topicPartition: TopicPartition, as: Membership): void {
    const owner = as.instanceId ?? as.memberId
    const { client } = this
    client.context.ended({
      ...this.operation('claim', topicPartition, as),
      endedUs: client.nowUs,
      outcome: 'ok',
      owner,
    })
  }

  private read({ topic, partition }: TopicPartition, { offset, leaderEpoch }: Committed): void {
    const cursor = new Cursor(this.client.view.find(topic, partition) as PartitionView)
    if (offset >= 0) cursor.seek(offset)
    cursor.minEpoch = leaderEpoch
    this.committed.set(cursor, offset)
    this.consumer.cursors.push(cursor)
  }

  /** Commits the positions that have changed. `done` gets the first error, or null if there was no response. */
  commit(connection: WireConnection, as: Membership, done: (error: number | null) => void): void {
    const { client } = this
    const moved = this.consumer.cursors.filter(
      (cursor) => cursor.offset !== null && cursor.offset !== (this.committed.get(cursor) ?? -1),
    )
    if (moved.length === 0) return done(ErrorCode.NONE)
    const commits = moved.map((cursor) => {
      const operation: Operation = { ...this.operation('commit', cursor.view, as), from: cursor.offset as number }
      client.context.begun(operation)
      return { operation, reading: cursor, offset: cursor.offset as number }
    })
    const version = connection.version(OffsetCommitApi, as.minVersion)
    connection.request(OffsetCommitApi, version, this.request(moved, as), (response) => {
      let first: number | null = response === null ? null : ErrorCode.NONE
      for (const { operation, reading, offset } of commits) {
        const error = response === null ? null : findError(response, operation)
        if (error !== null && error !== ErrorCode.NONE) {
          operation.error = error
          first ||= error
        }
        if (error === ErrorCode.NONE) this.committed.set(reading, offset)
        operation.outcome = error === ErrorCode.NONE ? 'ok' : 'info'
        operation.endedUs = client.nowUs
        client.context.ended(operation)
      }
      if (first === ErrorCode.NONE) this.servedBy = connection
      done(first)
    })
  }

  private request(cursors: readonly Cursor[], as: Membership): OffsetCommitRequest {
    const names = [...new Set(cursors.map(({ view }) => view.topic))]
    return {
      groupId: this.group,
      generationIdOrMemberEpoch: as.generation,
      memberId: as.memberId,
      groupInstanceId: as.instanceId,
      retentionTimeMs: -1,
      topics: names.map((name) => ({
        name,
        topicId: ZERO_UUID,
        partitions: cursors
          .filter(({ view }) => view.topic === name)
          .map(({ view, offset, batchEpoch }) => ({
            partitionIndex: view.partition,
            committedOffset: offset as number,
            committedLeaderEpoch: batchEpoch,
            committedMetadata: '',
          })),
      })),
    }
  }

  private operation(
    kind: Operation['kind'],
    { topic, partition }: TopicPartition,
    { generation }: Membership,
  ): Operation {
    const { client, group } = this
    const times = { invokedUs: client.nowUs, endedUs: Number.POSITIVE_INFINITY }
    return { client: client.name, kind, ...times, outcome: 'info', topic, partition, values: [], group, generation }
  }
}

function findError({ topics }: OffsetCommitResponse, { topic, partition }: Operation): number {
  const offsets = topics
    .find(({ name }) => name === topic)
    ?.partitions.find(({ partitionIndex }) => partitionIndex === partition)
  return offsets?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
}

function drawOptions(client: SimClient): ConsumerOptions {
  const { draw } = client
  return {
    final: false,
    maxBytes: draw.pick([5_000, 50_000_000]),
    partitionMaxBytes: draw.pick([2_000, 1_000_000]),
    minBytes: draw.pick([1, 500]),
    maxWaitMs: draw.pick([100, 500]),
    isolationLevel: 0,
    thinkUs: draw.pick([100_000, 300_000]),
    // Always send the leader epoch. Otherwise a stale leader could report a log end below the committed offset, and the
    // group would read everything again.
    fencedPercent: 100,
    ...drawNaming(client),
  }
}
