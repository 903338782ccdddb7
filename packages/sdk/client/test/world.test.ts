import { MetadataApi, OffsetCommitApi, ProduceApi } from '@millrace/protocol'
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'
import { createClientIn } from '../src/client.ts'
import { PROCESS } from '../src/process-world.ts'
import type { ClientWorld } from '../src/world.ts'
import { FakeCluster } from './fake-cluster.ts'
import { ScriptedGroup } from './group/scripted-group.ts'
import { within } from './promises.ts'

const TOPIC = 'orders'
const forever = Number.POSITIVE_INFINITY

/** Long enough to notice a timer overflow: Node fires a timer after 1 ms if its delay is too large. */
const A_WHILE_MS = 50

const LINGER_MS = 3_600_000

/** Returns a `ClientWorld` that skips its clock forward instead of waiting for the linger timer. */
function hurriedWorld(): ClientWorld {
  let aheadMs = 0
  return {
    ...PROCESS,
    now: () => PROCESS.now() + aheadMs,
    after: (ms, run) => {
      if (ms < LINGER_MS / 2 || ms > 1.5 * LINGER_MS) return PROCESS.after(ms, run)
      return PROCESS.after(1, () => {
        aheadMs += ms
        run()
      })
    },
  }
}

it('clients of one process have clocks and timers of their own', async () => {
  await using cluster = await FakeCluster.with(TOPIC)
  const bootstrap = [`127.0.0.1:${cluster.ports[0]}`]
  await using calm = createClientIn({ ...PROCESS, wallMs: () => 1_000 }, { bootstrap })
  await using hurried = createClientIn({ ...hurriedWorld(), wallMs: () => 2_000 }, { bootstrap })
  const [slow, quick] = [calm, hurried].map((client) =>
    client.producer({ lingerMs: LINGER_MS, deliveryTimeoutMs: 3 * LINGER_MS }),
  )
  const sent = [slow, quick].map((producer) => producer?.send({ topic: TOPIC, value: 'one' }))
  expect((await sent[1])?.timestamp).toBe(2_000)
  expect(slow?.stats.bufferedRecords).toBe(1)
  await slow?.flush()
  expect((await sent[0])?.timestamp).toBe(1_000)
})

describe('Infinity means no time limit', () => {
  it('for connections, requests and the age of metadata', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const client = cluster.client({ connectTimeoutMs: forever, requestTimeoutMs: forever, metadataMaxAgeMs: forever })
    cluster.script(ProduceApi, () => sleep(A_WHILE_MS, 'pass' as const))
    expect(await client.producer({ requestTimeoutMs: forever }).send({ topic: TOPIC, value: 'x' })).toMatchObject({
      offset: 0,
    })
  })

  it('for the fetches of a consumer', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const client = cluster.client()
    await client.producer().send({ topic: TOPIC, value: 'x' })
    const options = { maxWaitMs: forever, prefetchBytes: forever, maxPartitionBytes: forever }
    for await (const { offset } of client.consumer({ assign: [{ topic: TOPIC }], ...options })) {
      expect(offset).toBe(0)
      break
    }
  })

  it('for closing a producer', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const producer = cluster.client().producer()
    cluster.script(ProduceApi, () => sleep(A_WHILE_MS, 'pass' as const))
    const sent = producer.send({ topic: TOPIC, value: 'x' }).catch((error: unknown) => error)
    await producer.close({ timeoutMs: forever })
    expect(await sent).toMatchObject({ offset: 0 })
  })

  it('for the commits of a group, and the search for new topics', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    ScriptedGroup.on(cluster)
    const client = cluster.client({ metadataMaxAgeMs: forever })
    const options = { commitIntervalMs: forever, sessionTimeoutMs: forever, rebalanceTimeoutMs: forever }
    const consumer = client.consumer({ group: 'billing', topics: [/ord.*/], ...options })
    const running = consumer.run(() => undefined)
    await expect.poll(() => consumer.assignment.length).toBe(1)
    const requested = cluster.count(MetadataApi)
    await sleep(A_WHILE_MS)
    expect(cluster.count(MetadataApi) - requested).toBeLessThan(5)
    expect(cluster.count(OffsetCommitApi)).toBe(0)
    await consumer.close()
    await running
  })
})

describe('closing a group consumer', () => {
  it.each([forever, 1_000.5, 'soon'])('succeeds with a timeout of %s', async (timeoutMs) => {
    await using cluster = await FakeCluster.with(TOPIC)
    ScriptedGroup.on(cluster)
    const consumer = cluster.client().consumer({ group: 'billing', topics: [TOPIC] })
    const running = consumer.run(() => undefined)
    await expect.poll(() => consumer.assignment.length).toBe(1)
    await within(2_000, consumer.close({ timeoutMs: timeoutMs as number }))
    await running
  })
})
