import { HeartbeatApi, ProduceApi } from '@millrace/protocol'
import { describe, expect, it } from 'vitest'
import type { Cluster } from '../../src/cluster/cluster.ts'
import { ConnectionPool } from '../../src/cluster/connection-pool.ts'
import { Coordinators } from '../../src/cluster/coordinators.ts'
import { LATEST, listOffsets } from '../../src/cluster/list-offsets.ts'
import { sleep } from '../../src/world.ts'
import { generationOf, ModelCluster, TOPIC, topicIdOf } from './model-cluster.ts'

const SILENT = { delayMs: Number.POSITIVE_INFINITY }
/** A time limit far below the client's timeouts. */
const SOON_MS = 20_000
const SESSION_MS = 9_000
const SEEDS = 40
const ROUNDS = 4

/**
 * Returns two functions, which send a request to the partition leader and to the group coordinator. Each resolves when
 * the correct broker has responded.
 */
function workOf(client: Cluster): { readonly atLeader: () => Promise<unknown>; atCoordinator: () => Promise<unknown> } {
  const options = { pool: new ConnectionPool(client.options), committedOnly: false, signal: client.signal }
  const coordinators = new Coordinators(client, new ConnectionPool(client.options))
  const heartbeat = { groupId: 'billing', generationId: 1, memberId: 'me', groupInstanceId: null }
  return {
    atLeader: () => listOffsets(client, [{ topic: TOPIC, partition: 0, timestamp: LATEST }], options),
    atCoordinator: () => coordinators.send('billing', HeartbeatApi, heartbeat, { timeoutMs: 600_000 }),
  }
}

/** Fails the test as soon as the client replaces its metadata with an older version. */
function forbidOlderMetadata(model: ModelCluster, client: Cluster): void {
  let seen = { generation: 0, epoch: 0 }
  model.check = () => {
    const known = client.cachedTopic(TOPIC)
    if (known === null) {
      if (seen.generation === model.view.generation) throw new Error('the client has dropped the present topic')
      return
    }
    const now = { generation: generationOf(known.topicId), epoch: known.partitions[0]?.leaderEpoch ?? -1 }
    if (now.generation < seen.generation || (now.generation === seen.generation && now.epoch < seen.epoch))
      throw new Error(`the client went back from ${JSON.stringify(seen)} to ${JSON.stringify(now)}`)
    seen = now
  }
}

/**
 * Makes one broker fail by isolating, silencing or stopping it, and moves its leader and coordinator roles to other
 * brokers. The topic may also be recreated before or after the failure.
 */
function failOne(model: ModelCluster, brokers: readonly number[]): void {
  const victim = model.pick([model.view.leader, model.view.coordinator, model.pick(brokers)])
  const others = brokers.filter((id) => id !== victim)
  const recreated = (): object => ({ generation: model.view.generation + 1, epoch: 0, exists: true })
  model.faults.clear()
  model.change({ brokers, ...model.pick([{}, {}, recreated(), { exists: false }]) })
  model.faults.set(victim, model.pick([{ view: model.view }, { view: model.view }, SILENT, { isDown: true }]))
  model.change({ leader: model.pick(others), coordinator: model.pick(others) })
  // The other brokers keep listing the failed broker until its session expires.
  model.world.after(model.pick([0, SESSION_MS]), () => model.change({ brokers: others }))
  model.change(model.view.exists && model.random() < 0.7 ? { epoch: model.view.epoch + 1 } : recreated())
}

async function runSeed(seed: number): Promise<void> {
  const brokers = [1, 2, 3, 4].slice(0, 2 + (seed % 3))
  const model = new ModelCluster(brokers, seed)
  const first = model.pick(brokers)
  const client = model.client([first, ...brokers.filter((id) => id !== first)])
  const { atLeader, atCoordinator } = workOf(client)
  forbidOlderMetadata(model, client)
  for (let round = 0; round < ROUNDS; round++) {
    failOne(model, brokers)
    const work = model.pick([[atLeader], [atCoordinator], [atLeader, atCoordinator]])
    await model.within(SOON_MS, Promise.all(work.map((begin) => begin())))
    // The client must rotate its metadata requests among the brokers, even if no request fails.
    await model.within(SOON_MS, sleep(model.world, SESSION_MS))
    for (let time = 0; time < brokers.length; time++) await model.within(SOON_MS, client.refresh([TOPIC]))
    expect(client.cachedTopic(TOPIC)?.topicId).toBe(topicIdOf(model.view.generation))
  }
}

it('a client finds leaders and coordinators despite a failed broker, and never reverts to older metadata', async () => {
  for (let seed = 1; seed <= SEEDS; seed++) expect(await runSeed(seed).catch(String), `seed ${seed}`).toBeUndefined()
}, 120_000)

