import { ErrorCode } from '@millrace/base'
import { encodeBatch } from '@millrace/records'
import { describe, expect, it } from 'vitest'
import type { Replica } from '../src/index.ts'
import { VirtualCluster } from './virtual-cluster.ts'

/** Writes 200 records one after the other, and returns how many writes of journals have blocked the event loop. */
async function loopWrites(cluster: VirtualCluster): Promise<number> {
  await cluster.until(() => cluster.controller.image.brokers.get(1)?.fenced === false)
  const id = cluster.controller.createTopic('t', [[1]])
  await cluster.pass(1_000)
  const replica = cluster.replica(1, id, 0) as Replica
  for (let count = 0; count < 200; count++) {
    const batch = encodeBatch([{ timestamp: 1_767_225_600_000, key: null, value: Uint8Array.of(count) }])
    expect(await cluster.answer((answered) => replica.append(batch, -1, answered))).toBe(ErrorCode.NONE)
  }
  return cluster.directories(1).reduce((sum, { journalWrites }) => sum + (journalWrites?.loopWrites ?? 0), 0)
}

describe('a broker with a fast disk', () => {
  it('writes its journal on the event loop', async () => {
    expect(await loopWrites(new VirtualCluster('default', 1))).toBeGreaterThan(50)
  })

  it('does not if the operator has turned that off', async () => {
    expect(await loopWrites(new VirtualCluster('off', 1, new Map([['journal.event.loop.limit.ms', '0']])))).toBe(0)
  })

  it('does not if it has several log directories', async () => {
    const cluster = new VirtualCluster('two', 1)
    cluster.kill(1)
    cluster.moreLogDirs = [{ path: '/more', directoryId: 'AAAAAAAAAAAAAAAAAAAAAQ' }]
    cluster.start(1)
    expect(await loopWrites(cluster)).toBe(0)
    expect(cluster.directories(1).map(({ state }) => state)).toEqual(['online', 'online'])
  })
})
