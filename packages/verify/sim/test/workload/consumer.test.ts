import { Draw, ErrorCode, ZERO_UUID } from '@millrace/base'
import type { Operation } from '@millrace/history-checker'
import { SeededRandom } from '@millrace/runtime'
import type { FetchRequest, FetchResponse } from '@millrace/protocol'
import { describe, expect, it } from 'vitest'
import type { SimClient } from '../../src/workload/client.ts'
import { Consumer, type ConsumerOptions } from '../../src/workload/consumer.ts'
import { encodeValues } from '../../src/workload/produce-batch.ts'
import { Cursor } from '../../src/workload/cursor.ts'
import { answered, type Answered } from './fetch-responses.ts'

const OPTIONS: ConsumerOptions = {
  final: true,
  maxBytes: 1_000,
  partitionMaxBytes: 1_000,
  minBytes: 1,
  maxWaitMs: 100,
  isolationLevel: 0,
  thinkUs: 1_000,
  fencedPercent: 0,
  sessions: true,
  topicIds: false,
}

/** A consumer of three partitions of one broker. The test answers its requests and advances its clock. */
class Reader {
  readonly consumer: Consumer
  readonly requests: FetchRequest[] = []
  readonly polls: Operation[] = []
  private answer: (response: FetchResponse | null) => void = () => undefined
  private readonly later: (() => void)[] = []

  constructor(options: Partial<ConsumerOptions> = {}) {
    const connection = {
      version: () => 12,
      request: (_api: unknown, _version: number, request: FetchRequest, answer: typeof this.answer) => {
        this.requests.push(request)
        this.answer = answer
      },
    }
    const client = {
      name: 'client',
      nowUs: 0,
      draw: new Draw(new SeededRandom('consumer')),
      view: { invalidate: () => undefined },
      connectionTo: () => connection,
      context: {
        quiet: false,
        rates: { codecs: ['none'] },
        ended: (operation: Operation) => this.polls.push(operation),
      },
      after: (_us: number, run: () => void) => this.later.push(run),
    }
    this.consumer = new Consumer(client as unknown as SimClient, { ...OPTIONS, ...options })
    for (const partition of [0, 1, 2]) {
      const cursor = new Cursor({ topic: 'topic', topicId: ZERO_UUID, partition, leader: 1, epoch: -1 })
      cursor.seek(0)
      this.consumer.cursors.push(cursor)
    }
    this.consumer.wake()
  }

  /** Answers the last request, ends all backoffs, and returns the partitions of the next request. */
  next(response: {
    readonly sessionId?: number
    readonly errorCode?: ErrorCode
    readonly of?: readonly Answered[]
  }): number[] {
    const { sessionId = 7, errorCode = ErrorCode.NONE, of = [] } = response
    const responses = [{ topic: 'topic', topicId: ZERO_UUID, partitions: of }]
    const before = this.requests.length
    this.answer({ throttleTimeMs: 0, errorCode, sessionId, responses, nodeEndpoints: [] })
    for (const cursor of this.consumer.cursors) cursor.notBeforeUs = 0
    for (const run of this.later.splice(0)) run()
    if (this.requests.length !== before + 1) throw new Error('it does not go on')
    return this.asked
  }

  get asked(): number[] {
    return this.requests.at(-1)?.topics.flatMap(({ partitions }) => partitions.map(({ partition }) => partition)) ?? []
  }

  get atEnd(): boolean[] {
    return this.consumer.cursors.map(({ atEnd }) => atEnd)
  }
}

const ALL = [0, 1, 2].map((partition) => answered(partition))

describe('a simulated consumer', () => {
  it('starts each request with another partition, because the last one may get no data', () => {
    const reader = new Reader({ sessions: false })
    const firsts = [reader.asked[0]]
    for (let poll = 0; poll < 3; poll++) firsts.push(reader.next({ of: ALL })[0])
    expect(firsts).toEqual([0, 1, 2, 0])
  })

  it('treats a partition that is missing in an incremental response as unchanged', () => {
    const reader = new Reader()
    const batch = encodeValues(
      ['a', 'b'].map((name) => ({ name, padding: 0 })),
      { timestampMs: 0, codec: 'none' },
    )
    expect(
      reader.next({
        of: [answered(0, { highWatermark: 2, records: batch }), answered(1), answered(2, { highWatermark: 9 })],
      }),
    ).toEqual([0])
    expect(reader.polls.map(({ partition, from, values }) => [partition, from, values.length])).toEqual([[0, 0, 2]])
    expect(reader.atEnd).toEqual([false, true, false])
    expect(reader.next({})).toEqual([])
    // The first two partitions are at their last known high watermark, but the third is not.
    expect(reader.atEnd).toEqual([true, true, false])
    expect(reader.next({ of: [answered(1, { highWatermark: 3 })] })).toEqual([])
    expect(reader.atEnd).toEqual([true, false, false])
  })

  it('does not ask a former leader for records that its group has already read', () => {
    const reader = new Reader({ sessions: false })
    const [first, second] = reader.consumer.cursors as [Cursor, Cursor]
    first.minEpoch = 3
    first.view.epoch = 2
    second.minEpoch = 3
    second.view.epoch = 3
    expect(new Set(reader.next({ of: ALL }))).toEqual(new Set([1, 2]))
    first.view.epoch = 3
    expect(new Set(reader.next({ of: ALL }))).toEqual(new Set([0, 1, 2]))
  })

  it('must get every partition in the response without a session, or when a session starts', () => {
    for (const sessions of [false, true]) {
      const reader = new Reader({ sessions })
      expect(() => reader.next({ of: ALL.slice(1) })).toThrow('does not contain')
    }
  })

  it('sends a full request after its session was refused, and keeps its positions', () => {
    const reader = new Reader()
    reader.next({ of: ALL })
    for (const errorCode of [ErrorCode.FETCH_SESSION_ID_NOT_FOUND, ErrorCode.INVALID_FETCH_SESSION_EPOCH]) {
      expect(reader.next({ errorCode, sessionId: 0 })).toHaveLength(3)
      expect(reader.requests.at(-1)?.sessionEpoch).toBe(0)
      expect(reader.consumer.cursors.map(({ offset }) => offset)).toEqual([0, 0, 0])
      expect(reader.next({ of: ALL })).toEqual([])
    }
  })

  it('removes a partition from its session when it is not assigned any more', () => {
    const reader = new Reader()
    reader.next({ of: ALL })
    reader.consumer.cursors.splice(1, 1)
    reader.next({})
    expect(reader.requests.at(-1)?.forgottenTopicsData.flatMap(({ partitions }) => partitions)).toEqual([1])
    expect(() => reader.next({ of: [answered(1)] })).toThrow('fetch-session')
  })
})
