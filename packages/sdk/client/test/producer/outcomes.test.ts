import { ErrorCode } from '@millrace/base'
import { ProduceApi } from '@millrace/protocol'
import { describe, expect, it } from 'vitest'
import { AbortError, type DeliveryReport, type SendAllError, type SendError } from '../../src/index.ts'
import { refusing } from '../fake-answers.ts'
import { FakeCluster } from '../fake-cluster.ts'
import { failureOf, within } from '../promises.ts'

const TOPIC = 'orders'

describe('delivery reports', () => {
  it('have the record and its position, or its error', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const reports: DeliveryReport[] = []
    const producer = cluster.client().producer({ onDelivery: (report) => void reports.push(report) })
    const records = [
      { topic: TOPIC, value: 'a' },
      { topic: TOPIC, value: 5 as never },
      { topic: TOPIC, value: 'b' },
    ]
    for (const record of records) expect(producer.write(record)).toBe(true)
    expect(reports).toEqual([])
    await producer.flush()
    const of = (record: unknown): DeliveryReport | undefined => reports.find((report) => report.record === record)
    expect(reports).toHaveLength(3)
    expect(of(records[0])).toMatchObject({ sent: { topic: TOPIC, partition: 0, offset: 0 }, error: null })
    expect(of(records[1])).toMatchObject({ sent: null, error: { name: 'TypeError', maybeWritten: false } })
    expect(of(records[2])).toMatchObject({ sent: { offset: 1 }, error: null })
  })

  it('need a function that receives them', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const producer = cluster.client().producer()
    expect(() => producer.write({ topic: TOPIC, value: 'a' })).toThrow('producer.write requires an onDelivery callback')
  })
})

describe('the error of a record', () => {
  it.each([
    ['close', true],
    [refusing(ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND), true],
    [refusing(ErrorCode.NOT_ENOUGH_REPLICAS), false],
    [refusing(ErrorCode.TOPIC_AUTHORIZATION_FAILED), false],
  ] as const)('tells whether it may have been written (%s, %s)', async (reply, maybeWritten) => {
    await using cluster = await FakeCluster.with(TOPIC)
    const producer = cluster.client().producer({ lingerMs: 0, deliveryTimeoutMs: 2_000 })
    // Warm up the producer, so that the next record is sent before its delivery timeout.
    await producer.send({ topic: TOPIC, value: 'first' })
    cluster.script(ProduceApi, typeof reply === 'function' ? reply : () => reply, 1_000)
    cluster.time.hurry()
    expect(await failureOf<SendError>(producer.send({ topic: TOPIC, value: 'a' }))).toMatchObject({ maybeWritten })
  })

  it('has maybeWritten set per batch when the producer is closed', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.script(ProduceApi, () => 'silence', 1_000)
    const producer = cluster.client().producer({ lingerMs: 0 })
    const first = failureOf<SendError>(producer.send({ topic: TOPIC, value: 'sent' }))
    await expect.poll(() => cluster.count(ProduceApi)).toBe(1)
    const second = failureOf<SendError>(producer.send({ topic: TOPIC, value: 'waiting' }))
    await producer.close({ timeoutMs: 10 })
    expect([(await first).maybeWritten, (await second).maybeWritten]).toEqual([true, false])
  })
})

describe('back-pressure', () => {
  it('shows in writable and write, and drained waits for free space', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const held = Promise.withResolvers<'pass'>()
    cluster.script(ProduceApi, () => held.promise)
    let reports = 0
    const producer = cluster.client().producer({ lingerMs: 0, bufferBytes: 2_000, onDelivery: () => void reports++ })
    let written = 1
    while (producer.write({ topic: TOPIC, value: 'x'.repeat(100) })) written++
    expect(written).toBeLessThan(12)
    expect(producer.writable).toBe(false)
    await expect.poll(() => producer.stats.recordsInFlight).toBe(written)
    expect(producer.stats.bufferedRecords).toBe(written)
    expect(producer.stats.bufferedBytes).toBeGreaterThanOrEqual(2_000)
    let isDrained = false
    const drained = producer.drained().then(() => (isDrained = true))
    await new Promise((resolve) => setImmediate(resolve))
    expect(isDrained).toBe(false)
    held.resolve('pass')
    await drained
    expect(producer.writable).toBe(true)
    await producer.flush()
    expect(reports).toBe(written)
    await producer.drained()
  })

  it('ends when the producer is closed', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.script(ProduceApi, () => 'silence', 1_000)
    const producer = cluster.client().producer({ bufferBytes: 1, onDelivery: () => undefined })
    expect(producer.write({ topic: TOPIC, value: 'a' })).toBe(false)
    const drained = producer.drained()
    await producer.close({ timeoutMs: 10 })
    await within(1_000, drained)
  })
})

