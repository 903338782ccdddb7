import { ErrorCode } from '@millrace/base'
import { encodeBatch } from '@millrace/records'
import { expect, test, vi } from 'vitest'
import { DependencyError, type GroupConsumer, type HandlerContext } from '../../src/index.ts'
import { FakeCluster } from '../fake-cluster.ts'
import { ScriptedGroup } from '../group/scripted-group.ts'

const FIRST = { topic: 'orders', partition: 0 }
const OPTIONS = { group: 'billing', topics: ['orders'], stallTimeoutMs: 100 }
const RETRY = { attempts: Number.POSITIVE_INFINITY, delayMs: 5, maxDelayMs: 5 }
const STALLED = { ready: false, live: false, reason: expect.stringContaining('topic orders partition 0 offset 0') }

type Handler = () => Promise<void>

async function loop(items: AsyncIterable<unknown>, handler: Handler): Promise<void> {
  for await (const _ of items) await handler()
}

const MODES = {
  run: (consumer: GroupConsumer, handler: Handler) => consumer.run({ retry: RETRY }, handler),
  runBatches: (consumer: GroupConsumer, handler: Handler) => consumer.runBatches({ retry: RETRY }, handler),
  loop,
  batches: (consumer: GroupConsumer, handler: Handler) => loop(consumer.batches(), handler),
}

async function setUp() {
  const cluster = await FakeCluster.with('orders')
  cluster.append('orders', 0, encodeBatch([{ timestamp: 7, key: null, value: Buffer.from('one') }]))
  const warn = vi.spyOn(cluster.time.world, 'warn').mockReturnValue()
  return Object.assign(cluster, { warn, group: ScriptedGroup.on(cluster) })
}

test.each(Object.entries(MODES))('%s is not live while its handler hangs, unless it is paused', async (_, start) => {
  await using cluster = await setUp()
  const consumer = cluster.client().consumer(OPTIONS)
  expect(consumer.health()).toMatchObject({ ready: false, live: true })
  const mayEnd = Promise.withResolvers<void>()
  const running = start(consumer, () => mayEnd.promise)
  await expect.poll(() => consumer.health()).toEqual(STALLED)
  consumer.pause(FIRST)
  expect(consumer.health()).toMatchObject({ ready: true, live: true })
  consumer.resume(FIRST)
  mayEnd.resolve()
  await cluster.group.heartbeats(10)
  expect(consumer.health()).toEqual({ ready: true, live: true, reason: 'group billing: idle' })
  await Promise.all([consumer.close(), running])
  expect(consumer.health()).toEqual({ ready: false, live: true, reason: 'group billing: closed' })
})

test.each(['run', 'runBatches'] as const)('%s logs a handler that keeps failing, and is not live', async (mode) => {
  await using cluster = await setUp()
  const consumer = cluster.client().consumer(OPTIONS)
  void MODES[mode](consumer, () => Promise.reject(new Error('no such column')))
  await expect.poll(() => consumer.health()).toEqual(STALLED)
  expect(
    cluster.warn.mock.calls.filter(([code]) => code === 'MILLRACE_HANDLER_FAILED').map(([, text]) => text),
  ).toEqual(['group billing, topic orders: attempt 1 at partition 0 offset 0 failed: Error: no such column'])
})

test('a handler that hangs on a lost partition is a stall', async () => {
  await using cluster = await setUp()
  const consumer = cluster.client().consumer(OPTIONS)
  void consumer.run(() => {
    cluster.group.assign([])
    cluster.group.refusal = ErrorCode.UNKNOWN_MEMBER_ID
    return new Promise(() => undefined)
  })
  await expect.poll(() => [consumer.assignment, consumer.health()]).toEqual([[], STALLED])
})

test('a consumer that an error has stopped is not live', async () => {
  await using cluster = await setUp()
  const consumer = cluster.client().consumer(OPTIONS)
  await expect(consumer.run(() => Promise.reject(new Error('bug')))).rejects.toThrow('bug')
  expect(consumer.health()).toEqual({ ready: false, live: false, reason: 'group billing: stopped: bug' })
})

test('a consumer without a group is not live if its loop stops', async () => {
  await using cluster = await setUp()
  const consumer = cluster.client().consumer({ assign: [FIRST], stallTimeoutMs: 100 })
  await consumer[Symbol.asyncIterator]().next()
  await expect.poll(() => consumer.health()).toEqual(STALLED)
})

test.each(['run', 'runBatches'] as const)(
  'a wait in %s uses up no attempt, and hides no hanging call',
  async (mode) => {
    await using cluster = await setUp()
    const consumer = cluster.client().consumer(OPTIONS)
    const errors = [new DependencyError('down'), new Error('invalid'), new DependencyError('down')]
    const attempts: number[] = []
    const options = { retry: { ...RETRY, attempts: 2 } }
    const handler = (_: unknown, { attempt }: HandlerContext): Promise<void> => {
      attempts.push(attempt)
      return errors.length > 0 ? Promise.reject(errors.shift()) : new Promise(() => undefined)
    }
    void (mode === 'run' ? consumer.run(options, handler) : consumer.runBatches(options, handler))
    await expect.poll(() => attempts).toEqual([1, 1, 2, 2])
    await expect.poll(() => consumer.health()).toEqual(STALLED)
    await consumer.close({ timeoutMs: 0 })
  },
)
