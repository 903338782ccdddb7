import { ErrorCode } from '@millrace/base'
import { ConsumerGroupHeartbeatApi, FetchApi } from '@millrace/protocol'
import { encodeBatch } from '@millrace/records'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { type ClientOptions, createClient, type GroupConsumer } from '../src/index.ts'
import { FakeCluster } from './fake-cluster.ts'
import { ScriptedGroup } from './group/scripted-group.ts'
import { within } from './promises.ts'

const TOPIC = 'orders'
const options = { group: 'billing', topics: [TOPIC], commitIntervalMs: 10 }

const unhandled: unknown[] = []
const note = (error: unknown): void => void unhandled.push(error)

beforeEach(() => {
  unhandled.length = 0
  process.on('unhandledRejection', note)
})

afterEach(() => {
  process.off('unhandledRejection', note)
})

/** Returns the unhandled rejections after a short wait, because Node reports them only once the microtasks have run. */
async function rejections(): Promise<readonly unknown[]> {
  await new Promise((resolve) => setTimeout(resolve, 20))
  return unhandled
}

interface Scene extends AsyncDisposable {
  readonly cluster: FakeCluster
  readonly group: ScriptedGroup
  readonly consumer: GroupConsumer
}

async function scene(more: Partial<ClientOptions> = {}): Promise<Scene> {
  const cluster = await FakeCluster.start()
  cluster.topic(TOPIC, 2)
  for (const partition of [0, 1]) cluster.write(TOPIC, partition, 'x')
  const group = ScriptedGroup.on(cluster)
  const consumer = cluster.client(more).consumer(options)
  return { cluster, group, consumer, [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose]() }
}

describe('no promise is rejected without a handler', () => {
  it('when the connections to all brokers break while records are handled', async () => {
    await using at = await scene()
    let handled = 0
    const running = at.consumer.run(() => {
      if (++handled < 3) at.cluster.cut()
    })
    await expect.poll(() => handled).toBeGreaterThanOrEqual(2)
    at.cluster.cut()
    await at.consumer.close()
    await running
    expect(await rejections()).toEqual([])
  })

  it('when the consumer is closed while it joins', async () => {
    await using at = await scene()
    at.group.isSilent = true
    const running = at.consumer.run(() => undefined)
    await expect.poll(() => at.cluster.count(ConsumerGroupHeartbeatApi)).toBe(1)
    await at.consumer.close({ timeoutMs: 50 })
    await running
    expect(await rejections()).toEqual([])
  })

  it('when a handler throws at once, or later', async () => {
    for (const handler of [
      (): never => {
        throw new Error('no such customer')
      },
      (): Promise<never> => Promise.reject(new Error('no such customer')),
    ]) {
      await using at = await scene()
      await expect(at.consumer.run({ concurrency: 2 }, handler)).rejects.toThrow('no such customer')
    }
    expect(await rejections()).toEqual([])
  })

  it('when onRebalance throws at once, or later: the consumer ends with the error', async () => {
    for (const onRebalance of [
      (): never => {
        throw new Error('no room for the state')
      },
      async (): Promise<void> => {
        await Promise.resolve()
        throw new Error('no room for the state')
      },
    ]) {
      await using at = await scene()
      const failing = at.cluster.client().consumer({ ...options, onRebalance })
      await expect(failing.run(() => undefined)).rejects.toThrow('no room for the state')
    }
    expect(await rejections()).toEqual([])
  })

  it('when thousands of waiting records are given up at once', async () => {
    for (const orderBy of ['partition', 'key'] as const) {
      await using cluster = await FakeCluster.with(TOPIC)
      ScriptedGroup.on(cluster)
      const last = 19_999
      const keys = Array.from({ length: last + 1 }, (_, at) => Buffer.from(`${at}`))
      cluster.append(
        TOPIC,
        0,
        encodeBatch(
          keys.map((key) => ({ timestamp: 1, key, value: null })),
          {},
        ),
      )
      const consumer = cluster.client().consumer(options)
      const seen: number[] = []
      await consumer.run({ orderBy }, async ({ topic, partition, offset }) => {
        seen.push(offset)
        if (offset === 0) await consumer.seek({ topic, partition }, { offset: last })
        else void consumer.close()
      })
      expect(seen).toEqual([0, last])
    }
    expect(await rejections()).toEqual([])
  })

  it('when the member is fenced and onRebalance throws', async () => {
    await using at = await scene()
    const onRebalance = ({ reason }: { reason: string }): void => {
      if (reason === 'fenced') throw new Error('the state is gone')
    }
    const consumer = at.cluster.client().consumer({ ...options, onRebalance })
    const running = consumer.run(() => {
      at.group.refusal = ErrorCode.FENCED_MEMBER_EPOCH
    })
    await expect(running).rejects.toThrow('the state is gone')
    expect(await rejections()).toEqual([])
  })

  it('when an iterator is dropped before its records come, and when fetching fails', async () => {
    await using at = await scene()
    at.cluster.script(FetchApi, () => 'close', 3)
    const iterator = at.consumer[Symbol.asyncIterator]()
    void iterator.next()
    void iterator.next()
    at.cluster.cut()
    await at.consumer.close({ timeoutMs: 50 })
    expect(await rejections()).toEqual([])
  })
})

