import { ErrorCode } from '@millrace/base'
import { ListOffsetsApi, type ListOffsetsResponse, OffsetForLeaderEpochApi } from '@millrace/protocol'
import type { SimClient } from './client.ts'
import type { Cursor } from './cursor.ts'
import type { WireConnection } from './wire.ts'

const EPOCH_SINCE = 4
const LATEST = -1
const EARLIEST = -2
const BACKOFF_US = 100_000

/** These options have the same meaning as in `ConsumerOptions`. */
interface LookupOptions {
  readonly final: boolean
  readonly fencedPercent: number
}

/**
 * Looks up a consumer's start position in a partition. After a leader change, also checks whether the log was truncated
 * below the consumer's position.
 */
export class Lookups {
  inFlight = 0
  private readonly client: SimClient
  private readonly options: LookupOptions
  private readonly done: () => void

  constructor(client: SimClient, options: LookupOptions, done: () => void) {
    this.client = client
    this.options = options
    this.done = done
  }

  /** Sends the lookup that this partition needs, if any. */
  lookUpIfDue(cursor: Cursor, connection: WireConnection): void {
    const { epoch } = cursor.view
    if (cursor.offset === null) this.findStart(cursor, connection)
    else if (epoch > cursor.comparedEpoch) {
      cursor.comparedEpoch = epoch
      if (cursor.batchEpoch >= 0 && cursor.batchEpoch < epoch && this.client.draw.chance(50))
        this.validatePosition(cursor, connection, cursor.offset)
    }
  }

  private findStart(cursor: Cursor, connection: WireConnection): void {
    const { client } = this
    const { topic, partition } = cursor.view
    const { start } = cursor
    const version = connection.version(ListOffsetsApi)
    const epoch = version >= EPOCH_SINCE && client.draw.chance(this.options.fencedPercent) ? cursor.view.epoch : -1
    const timestamp = start === 'latest' ? LATEST : start === 'earliest' ? EARLIEST : start
    const invokedUs = this.begin(cursor)
    const partitions = [{ partitionIndex: partition, currentLeaderEpoch: epoch, timestamp }]
    const request = { replicaId: -1, isolationLevel: 0, topics: [{ name: topic, partitions }], timeoutMs: 1000 }
    connection.request(ListOffsetsApi, version, request, (response) => {
      const answer = findPartition(response)
      if (answer?.errorCode === ErrorCode.NONE) {
        this.record(cursor, { asked: describeStart(start), invokedUs, epoch, from: timestamp, answer: answer.offset })
        // If no record has reached the timestamp yet, start at the end of the log.
        if (answer.offset < 0) cursor.start = 'latest'
        else cursor.offset = answer.offset
      } else this.refused(cursor)
      this.end(cursor)
    })
  }

  /**
   * Asks the leader for the end offset of the leader epoch that the consumer last read. An end offset below the
   * consumer's position means that the log has lost records that were already read (KIP-320).
   */
  private validatePosition(cursor: Cursor, connection: WireConnection, position: number): void {
    const { topic, partition, epoch } = cursor.view
    const version = connection.version(OffsetForLeaderEpochApi)
    const invokedUs = this.begin(cursor)
    const partitions = [{ partition, currentLeaderEpoch: epoch, leaderEpoch: cursor.batchEpoch }]
    connection.request(
      OffsetForLeaderEpochApi,
      version,
      { replicaId: -1, topics: [{ topic, partitions }] },
      (response) => {
        const answer = response?.topics[0]?.partitions[0]
        if (answer?.errorCode === ErrorCode.NONE)
          this.record(cursor, { asked: 'epoch-end', invokedUs, epoch, from: position, answer: answer.endOffset })
        else this.refused(cursor)
        this.end(cursor)
      },
    )
  }

  private begin(cursor: Cursor): number {
    cursor.busy = true
    this.inFlight++
    return this.client.nowUs
  }

  private end(cursor: Cursor): void {
    cursor.busy = false
    this.inFlight--
    this.done()
  }

  private refused(cursor: Cursor): void {
    const { client } = this
    client.view.invalidate()
    cursor.notBeforeUs = client.nowUs + BACKOFF_US
    client.after(BACKOFF_US, this.done)
  }

  private record(
    { view }: Cursor,
    fields: { asked: string; invokedUs: number; epoch: number; from: number; answer: number },
  ): void {
    const { client } = this
    client.context.ended({
      client: client.name,
      kind: 'lookup',
      endedUs: client.nowUs,
      outcome: 'ok',
      topic: view.topic,
      partition: view.partition,
      values: [],
      final: this.options.final,
      ...fields,
    })
  }
}

function describeStart(start: Cursor['start']): string {
  return typeof start === 'number' ? 'timestamp' : start
}

function findPartition(response: ListOffsetsResponse | null): { errorCode: number; offset: number } | undefined {
  return response?.topics[0]?.partitions[0]
}
