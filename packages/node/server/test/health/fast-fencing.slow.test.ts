import { ErrorCode } from '@millrace/base'
import { expect, it } from 'vitest'
import { SickCluster } from './sick-cluster.ts'

async function loaded(settings: readonly string[] = [], size = 3, isDedicated = false): Promise<SickCluster> {
  const cluster = await new SickCluster({ seed: 'a', size, isDedicated, settings: () => settings }).start()
  await cluster.load()
  return cluster
}

/** Offers each broker ten records per second with acks=1, and returns the brokers that were fenced meanwhile. */
async function fencedWithin(cluster: SickCluster, ms: number): Promise<number[]> {
  const ids = new Set<number>()
  for (let leftMs = ms; leftMs > 0; leftMs -= 100) {
    cluster.writeWithAcksOne()
    await cluster.pass(100)
    for (const { id, fenced } of cluster.image.brokers.values()) if (fenced) ids.add(id)
  }
  return [...ids].toSorted((a, b) => a - b)
}

it.each([
  ['the controller', 900],
  ['a standby', 1_300],
  ['a standby', 2_400],
])('a link of %s with a round trip of %i ms gets nobody fenced, and loses no record', async (role, ms) => {
  const cluster = await loaded()
  const slow = role === 'the controller' ? cluster.controller : cluster.standbys[0]
  cluster.addRoundTrip(slow, ms)
  expect(await fencedWithin(cluster, 13_000)).toEqual([])
  cluster.addRoundTrip(slow, -ms)
  expect(await fencedWithin(cluster, 4_000)).toEqual([])
  expect(cluster.lostRecords).toBe(0)
})

it('a controller that is cut off for less than its election timeout fences nobody', async () => {
  const cluster = await loaded(['controller.quorum.election.timeout.ms=5000'])
  const { controller, standbys } = cluster
  cluster.links('cut', controller)
  await cluster.pass(3_000)
  cluster.links('heal', controller)
  await cluster.pass(6_000)
  expect(standbys.map((id) => cluster.partition(id - 1).leaderEpoch)).toEqual([0, 0])
})

it.each([
  ['all nodes', 22],
  ['the controller', 42],
])('a leader that is cut off from %s soon stops acknowledging acks=1 records', async (peers, maxLost) => {
  const cluster = await loaded()
  const [leader] = cluster.standbys
  cluster.links('cut', leader, peers === 'all nodes' ? undefined : [cluster.controller])
  expect(await fencedWithin(cluster, 6_000)).toEqual([leader])
  cluster.links('heal', leader)
  await fencedWithin(cluster, 6_000)
  // The count includes the unacknowledged records of the steady producer, which lie between the others.
  expect(cluster.lostRecords).toBeLessThanOrEqual(maxLost)
})

it.each([[[5]], [[5, 6]]])('the last broker answers all acks=1 writes after %j have vanished', async (gone) => {
  const cluster = await loaded([], 4 + gone.length, true)
  cluster.stopLoad()
  for (const id of gone) cluster.links('cut', id)
  expect(await fencedWithin(cluster, gone.length === 1 ? 4_000 : 11_000)).toEqual(gone)
  // A producer would send a record again after any other outcome, although it is in the log.
  const clear = new Set<ErrorCode | null>([ErrorCode.NONE, ErrorCode.NOT_ENOUGH_REPLICAS])
  expect(cluster.acksOneWrites.filter(({ broker, error }) => broker === 4 && !clear.has(error))).toHaveLength(0)
})

it('a leader that hears most brokers guards acks=1 records if it loses its followers and dedicated controllers', async () => {
  const cluster = await loaded([], 8, true)
  cluster.links('cut', 4, [1, 2, 3, 5, 6])
  expect(await fencedWithin(cluster, 6_000)).toEqual([4])
  const acknowledged = cluster.acksOneWrites.filter(({ broker, error }) => broker === 4 && error === ErrorCode.NONE)
  expect(acknowledged.length).toBeLessThanOrEqual(20)
})

it('three neighbors among nine nodes are fenced quickly if they vanish together', async () => {
  const cluster = await loaded([], 9)
  for (const id of [7, 8, 9]) cluster.links('cut', id)
  expect(await fencedWithin(cluster, 2_500)).toEqual([7, 8, 9])
})

it.each([
  [['broker.fast.fencing.enable=false'], 0],
  [['broker.fast.fencing.enable=true', 'broker.session.timeout.ms=20000'], 1],
])('with %j, %i brokers are fenced soon after one has vanished', async (settings, count) => {
  const cluster = await loaded(settings)
  cluster.links('cut', cluster.standbys[0])
  expect(await fencedWithin(cluster, 3_000)).toHaveLength(count)
})
