import { ErrorCode, readSmallFile, replaceSmallFile } from '@millrace/base'
import { UNASSIGNED } from '@millrace/metadata'
import { describe, expect, it } from 'vitest'
import type { BrokerReplica } from '../src/replicas/replica.ts'
import { Cluster, eventually, sleep, type TestBroker } from './cluster.ts'

/** Creates three brokers that crashed before learning of a new topic. All are in its ISR, but none has a log. */
async function clusterWithoutLogs(seed: string): Promise<Cluster> {
  const cluster = await Cluster.started(seed, 3)
  for (const id of [1, 2, 3]) cluster.broker(id).kill()
  cluster.controller.createTopic('t', [[1, 2, 3]], { 'min.insync.replicas': '2' })
  expect(cluster.controller.partition('t')).toMatchObject({ leader: 1, isr: [1, 2, 3] })
  return cluster
}

async function serves(cluster: Cluster, value: string): Promise<void> {
  await eventually(async () => expect((await cluster.leader('t').produce('t', [value], -1)).error).toBe(ErrorCode.NONE))
  await cluster.isr('t', [1, 2, 3])
}

function removeDirectory(broker: TestBroker): Promise<void> {
  return new Promise((resolve) => broker.disk.remove('/data/t-0', () => resolve()))
}

/**
 * Simulates a misdirected write: the directory of `u` receives the topic ID of `t`, and the directory of `t` is lost.
 */
function giveIdAway({ disk }: TestBroker): Promise<void> {
  return new Promise((resolve, reject) => {
    readSmallFile(disk, '/data/t-0/partition.metadata', (unread, id) => {
      if (unread !== null || id === null) return reject(unread ?? new Error('no identity'))
      disk.remove('/data/t-0', () =>
        replaceSmallFile(
          disk,
          '/data/u-0',
          'partition.metadata',
          id,
        )((error) => (error === null ? resolve() : reject(error))),
      )
    })
  })
}

describe('a partition whose brokers all restarted before one of them had created its log', () => {
  it('gets a leader when all brokers are back, one after another', async () => {
    await using cluster = await clusterWithoutLogs('blank-one-by-one')
    // Each broker finds at startup that it is in the ISR but has no log. Broker 1 then creates an empty log and follows
    // a leader that is still down.
    for (const id of [1, 2]) await cluster.broker(id).start()
    await sleep(100)
    const { leader, elr, directories } = cluster.controller.partition('t')
    expect({ leader, elr }).toEqual({ leader: 3, elr: [] })
    expect(directories).not.toContain(UNASSIGNED)
    await cluster.broker(3).start()
    await serves(cluster, 'first')
    expect(cluster.controller.partition('t').leaderRecovery).toBe('recovered')
    expect(await cluster.leader('t').read('t')).toEqual(['first'])
  })

  it('gets a leader when all brokers come back together, also a second time', async () => {
    await using cluster = await clusterWithoutLogs('blank-together')
    for (let round = 0; round < 2; round++) {
      await Promise.all([1, 2, 3].map((id) => cluster.broker(id).start()))
      await eventually(() => expect(cluster.controller.partition('t').leader).not.toBe(-1))
      if (round === 0) for (const id of [1, 2, 3]) cluster.broker(id).kill()
    }
    await serves(cluster, 'first')
  })

  it('has no leader while one of the brokers is missing', async () => {
    await using cluster = await clusterWithoutLogs('blank-one-away')
    for (const id of [1, 2, 3]) cluster.controller.fence(id)
    expect(cluster.controller.partition('t')).toMatchObject({ leader: -1, elr: [2, 3] })
    for (const id of [1, 2]) await cluster.broker(id).start()
    const waiting = { leader: -1, isr: [], elr: [3] }
    await eventually(() =>
      expect(cluster.controller.partition('t').directories.filter((directory) => directory === UNASSIGNED).length).toBe(
        2,
      ),
    )
    await sleep(100)
    expect(cluster.controller.partition('t')).toMatchObject(waiting)
    // Brokers 1 and 2 have reported that their replicas are empty. The controller must remember this when they restart.
    for (const id of [1, 2]) cluster.broker(id).kill()
    for (const id of [1, 2]) await cluster.broker(id).start()
    expect(cluster.controller.partition('t')).toMatchObject(waiting)
    await cluster.broker(3).start()
    await serves(cluster, 'first')
  })

  it('gets a leader from the next controller if the first one has lost the reports', async () => {
    await using cluster = await clusterWithoutLogs('blank-deaf')
    for (const id of [1, 2, 3]) cluster.controller.fence(id)
    cluster.controller.deaf = true
    const starting = [1, 2, 3].map((id) => cluster.broker(id).start())
    await eventually(() =>
      expect(cluster.controller.received.filter(({ kind }) => kind === 'quarantined').length).toBeGreaterThan(1),
    )
    await sleep(100)
    // Brokers don't serve before the controller has removed them from the ISR.
    for (const id of [2, 3]) expect(cluster.controller.image.brokers.get(id)?.fenced).toBe(true)
    cluster.controller.deaf = false
    cluster.controller.dropAll()
    await Promise.all(starting)
    await serves(cluster, 'first')
  })
})