describe('a client', () => {
  it.each([
    ['are gone', { isDown: true }],
    ['are silent', SILENT],
    ['answer with old metadata', null],
  ])('turns to its bootstrap address when all brokers that it knows %s', async (_how, fault) => {
    for (const kind of ['atLeader', 'atCoordinator'] as const) {
      const model = new ModelCluster([1])
      model.aliases.set(9, 1)
      const work = workOf(model.client([9]))[kind]
      await model.within(SOON_MS, work())
      model.faults.set(1, fault ?? { view: model.view })
      model.aliases.set(9, 2)
      model.change({ brokers: [2], leader: 2, epoch: 1, coordinator: 2 })
      await expect(model.within(SOON_MS, work())).resolves.toBeDefined()
    }
  })

  it('follows a bootstrap address to another cluster only when its own is gone', async () => {
    const model = new ModelCluster([1])
    const client = model.client([1, 2])
    model.faults.set(2, { view: { ...model.view, clusterId: 'other', brokers: [2], generation: 7, leader: 2 } })
    for (let time = 0; time < 4; time++) {
      await model.within(SOON_MS, client.refresh([TOPIC]))
      expect(client.leader(TOPIC, 0)).toBe(1)
    }
    model.faults.set(1, { isDown: true })
    await model.within(SOON_MS, client.refresh([TOPIC]))
    expect(client.leader(TOPIC, 0)).toBe(2)
  })

  it('does not wait for silent bootstrap addresses', async () => {
    const model = new ModelCluster([4])
    for (const port of [1, 2, 3]) model.faults.set(port, SILENT)
    expect(await model.within(4_000, model.client([1, 2, 3, 4]).topic(TOPIC))).toMatchObject({ name: TOPIC })
  })

  it('reaches a broker that takes many seconds for each answer', async () => {
    const model = new ModelCluster([1])
    model.faults.set(1, { delayMs: 15_000 })
    await expect(model.within(120_000, workOf(model.client([1])).atLeader())).resolves.toHaveLength(1)
  })

  it('accepts a topic ID that it considered outdated if no broker reports another', async () => {
    const model = new ModelCluster([1])
    const client = model.client([1])
    const idAfter = async (generation: number, ms: number): Promise<string | undefined> => {
      model.change({ generation })
      await model.within(ms, sleep(model.world, ms))
      await model.within(SOON_MS, client.refresh([TOPIC]))
      return client.cachedTopic(TOPIC)?.topicId
    }
    await idAfter(2, 0)
    await idAfter(1, 0)
    expect([await idAfter(2, 0), await idAfter(2, 61_000)]).toEqual([topicIdOf(1), topicIdOf(2)])
  })

  it('follows a cluster that was restored with older leader epochs', async () => {
    const model = new ModelCluster([1])
    model.change({ epoch: 7 })
    const { atLeader } = workOf(model.client([1, 2]))
    model.faults.set(2, { isDown: true })
    await model.within(SOON_MS, atLeader())
    model.faults.clear()
    model.faults.set(1, { isDown: true })
    model.change({ brokers: [2], leader: 2, epoch: 3 })
    await expect(model.within(90_000, atLeader())).resolves.toHaveLength(1)
  })

  it('does not end a slow request because a look-up waits behind it', async () => {
    const model = new ModelCluster([1])
    const client = model.client([1])
    const pool = new ConnectionPool(client.options)
    const connection = await model.within(SOON_MS, pool.connect({ host: 'model', port: 1 }))
    model.faults.set(1, { delayMs: 8_000 })
    const slow = connection.send(HeartbeatApi, { groupId: 'g', generationId: 1, memberId: 'me', groupInstanceId: null })
    model.faults.clear()
    const found = new Coordinators(client, pool).queryOne('billing', async () => 'found')
    await expect(model.within(SOON_MS, Promise.all([slow, found]))).resolves.toMatchObject([{ errorCode: 0 }, 'found'])
  })

  it('gives up a request that expects no response if the broker does not read it', async () => {
    const model = new ModelCluster([1])
    const pool = new ConnectionPool(model.client([1], { requestTimeoutMs: 2_000 }).options)
    const connection = await model.within(SOON_MS, pool.connect({ host: 'model', port: 1 }))
    model.faults.set(1, SILENT)
    const sent = connection.sendOnly(ProduceApi, { transactionalId: null, acks: 0, timeoutMs: 0, topicData: [] })
    await expect(model.within(2_000, sent)).rejects.toThrow('did not read the Produce request within 2000 ms')
  })
})
