import { ErrorCode } from '@millrace/base'
import { baseOffset, crcMatches, isLogAppendTime, leaderEpoch, maxTimestamp, nextOffset } from '@millrace/records'
import { describe, expect, it } from 'vitest'
import { AppendResponses, ProduceQueue } from '../../src/replicas/produce-queue.ts'
import { batchOf } from '../cluster.ts'

type Answered = readonly [name: string, error: ErrorCode, baseOffset: number, logStart: number, time: number]

function queue() {
  let scheduled = 0
  const responses = new AppendResponses(() => scheduled++)
  const answered: Answered[] = []
  const callback =
    (name: string) =>
    (error: ErrorCode, base: number, logStart: number, time: number): void =>
      void answered.push([name, error, base, logStart, time])
  return { responses, answered, callback, queue: new ProduceQueue(responses), scheduled: () => scheduled }
}

const STAMP = { baseOffset: 100, leaderEpoch: 7, logAppendTimeMs: -1 }

describe('the produce requests of a partition', () => {
  it('get their offset and leader epoch in place, and their CRC stays valid', () => {
    const { queue: produces, callback } = queue()
    const [one, two] = [batchOf(['a', 'b', 'c']), batchOf(['d'])]
    produces.stage(one, 1, callback('one'))
    produces.stage(two, 1, callback('two'))
    const stamped = produces.assignOffsets(STAMP)
    expect(stamped.batches).toEqual([one, two])
    expect([baseOffset(one, 0), nextOffset(one, 0), baseOffset(two, 0), stamped.endOffset]).toEqual([
      100, 103, 103, 104,
    ])
    expect([leaderEpoch(one, 0), leaderEpoch(two, 0)]).toEqual([7, 7])
    expect([crcMatches(one, 0), crcMatches(two, 0)]).toEqual([true, true])
    expect(stamped.bytes).toBe(one.length + two.length)
  })

  it('have to survive a crash after the write if one has acks=1', () => {
    const { queue: produces, callback } = queue()
    produces.stage(batchOf(['a']), -1, callback('all'))
    produces.stage(batchOf(['b']), 0, callback('none'))
    expect(produces.assignOffsets(STAMP).writeThrough).toBe(false)
    produces.stage(batchOf(['c']), 1, callback('leader'))
    expect(produces.assignOffsets(STAMP).writeThrough).toBe(true)
  })

  it('have to survive a crash also if only a repeated batch has acks=1', () => {
    const { queue: produces, callback } = queue()
    const batch = (): Uint8Array => batchOf(['a'], undefined, { producerId: 7, producerEpoch: 0, baseSequence: 0 })
    produces.stage(batch(), -1, callback('first'))
    produces.addRetry(batch(), 1, callback('again'))
    expect(produces.assignOffsets(STAMP).writeThrough).toBe(true)
  })

  it('get the append time if the topic has LogAppendTime, with a valid CRC', () => {
    const { queue: produces, callback } = queue()
    const batch = batchOf(['a'])
    produces.stage(batch, 1, callback('one'))
    produces.assignOffsets({ ...STAMP, logAppendTimeMs: 1_800_000_000_000 })
    expect(isLogAppendTime(batch, 0)).toBe(true)
    expect(maxTimestamp(batch, 0)).toBe(1_800_000_000_000)
    expect(crcMatches(batch, 0)).toBe(true)
  })

  it('are answered after the write with acks=1, never with acks=0, and at the watermark with acks=all', () => {
    const { queue: produces, responses, answered, callback } = queue()
    produces.stage(batchOf(['a']), 0, callback('none'))
    produces.stage(batchOf(['b']), 1, callback('leader'))
    produces.stage(batchOf(['c']), -1, callback('all'))
    produces.assignOffsets(STAMP)
    produces.written(STAMP, 5)
    responses.deliver()
    expect(answered).toEqual([['leader', 0, 101, 5, -1]])
    produces.completeUpTo(102, true, 6)
    responses.deliver()
    expect(answered.length).toBe(1)
    produces.completeUpTo(103, true, 6)
    responses.deliver()
    expect(answered[1]).toEqual(['all', 0, 102, 6, -1])
    expect(produces.parkedCount).toBe(0)
  })

  it('get NOT_ENOUGH_REPLICAS_AFTER_APPEND if the ISR is too small when the watermark passes them', () => {
    const { queue: produces, responses, answered, callback } = queue()
    produces.stage(batchOf(['a']), -1, callback('all'))
    produces.assignOffsets(STAMP)
    produces.written(STAMP, 0)
    produces.completeUpTo(101, false, 0)
    responses.deliver()
    expect(answered).toEqual([['all', ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND, -1, -1, -1]])
  })

  it('fail all together, in order', () => {
    const { queue: produces, responses, answered, callback } = queue()
    produces.stage(batchOf(['a']), -1, callback('parked'))
    produces.assignOffsets(STAMP)
    produces.written(STAMP, 0)
    produces.stage(batchOf(['b']), 0, callback('staged'))
    produces.failAll(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    responses.deliver()
    expect(new Map(answered.map(([name, error]) => [name, error]))).toEqual(
      new Map([
        ['parked', 6],
        ['staged', 6],
      ]),
    )
    expect([produces.parkedCount, produces.stagedCount]).toEqual([0, 0])
  })

  it('are answered in order if there are thousands', () => {
    const { queue: produces, responses, answered, callback } = queue()
    for (let at = 0; at < 5000; at++) {
      produces.stage(batchOf(['x']), -1, callback(String(at)))
      const stamp = { ...STAMP, baseOffset: at }
      produces.assignOffsets(stamp)
      produces.written(stamp, 0)
    }
    for (let watermark = 0; watermark <= 5000; watermark += 7) produces.completeUpTo(watermark, true, 0)
    produces.completeUpTo(5000, true, 0)
    responses.deliver()
    expect(answered.map(([name]) => Number(name))).toEqual(Array.from({ length: 5000 }, (_, at) => at))
  })
})

describe('responses', () => {
  it('that queue further responses are followed by them in the next turn', () => {
    const responses = new AppendResponses(() => {})
    const order: string[] = []
    responses.fail(() => {
      order.push('first')
      responses.fail(() => order.push('second'), ErrorCode.NOT_LEADER_OR_FOLLOWER)
    }, ErrorCode.NOT_LEADER_OR_FOLLOWER)
    responses.deliver()
    expect(order).toEqual(['first'])
    responses.deliver()
    expect(order).toEqual(['first', 'second'])
  })

  it("to retries of staged batches are sent with the original's, each according to its own acks", () => {
    const { queue: produces, responses, answered, callback } = queue()
    const batch = (seq: number): Uint8Array =>
      batchOf(['a'], undefined, { producerId: 7, producerEpoch: 0, baseSequence: seq })
    produces.stage(batch(0), -1, callback('first'))
    produces.stage(batch(1), 1, callback('second'))
    produces.addRetry(batch(0), 1, callback('first by leader'))
    produces.addRetry(batch(1), -1, callback('second by all'))
    produces.addRetry(batch(1), 0, callback('second without'))
    expect(produces.assignOffsets(STAMP).batches).toHaveLength(2)
    produces.written(STAMP, 5)
    produces.completeUpTo(102, true, 5)
    responses.deliver()
    expect(answered).toEqual([
      ['first by leader', 0, 100, 5, -1],
      ['second', 0, 101, 5, -1],
      ['first', 0, 100, 5, -1],
      ['second by all', 0, 101, 5, -1],
    ])
    produces.stage(batch(2), -1, callback('third'))
    produces.addRetry(batch(2), 1, callback('third again'))
    produces.failStaged(ErrorCode.KAFKA_STORAGE_ERROR)
    responses.deliver()
    expect(answered.slice(4).map(([name, error]) => [name, error])).toEqual([
      ['third', ErrorCode.KAFKA_STORAGE_ERROR],
      ['third again', ErrorCode.KAFKA_STORAGE_ERROR],
    ])
  })

  it('to repeated batches that are written wait for the watermark in the order of offsets', () => {
    const { queue: produces, responses, answered, callback } = queue()
    produces.stage(batchOf(['a']), -1, callback('one'))
    produces.stage(batchOf(['b']), -1, callback('two'))
    produces.assignOffsets(STAMP)
    produces.written(STAMP, 0)
    produces.park({ callback: callback('one again'), baseOffset: 100, endOffset: 101, logAppendTimeMs: -1 })
    produces.park({ callback: callback('earlier'), baseOffset: 90, endOffset: 95, logAppendTimeMs: -1 })
    for (const watermark of [95, 101, 102]) produces.completeUpTo(watermark, true, 0)
    responses.deliver()
    expect(answered.map(([name]) => name)).toEqual(['earlier', 'one', 'one again', 'two'])
  })
})
