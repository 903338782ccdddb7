import type { Operation, Place } from '@millrace/history-checker'
import { ErrorCode, ZERO_UUID } from '@millrace/base'
import { OffsetCommitApi, type OffsetCommitRequest, type OffsetCommitResponse } from '@millrace/protocol'
import type { SimClient } from '../client.ts'
import type { PartitionView } from '../cluster-view.ts'
import { Consumer, drawNaming, type ReadingStyle } from '../consumer.ts'
import { Reading } from '../reading.ts'
import type { WireConnection } from '../wire.ts'
import { askCommitted, type Committed } from './committed.ts'

/** Identifies a member in requests. */
export interface Membership {
  readonly memberId: string
  readonly instanceId: string | null
  /** The generation id, or the member epoch. */
  readonly generation: number
  /** The lowest version of OffsetCommit and OffsetFetch for such members. */
  readonly minVersion: number
}

/**
 * Committed offsets must be fetched within this time after the request that returned the assignment. Sessions are longer, so no other member can have got
 * the partition meanwhile and committed a newer offset.
 */
const SURE_US = 1_500_000

/** The partitions of a group member. It reads them from the committed offset on, and commits its position. */
export class Holdings {
  readonly consumer: Consumer
  readonly group: string
  /** The connection on which the coordinator has last committed or returned offsets. It does neither while it loads its state. */
  servedBy: WireConnection | null = null
  private readonly client: SimClient
  /** The last committed position of each partition. */
  private readonly committed = new Map<Reading, number>()

  constructor(client: SimClient, group: string) {
    this.client = client
    this.group = group
    this.consumer = new Consumer(client, drawStyle(client))
    client.view.wantEpochs()
  }

  get places(): readonly Place[] {
    return this.consumer.readings.map(({ view }) => view)
  }

  holds({ topic, partition }: Place): boolean {
    return this.places.some((place) => place.topic === topic && place.partition === partition)
  }

  drop(which: (place: Place) => boolean): void {
    const { readings } = this.consumer
    for (let at = readings.length - 1; at >= 0; at--) {
      const reading = readings[at] as Reading
      if (!which(reading.view)) continue
      readings.splice(at, 1)
      this.committed.delete(reading)
    }
  }

  /**
   * Assigns partitions to the member. The client's metadata must have them. `askedUs` is when it sent the request that returned them. Reading starts when the
   * committed offsets are known. `done` gets false if they cannot be fetched in time. Then the member does not have the partitions.
   */
  take(
    places: readonly Place[],
    over: { readonly connection: WireConnection; readonly askedUs: number },
    as: Membership,
    done: (taken: boolean) => void,
  ): void {
    const { client, group } = this
    for (const place of places) this.claim(place, as)
    if (places.length === 0) return done(true)
    askCommitted(client, { connection: over.connection, group, as, places }, (told, invokedUs) => {
      const sure = told !== null && client.nowUs - over.askedUs <= SURE_US
      if (told !== null) this.servedBy = over.connection
      if (told === null || !sure) return done(false)
      places.forEach((place, at) => {
        const committed = told[at] as Committed
        client.crowd.ended({
          ...this.operation('committed', place, as),
          invokedUs,
          endedUs: client.nowUs,
          outcome: 'ok',
          answer: committed.offset,
        })
        this.read(place, committed)
      })
      done(true)
      this.consumer.wake()
    })
  }

  private claim(place: Place, as: Membership): void {
    const owner = as.instanceId ?? as.memberId
    const { client } = this
    client.crowd.ended({ ...this.operation('claim', place, as), endedUs: client.nowUs, outcome: 'ok', owner })
  }

  private read({ topic, partition }: Place, { offset, leaderEpoch }: Committed): void {
    const reading = new Reading(this.client.view.find(topic, partition) as PartitionView)
    if (offset >= 0) reading.seek(offset)
    reading.minEpoch = leaderEpoch
    this.committed.set(reading, offset)
    this.consumer.readings.push(reading)
  }

  /** Commits the positions that have changed. `done` gets the first error, or null if there was no response. */
  commit(connection: WireConnection, as: Membership, done: (error: number | null) => void): void {
    const { client } = this
    const moved = this.consumer.readings.filter(
      (reading) => reading.offset !== null && reading.offset !== (this.committed.get(reading) ?? -1),
    )
    if (moved.length === 0) return done(ErrorCode.NONE)
    const commits = moved.map((reading) => {
      const operation: Operation = { ...this.operation('commit', reading.view, as), from: reading.offset as number }
      client.crowd.begun(operation)
      return { operation, reading, offset: reading.offset as number }
    })
    const version = connection.version(OffsetCommitApi, as.minVersion)
    connection.ask(OffsetCommitApi, version, this.request(moved, as), (response) => {
      let first: number | null = response === null ? null : ErrorCode.NONE
      for (const { operation, reading, offset } of commits) {
        const error = response === null ? null : errorOf(response, operation)
        if (error !== null && error !== ErrorCode.NONE) {
          operation.error = error
          first ||= error
        }
        if (error === ErrorCode.NONE) this.committed.set(reading, offset)
        operation.outcome = error === ErrorCode.NONE ? 'ok' : 'info'
        operation.endedUs = client.nowUs
        client.crowd.ended(operation)
      }
      if (first === ErrorCode.NONE) this.servedBy = connection
      done(first)
    })
  }

  private request(readings: readonly Reading[], as: Membership): OffsetCommitRequest {
    const names = [...new Set(readings.map(({ view }) => view.topic))]
    return {
      groupId: this.group,
      generationIdOrMemberEpoch: as.generation,
      memberId: as.memberId,
      groupInstanceId: as.instanceId,
      retentionTimeMs: -1,
      topics: names.map((name) => ({
        name,
        topicId: ZERO_UUID,
        partitions: readings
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

  private operation(kind: Operation['kind'], { topic, partition }: Place, { generation }: Membership): Operation {
    const { client, group } = this
    const times = { invokedUs: client.nowUs, endedUs: Number.POSITIVE_INFINITY }
    return { client: client.name, kind, ...times, outcome: 'info', topic, partition, values: [], group, generation }
  }
}

function errorOf({ topics }: OffsetCommitResponse, { topic, partition }: Operation): number {
  const told = topics
    .find(({ name }) => name === topic)
    ?.partitions.find(({ partitionIndex }) => partitionIndex === partition)
  return told?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
}

function drawStyle(client: SimClient): ReadingStyle {
  const { draw } = client
  return {
    final: false,
    maxBytes: draw.pick([5_000, 50_000_000]),
    partitionMaxBytes: draw.pick([2_000, 1_000_000]),
    minBytes: draw.pick([1, 500]),
    maxWaitMs: draw.pick([100, 500]),
    isolationLevel: 0,
    thinkUs: draw.pick([100_000, 300_000]),
    // A former leader may report that its log ends below the committed offset, and the group would read everything again. So the epoch is required.
    fencedPercent: 100,
    ...drawNaming(client),
  }
}