describe('a signal', () => {
  it('withdraws records that were not sent, wherever they wait', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const producer = cluster.client().producer({ lingerMs: 60_000, bufferBytes: 600 })
    await Promise.all([producer.send({ topic: TOPIC, value: 'first' }), producer.flush()])
    const stop = new AbortController()
    const { signal } = stop
    // One record waits for topic metadata, some wait in a batch, and the rest wait for buffer space.
    const unknown = producer.send({ topic: 'nowhere', value: 'x' }, { signal })
    const sent = Array.from({ length: 10 }, (_, at) => {
      const record = { topic: TOPIC, value: `r${at}` }
      return at % 2 === 0 ? producer.send(record) : producer.send(record, { signal })
    })
    expect(producer.writable).toBe(false)
    stop.abort(new Error('enough'))
    for (const promise of [unknown, ...sent.filter((_, at) => at % 2 === 1)]) {
      const error = await failureOf<SendError>(promise)
      expect(error).toBeInstanceOf(AbortError)
      expect(error).toMatchObject({ code: 'ABORT_ERR', cause: { message: 'enough' }, maybeWritten: false })
    }
    expect(await failureOf<SendError>(producer.send({ topic: TOPIC, value: 'late' }, { signal }))).toBeInstanceOf(
      AbortError,
    )
    await Promise.all([producer.close(), ...sent.filter((_, at) => at % 2 === 0)])
    expect(cluster.values(TOPIC)).toEqual(['first', 'r0', 'r2', 'r4', 'r6', 'r8'])
  })

  it('lets a flush end when all records of a batch are withdrawn', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const producer = cluster.client().producer({ lingerMs: 60_000 })
    const first = producer.send({ topic: TOPIC, value: 'first' })
    await Promise.all([producer.flush(), first])
    const stop = new AbortController()
    const records = ['a', 'b'].map((value) => ({ topic: TOPIC, value }))
    const failed = failureOf<SendError>(producer.sendAll(records, { signal: stop.signal }))
    const flushed = producer.flush()
    stop.abort()
    await within(1_000, flushed)
    const { outcomes } = (await failed) as unknown as SendAllError
    expect(outcomes.map((outcome) => (outcome as Error).name)).toEqual(['AbortError', 'AbortError'])
    expect(cluster.values(TOPIC)).toEqual(['first'])
    expect(producer.stats).toEqual({ bufferedBytes: 0, bufferedRecords: 0, recordsInFlight: 0 })
  })

  it('does not change the result of a record that was sent', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const stop = new AbortController()
    cluster.script(ProduceApi, () => {
      stop.abort()
      return 'close'
    })
    const producer = cluster.client().producer({ lingerMs: 0 })
    expect(await producer.send({ topic: TOPIC, value: 'a' }, { signal: stop.signal })).toMatchObject({ offset: 0 })
  })

  it('withdraws records that the broker has refused and that wait for the next attempt', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const producer = cluster.client().producer({ lingerMs: 0 })
    cluster.script(ProduceApi, refusing(ErrorCode.NOT_ENOUGH_REPLICAS), 1_000)
    const controllers = [new AbortController(), new AbortController()]
    const gone = controllers.map(({ signal }, at) =>
      failureOf<SendError>(producer.send({ topic: TOPIC, value: `gone ${at}` }, { signal })),
    )
    const kept = producer.send({ topic: TOPIC, value: 'kept' })
    for (const [at, controller] of controllers.entries()) {
      const before = cluster.count(ProduceApi)
      await expect.poll(() => cluster.count(ProduceApi)).toBeGreaterThan(before)
      controller.abort()
      expect(await within(2_000, gone[at] as Promise<SendError>)).toMatchObject({ name: 'AbortError' })
    }
    cluster.forgetScripts()
    expect(await kept).toMatchObject({ offset: 0 })
    await producer.send({ topic: TOPIC, value: 'next' })
    expect(cluster.values(TOPIC)).toEqual(['kept', 'next'])
  })

  it('must be an AbortSignal', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const sent = cluster
      .client()
      .producer()
      .send({ topic: TOPIC, value: 'a' }, { signal: 'now' as never })
    await expect(sent).rejects.toThrow('producer.send: signal must be an AbortSignal, not "now"')
  })
})

it('sendAll fails the holes of a sparse array, and sends the other records', async () => {
  await using cluster = await FakeCluster.with('t')
  const records = Object.assign([], { 1: { topic: 't', value: 'x' } })
  await expect(cluster.client().producer().sendAll(records)).rejects.toMatchObject({
    outcomes: [{ name: 'TypeError' }, { offset: 0 }],
  })
})

it('by default, the sends of one turn share a request, which waits for no timer', async () => {
  await using cluster = await FakeCluster.with('t')
  // With a clock that stands still, a batch that lingers would never become due.
  const producer = cluster.client({}, { now: () => 0 }).producer()
  await Promise.all(['a', 'b', 'c'].map((value) => producer.send({ topic: 't', value })))
  expect(cluster.count(ProduceApi)).toBe(1)
})
