import { ErrorCode } from '@millrace/base'
import { describe, expect, it } from 'vitest'
import { batchOf } from './cluster.ts'
import { VirtualCluster } from './virtual-cluster.ts'

/** A broker with the default timeouts, whose node is also the controller. */
async function singleNode(): Promise<VirtualCluster> {
  const controllers = [{ id: 1, address: { host: 'c0', port: 1 } }]
  const cluster = new VirtualCluster('starved', 1, new Map(), {
    heartbeatMs: 2000,
    sessionTimeoutMs: 9000,
    controllers,
  })
  await cluster.topic('old', [[1]])
  return cluster
}

/** The number of turns until the condition holds; Infinity if it does not within 100. */
async function turnsUntil(cluster: VirtualCluster, turnMs: number, condition: () => boolean): Promise<number> {
  for (let turns = 0; turns < 100; turns++) {
    if (condition()) return turns
    await cluster.starve(1, turnMs)
  }
  return Number.POSITIVE_INFINITY
}

describe.each([2300, 6000])('a node whose turns take %i ms', (turnMs) => {
  it('creates 32 logs within 40 turns', async () => {
    const cluster = await singleNode()
    const assignments = Array.from({ length: 32 }, () => [1])
    cluster.controller.createTopic('new', assignments)
    const isCreated = (): boolean => cluster.broker(1).status().partitions.leaders === 33
    expect(await turnsUntil(cluster, turnMs, isCreated)).toBeLessThanOrEqual(40)
  })

  it('keeps its session, gets producer ids, and takes records', async () => {
    const cluster = await singleNode()
    const { producerIds, replicas } = cluster.broker(1).context
    const session = cluster.controller.sessions.get(1)
    await turnsUntil(cluster, turnMs, () => false)
    expect(cluster.controller.sessions.get(1)).toBe(session)
    expect(await turnsUntil(cluster, turnMs, () => producerIds.take() !== null)).toBeLessThan(10)
    expect(replicas.find('old', 0)).not.toBe(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    const answers: ErrorCode[] = []
    cluster.named(1, 'old').produced.append(batchOf(['a']), -1, (error) => void answers.push(error))
    await turnsUntil(cluster, turnMs, () => answers.length > 0)
    expect(answers).toEqual([ErrorCode.NONE])
  })
})
