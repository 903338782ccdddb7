import { ErrorCode } from '@millrace/base'
import { describe, expect, it } from 'vitest'
import type { BrokerConfig } from '../../src/index.ts'
import { batchOf } from '../cluster.ts'
import { VirtualCluster } from '../virtual-cluster.ts'

/** Starts a cluster in which broker 1 leads topic `t` with one committed record. */
async function started(seed: string, minInSync = 2, settings: Partial<BrokerConfig> = {}): Promise<VirtualCluster> {
  const cluster = new VirtualCluster(seed, 3, new Map(), settings)
  await cluster.topic('other', [[1]])
  cluster.controller.createTopic('t', [[1, 2, 3]], { 'min.insync.replicas': String(minInSync) })
  await cluster.pass(1_000)
  expect(await cluster.produce(1, 't')).toBe(ErrorCode.NONE)
  return cluster
}

const stateOf = ({ controller }: VirtualCluster) => controller.partition('t')
const write = (cluster: VirtualCluster, acks: 1 | -1): void =>
  cluster.named(stateOf(cluster).leader, 't').produced.append(batchOf(['b']), acks, () => {})

async function expectHandedOver(cluster: VirtualCluster): Promise<void> {
  const { leader, isr } = stateOf(cluster)
  expect(isr.toSorted((a, b) => a - b)).toEqual([2, 3])
  expect(await cluster.produce(leader, 't')).toBe(ErrorCode.NONE)
  expect(cluster.named(leader, 't').log.endOffset).toBe(2)
}

describe('a leader that reaches the controller but none of its followers', () => {
  it('hands the partition over, and is in sync again after the repair', async () => {
    const cluster = await started('busy')
    cluster.links('cut', 'b1', ['b2', 'b3'])
    write(cluster, -1)
    await cluster.pass(14_000)
    await expectHandedOver(cluster)
    cluster.links('heal', 'b1', ['b2', 'b3'])
    expect(await cluster.until(() => stateOf(cluster).isr.length === 3)).toBe(true)
  })

  it.each([
    ['hands over when a follower that was down is back', -1, 3],
    ['keeps the records with acks=1 that it took while a follower was down', 1, 1],
  ] as const)('%s', async (_, acks, leader) => {
    const cluster = await started('late')
    cluster.kill(2)
    cluster.links('cut', 'b1', ['b2', 'b3'])
    write(cluster, -1)
    await cluster.pass(14_000)
    expect(stateOf(cluster)).toMatchObject({ leader: 1, isr: [1] })
    write(cluster, acks)
    await cluster.pass(1_000)
    cluster.start(2)
    await cluster.pass(8_000)
    expect(stateOf(cluster).leader).toBe(leader)
  })

  it('hands over if the controller has shrunk the ISR', async () => {
    const cluster = await started('fenced')
    cluster.links('cut', 'b1', ['b2', 'b3'])
    for (const id of [3, 2]) cluster.kill(id)
    await cluster.pass(1_000)
    expect(stateOf(cluster)).toMatchObject({ isr: [1], elr: [2] })
    for (const id of [3, 2]) cluster.start(id)
    await cluster.pass(8_000)
    await expectHandedOver(cluster)
  })

  it('hands over only once if no broker reaches another', async () => {
    const cluster = await started('circles')
    cluster.links('cut', 'b1', ['b2', 'b3'])
    cluster.links('cut', 'b2', ['b3'])
    for (let round = 0; round < 4; round++) {
      write(cluster, -1)
      await cluster.pass(15_000)
    }
    expect(stateOf(cluster).leaderEpoch).toBe(1)
  })

  it('leads again if its followers turn out to be dead', async () => {
    const cluster = await started('dead')
    cluster.links('cut', 'b1', ['b2', 'b3'])
    cluster.links('cut', 'c0', ['b2', 'b3'])
    write(cluster, -1)
    await cluster.pass(14_000)
    for (const id of [2, 3]) cluster.controller.fence(id)
    expect(stateOf(cluster)).toMatchObject({ leader: 1, leaderRecovery: 'recovered' })
  })

  it.each([1, 3])('stays if min.insync.replicas is %i', async (minInSync) => {
    const cluster = await started('no gain', minInSync)
    cluster.links('cut', 'b1', ['b2', 'b3'])
    write(cluster, -1)
    await cluster.pass(20_000)
    expect(stateOf(cluster)).toMatchObject({ leaderEpoch: 0, isr: [1] })
  })
})

it('a leader stays if its followers are only slow', async () => {
  const cluster = await started('slow', 2, { replicaLagTimeMaxMs: 2_000 })
  for (const id of [2, 3]) cluster.setPersistentFault(id, { affects: () => true, extraUs: 8_000_000 })
  write(cluster, -1)
  await cluster.pass(7_000)
  expect(stateOf(cluster).partitionEpoch, 'they have left the ISR').toBeGreaterThan(0)
  expect(stateOf(cluster).leaderEpoch).toBe(0)
})
