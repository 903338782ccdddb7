import { describe, expect, it, vi } from 'vitest'
import { Cluster, eventually } from '../cluster.ts'

const failures = (cluster: Cluster, of: number) => cluster.broker(of).running.context.failures

/** Creates a topic that broker 1 leads and broker 2 follows, and waits until a record has been replicated. */
async function replicated(cluster: Cluster): Promise<void> {
  await cluster.topic('t', [1, 2])
  await cluster.broker(1).produce('t', ['a'])
}

describe('the death of a broker', () => {
  it.each([
    ['its followers', 1, 2],
    ['the leaders that it followed', 2, 1],
  ])('is noticed by %s when their stream breaks', async (_who, dead, other) => {
    await using cluster = await Cluster.started(`dead-${dead}`, 2)
    await replicated(cluster)
    const broke = vi.spyOn(failures(cluster, other), 'connectionLost')
    cluster.broker(dead).kill()
    await eventually(() => expect(broke).toHaveBeenCalledWith(dead))
  })

  it('is reported by the controller to brokers without a connection to it', async () => {
    await using cluster = await Cluster.started('told-by-controller', 3)
    cluster.controller.notifyLost([1])
    await eventually(() => expect(failures(cluster, 3).liveness(1)).not.toBe('alive'))
    cluster.controller.notifyLost([])
    await eventually(() => expect(failures(cluster, 3).liveness(1)).toBe('alive'))
  })
})

it('a broker that closes an unused stream has not failed', async () => {
  await using cluster = await Cluster.started('polite-end', 2)
  await replicated(cluster)
  const broke = [1, 2].map((id) => vi.spyOn(failures(cluster, id), 'connectionLost'))
  cluster.controller.deleteTopic('t')
  await eventually(() => expect(cluster.broker(1).running.status().streams.ofFollowers).toBe(0))
  for (const spy of broke) expect(spy).not.toHaveBeenCalled()
})