describe('a cluster that cannot be reached', () => {
  it('fails a starting consumer with the last error, its cause and a fix', async () => {
    await using at = await scene()
    await at.cluster[Symbol.asyncDispose]()
    const bootstrap = at.cluster.ports.map((port) => `127.0.0.1:${port}`)
    await using client = createClient({ bootstrap, retryTimeoutMs: 200 })
    await expect(client.consumer(options).run(() => undefined)).rejects.toMatchObject({
      name: 'TimeoutError',
      message: expect.stringMatching(
        /^group billing: did not succeed within 200 ms \(retryTimeoutMs\); last error: could not/,
      ),
      cause: { name: 'ConnectionError' },
      fix: expect.stringContaining('Check that the cluster is running'),
    })
  })

  it('does not stop a consumer that has already joined', async () => {
    await using at = await scene({ retryTimeoutMs: 50, requestTimeoutMs: 50 })
    let handled = 0
    const running = at.consumer.run(() => void handled++)
    await expect.poll(() => handled).toBe(2)
    at.cluster.script(FetchApi, () => 'close', 10)
    at.cluster.time.hurry()
    at.cluster.cut()
    await expect.poll(() => at.cluster.count(FetchApi)).toBeGreaterThan(12)
    at.cluster.write(TOPIC, 0, 'x')
    await expect.poll(() => handled).toBe(3)
    await at.consumer.close()
    await running
  })
})

describe('an aborted signal', () => {
  it('closes what it was passed to, after in-progress records are handled and committed', async () => {
    for (const owner of ['client', 'consumer', 'run'] as const) {
      await using at = await scene()
      const { signal, abort } = controller()
      const client = at.cluster.client(owner === 'client' ? { signal } : {})
      const consumer = client.consumer({ ...options, ...(owner === 'consumer' ? { signal } : {}) })
      let handled = 0
      await within(
        10_000,
        consumer.run(owner === 'run' ? { signal } : {}, async () => {
          abort()
          await new Promise((resolve) => setTimeout(resolve, 20))
          handled++
        }),
      )
      expect(handled).toBe(1)
      expect([...at.group.committed.values()].filter((offset) => offset === 1)).toHaveLength(1)
    }
  })

  it('closes a new consumer immediately, without an error', async () => {
    await using at = await scene()
    const signal = AbortSignal.abort()
    const client = at.cluster.client()
    for await (const record of client.consumer({ ...options, signal })) expect.fail(`got ${record.offset}`)
    for await (const record of client.consumer({ assign: [{ topic: TOPIC }], signal })) expect.fail(`${record.offset}`)
    await client.consumer(options).run({ signal }, () => expect.fail('a record was handled'))
  })
})

function controller(): { readonly signal: AbortSignal; readonly abort: () => void } {
  const aborting = new AbortController()
  return { signal: aborting.signal, abort: () => aborting.abort() }
}
