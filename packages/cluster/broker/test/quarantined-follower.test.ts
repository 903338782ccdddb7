import { ErrorCode } from '@millrace/base'
import { describe, expect, it } from 'vitest'
import { VirtualCluster } from './virtual-cluster.ts'

async function written(seed: string): Promise<VirtualCluster> {
  const cluster = new VirtualCluster(seed, 2, new Map(), {})
  await cluster.topic('t', [[1, 2]])
  expect(await cluster.produce(1, 't')).toBe(ErrorCode.NONE)
  return cluster
}

const isCopied = ({ controller }: VirtualCluster, since: number): boolean =>
  controller.partition('t').partitionEpoch > since && controller.partition('t').isr.includes(2)

describe('a follower with a damaged log', () => {
  it('is not added to the ISR by a proposal that was on its way', async () => {
    const cluster = await written('joining')
    const { controller } = cluster
    const late: (() => void)[] = []
    controller.onAlter = ({ brokerEpoch, items }) => {
      late.push(() => controller.decide({ kind: 'alterPartitions', brokerId: 1, brokerEpoch, items }))
      return 'ignore'
    }
    controller.force('t', { isr: [1] })
    await cluster.until(() => late.length > 0)
    cluster.links('cut', 'b1', ['b2'])
    cluster.named(2, 't').quarantined('a bad sector')
    await cluster.pass(500)
    for (const run of late) run()
    await cluster.pass(500)
    expect(controller.partition('t').isr).toEqual([1])
    cluster.kill(1)
    await cluster.pass(500)
    expect(controller.partition('t').leader).toBe(-1)
  })

  it('is not proposed again by a leader that does not know of the damage yet', async () => {
    const cluster = await written('unheard')
    cluster.links('cut', 'b1', ['b2'])
    cluster.named(2, 't').quarantined('a bad sector')
    await cluster.pass(2_000)
    expect(cluster.controller.partition('t').isr).toEqual([1])
    expect(cluster.named(2, 't').log.endOffset).toBe(0)
  })

  it('keeps its log while the controller does not answer', async () => {
    const cluster = await written('unanswered')
    const { controller } = cluster
    controller.onAlter = () => 'ignore'
    controller.force('t', { isr: [1] })
    await cluster.pass(100)
    controller.mute = true
    cluster.named(2, 't').quarantined('a bad sector')
    await cluster.pass(5_000)
    expect(cluster.broker(2).status().partitions.quarantined).toBe(1)
  })

  it.each([
    ['this release', false],
    ['an earlier release', true],
  ])('is copied again under a controller of %s', async (_, keepsAcks) => {
    const cluster = await written('copied')
    const { controller } = cluster
    controller.keepsAcks = keepsAcks
    if (keepsAcks) controller.onForward = () => ({ error: ErrorCode.NONE, body: new Uint8Array(0) })
    const { partitionEpoch } = controller.partition('t')
    cluster.named(2, 't').quarantined('a bad sector')
    expect(await cluster.until(() => isCopied(cluster, partitionEpoch))).toBe(true)
    expect(cluster.named(2, 't').log.endOffset).toBe(1)
  })
})
