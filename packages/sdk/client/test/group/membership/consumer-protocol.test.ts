import { ErrorCode } from '@millrace/base'
import {
  ConsumerGroupHeartbeatApi,
  type ConsumerGroupHeartbeatRequest,
  MetadataApi,
  OffsetFetchApi,
} from '@millrace/protocol'
import { describe, expect, it, vi } from 'vitest'
import { FakeCluster } from '../../fake-cluster.ts'
import { within } from '../../promises.ts'
import { ScriptedGroup } from '../scripted-group.ts'

describe('a member of a group in which the coordinator assigns the partitions', () => {
  it('receives its assignment again after a lost response', async () => {
    await using cluster = await FakeCluster.with('orders', 2)
    const group = ScriptedGroup.on(cluster)
    group.assign([0])
    const consumer = cluster.client().consumer({ group: 'billing', topics: ['orders'] })
    const running = consumer.run(() => undefined)
    await expect.poll(() => consumer.assignment).toHaveLength(1)
    group.losesAnswer = true
    group.assign([0, 1])
    await expect.poll(() => consumer.assignment).toHaveLength(2)
    await consumer.close()
    await running
  })

  it('acknowledges the revocation of a partition that it has not started', async () => {
    await using cluster = await FakeCluster.with('orders', 2)
    cluster.script(OffsetFetchApi, () => 'close', Number.POSITIVE_INFINITY)
    const group = ScriptedGroup.on(cluster)
    group.assign([0])
    const consumer = cluster.client().consumer({ group: 'billing', topics: ['orders'] })
    void consumer.run(() => undefined)
    await expect.poll(() => consumer.assignment).toHaveLength(1)
    group.assign([0, 1])
    await expect.poll(() => group.claimed).toEqual([0, 1])
    expect(consumer.assignment).toHaveLength(1)
    group.assign([0])
    await expect.poll(() => group.claimed).toEqual([0])
  })

  it('says why a classic group cannot take it, and asks again after a while', async () => {
    await using cluster = await FakeCluster.with('orders')
    const warn = vi.spyOn(cluster.time.world, 'warn').mockReturnValue()
    const askedAt: number[] = []
    const refusal = { errorCode: ErrorCode.GROUP_ID_NOT_FOUND, errorMessage: 'its members are not consumers' }
    const nothing = { throttleTimeMs: 0, memberId: null, memberEpoch: 0, heartbeatIntervalMs: 0, assignment: null }
    cluster.script(ConsumerGroupHeartbeatApi, () => (askedAt.push(cluster.time.now()), { ...nothing, ...refusal }), 2)
    ScriptedGroup.on(cluster)
    cluster.time.hurry()
    const consumer = cluster.client().consumer({ group: 'billing', topics: ['orders'] })
    const running = consumer.run(() => undefined)
    await expect.poll(() => consumer.assignment).toHaveLength(1)
    expect(askedAt[1]).toBeGreaterThan((askedAt[0] as number) + 500)
    expect(warn.mock.calls).toEqual([['MILLRACE_GROUP_REFUSES', expect.stringContaining(refusal.errorMessage)]])
    await consumer.close()
    await running
  })

  it('reads the known topics while a broker does not know another topic', async () => {
    await using cluster = await FakeCluster.start()
    for (const topic of ['orders', 'returns']) {
      cluster.topic(topic)
      cluster.write(topic, 0, 'a')
    }
    let isHidden = true
    const unknown = { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, partitions: [] }
    cluster.alterTopics(({ name }) => (isHidden && name === 'returns' ? unknown : {}), Number.POSITIVE_INFINITY)
    ScriptedGroup.on(cluster)
    const seen: string[] = []
    const consumer = cluster.client().consumer({ group: 'billing', topics: ['orders', 'returns'] })
    const running = consumer.run(({ topic }) => void seen.push(topic))
    await expect.poll(() => seen).toEqual(['orders'])
    cluster.time.hurry()
    isHidden = false
    await expect.poll(() => seen).toEqual(['orders', 'returns'])
    await consumer.close()
    await running
  })

  it('goes on when a topic is deleted while it gives partitions up', async () => {
    await using cluster = await FakeCluster.start()
    for (const topic of ['orders', 'returns']) cluster.topic(topic, 2)
    cluster.write('orders', 1, 'a')
    const group = ScriptedGroup.on(cluster)
    const consumer = cluster
      .client({ metadataMaxAgeMs: 10 })
      .consumer({ group: 'billing', topics: ['orders', 'returns'] })
    const handling = Promise.withResolvers<void>()
    const handled = Promise.withResolvers<void>()
    const running = consumer.run(() => {
      handling.resolve()
      return handled.promise
    })
    await handling.promise
    group.assign([0])
    const last = (): number | undefined =>
      cluster.seen
        .filter(({ api }) => api === ConsumerGroupHeartbeatApi.name)
        .map(({ request }) => (request as ConsumerGroupHeartbeatRequest).memberEpoch)
        .at(-1)
    await expect.poll(last).toBe(2)
    cluster.topics.delete('returns')
    const requested = cluster.count(MetadataApi)
    await expect.poll(() => cluster.count(MetadataApi)).toBeGreaterThan(requested + 2)
    handled.resolve()
    await expect.poll(() => consumer.assignment).toHaveLength(2)
    await consumer.close()
    await running
  })

  it('leaves when it is closed before it has the answer to its join', async () => {
    await using cluster = await FakeCluster.with('orders')
    cluster.script(ConsumerGroupHeartbeatApi, () => 'silence')
    ScriptedGroup.on(cluster)
    const consumer = cluster.client().consumer({ group: 'billing', topics: ['orders'] })
    const running = consumer.run(() => undefined)
    const epochs = (): readonly number[] =>
      cluster.seen
        .filter(({ api }) => api === ConsumerGroupHeartbeatApi.name)
        .map(({ request }) => (request as ConsumerGroupHeartbeatRequest).memberEpoch)
    await expect.poll(epochs).toEqual([0])
    await within(5_000, consumer.close())
    await running
    expect(epochs()).toContain(-1)
    expect(epochs().lastIndexOf(0)).toBe(0)
  })

  it.each(['loads', 'is silent'])('closes soon while its first coordinator %s', async (how) => {
    await using cluster = await FakeCluster.with('orders')
    const nothing = { throttleTimeMs: 0, memberId: '', memberEpoch: 0, heartbeatIntervalMs: 0, assignment: null }
    const loading = { ...nothing, errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, errorMessage: null }
    const answer = how === 'loads' ? loading : 'silence'
    cluster.script(ConsumerGroupHeartbeatApi, () => answer, Number.POSITIVE_INFINITY)
    cluster.coordinateGroups()
    const consumer = cluster.client().consumer({ group: 'billing', topics: ['orders'] })
    const running = consumer.run(() => undefined)
    await expect.poll(() => cluster.count(ConsumerGroupHeartbeatApi)).toBeGreaterThan(0)
    cluster.time.hurry()
    await within(1_000, consumer.close())
    await running
  })

  it('says that it waits while another member has its instance id', async () => {
    await using cluster = await FakeCluster.with('orders', 1)
    const refused = { throttleTimeMs: 0, memberId: null, memberEpoch: 0, heartbeatIntervalMs: 0, assignment: null }
    const inUse = { ...refused, errorCode: ErrorCode.UNRELEASED_INSTANCE_ID, errorMessage: 'in use' }
    cluster.script(ConsumerGroupHeartbeatApi, () => inUse, 2)
    ScriptedGroup.on(cluster)
    const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
    const consumer = cluster.client().consumer({ group: 'billing', topics: ['orders'], instanceId: 'host-1' })
    cluster.time.hurry()
    const running = consumer.run(() => undefined)
    await expect.poll(() => consumer.assignment).toHaveLength(1)
    await consumer.close()
    await running
    const messages = warn.mock.calls.map(([message]) => message)
    warn.mockRestore()
    expect(messages).toEqual([
      expect.stringMatching(/^group billing: another member with the instanceId "host-1" has not left[^]*its own/),
    ])
  })
})