describe('a partition with records', () => {
  it('waits for the only replica with records if the others have lost their directories', async () => {
    await using cluster = await Cluster.started('blank-but-one', 3)
    await cluster.topic('t', [1, 2, 3], { 'min.insync.replicas': '2' })
    expect((await cluster.leader('t').produce('t', ['kept'], -1)).error).toBe(ErrorCode.NONE)
    for (const id of [1, 2, 3]) cluster.broker(id).kill()
    for (const id of [3, 1, 2]) cluster.controller.fence(id)
    for (const id of [1, 2]) await removeDirectory(cluster.broker(id))
    for (const id of [1, 2]) await cluster.broker(id).start()
    await sleep(100)
    expect(cluster.controller.partition('t')).toMatchObject({ leader: -1, isr: [], elr: [] })
    expect(cluster.controller.partition('t').directories[2]).not.toBe(UNASSIGNED)
    await cluster.broker(3).start()
    await sleep(100)
    // The only replica with records left the ISR first, so only an unclean election can make it the leader.
    expect(cluster.controller.partition('t').leader).toBe(-1)
    const partitions = [{ topic: 't', partition: 0 }]
    cluster.controller.decide({ kind: 'electLeaders', election: 'unclean', partitions })
    await eventually(async () => expect(await cluster.broker(3).read('t')).toEqual(['kept']))
    await cluster.isr('t', [1, 2, 3])
  })

  it('is led by another replica if an unclean election chooses one with a damaged log', async () => {
    await using cluster = await Cluster.started('damaged-first', 3)
    await cluster.topic('t', [1, 2, 3])
    expect((await cluster.leader('t').produce('t', ['kept'], -1)).error).toBe(ErrorCode.NONE)
    for (const id of [2, 3]) cluster.broker(id).kill()
    for (const id of [2, 3]) cluster.controller.fence(id)
    const damaged = cluster.broker(1).replica('t') as BrokerReplica
    damaged.quarantined('bit rot')
    await eventually(() => expect(cluster.controller.partition('t')).toMatchObject({ leader: -1, isr: [], elr: [] }))
    for (const id of [2, 3]) await cluster.broker(id).start()
    const partitions = [{ topic: 't', partition: 0 }]
    cluster.controller.decide({ kind: 'electLeaders', election: 'unclean', partitions })
    await cluster.isr('t', [1, 2, 3])
    expect(cluster.controller.partition('t').leader).toBe(2)
    expect(await cluster.leader('t').read('t')).toEqual(['kept'])
  })

  it('does not elect the last leader if that has lost its directory', async () => {
    const flushMode = 'pagecache'
    await using cluster = await Cluster.started('blank-last-leader', 3, { flushMode })
    await cluster.topic('t', [1, 2, 3], { 'min.insync.replicas': '2' })
    expect((await cluster.leader('t').produce('t', ['kept'], -1)).error).toBe(ErrorCode.NONE)
    const last = cluster.controller.partition('t').leader
    const others = [1, 2, 3].filter((id) => id !== last)
    for (const id of [1, 2, 3]) cluster.broker(id).kill()
    for (const id of [...others, last]) cluster.controller.fence(id)
    await removeDirectory(cluster.broker(last))
    await Promise.all([1, 2, 3].map((id) => cluster.broker(id).start({ flushMode })))
    await sleep(100)
    expect(cluster.controller.partition('t')).toMatchObject({ leader: -1, isr: [], elr: [], lastKnownElr: [] })
    const partitions = [{ topic: 't', partition: 0 }]
    cluster.controller.decide({ kind: 'electLeaders', election: 'unclean', partitions })
    await cluster.isr('t', [1, 2, 3])
    expect(await cluster.leader('t').read('t')).toEqual(['kept'])
  })
})

it('a directory with the topic id of another topic is not used', async () => {
  await using cluster = await Cluster.started('swapped-id', 3)
  for (const topic of ['t', 'u']) {
    await cluster.topic(topic, [1, 2, 3])
    expect((await cluster.leader(topic).produce(topic, [`of ${topic}`], -1)).error).toBe(ErrorCode.NONE)
  }
  const broker = cluster.broker(2)
  // Stop cleanly, so that no journal remains from which the log could be restored.
  await broker.stop()
  await giveIdAway(broker)
  await broker.start()
  // Topic `u` gets a new log once its old directory has been moved aside.
  for (const topic of ['t', 'u']) await cluster.isr(topic, [1, 2, 3])
  cluster.broker(1).kill()
  cluster.controller.fence(1)
  for (const topic of ['t', 'u']) {
    await eventually(() => expect([2, 3]).toContain(cluster.controller.partition(topic).leader))
    await eventually(async () => expect(await cluster.leader(topic).read(topic)).toEqual([`of ${topic}`]))
  }
  // Kill the remaining broker too, so that reads must come from broker 2's replica.
  cluster.broker(3).kill()
  cluster.controller.fence(3)
  await eventually(() => expect(cluster.controller.partition('t').leader).toBe(2))
  await eventually(async () => expect(await broker.read('t')).toEqual(['of t']))
})
