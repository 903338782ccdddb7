import { describe, expect, it } from 'vitest'
import { VirtualCluster } from '../virtual-cluster.ts'

/** Starts three brokers with the default timeouts, and a controller that is busy with a long-running operation. */
async function busy(seed: string): Promise<VirtualCluster> {
  const cluster = new VirtualCluster(seed, 3, new Map(), {})
  await cluster.topic('t', [[1, 2, 3]])
  cluster.controller.received.length = 0
  cluster.controller.beginLongDecision()
  return cluster
}

async function keepAlive(cluster: VirtualCluster, seconds: number): Promise<void> {
  for (let second = 0; second < seconds; second++) {
    await cluster.pass(1000)
    cluster.controller.keepAlive()
  }
}

const registrations = ({ controller }: VirtualCluster): number =>
  controller.received.filter((frame) => frame.kind === 'register' && frame.brokerId === 1).length

const redirections = ({ log }: VirtualCluster): readonly string[] =>
  log.lines.map(({ event }) => event).filter((event) => event.includes('redirecting'))

describe('a broker whose controller sends only keepalives', () => {
  it('keeps the position of its registration in the queue', async () => {
    const cluster = await busy('registration')
    cluster.kill(1)
    cluster.start(1)
    await keepAlive(cluster, 20)
    expect(registrations(cluster)).toBe(1)
    expect(redirections(cluster)).toEqual([])
    cluster.controller.endLongDecision()
    expect(await cluster.until(() => !cluster.broker(1).status().fenced)).toBe(true)
  })

  it('registers again when they end', async () => {
    const cluster = await busy('silence')
    cluster.kill(1)
    cluster.start(1)
    await keepAlive(cluster, 2)
    await cluster.pass(7000)
    expect(registrations(cluster)).toBe(2)
  })

  it('does not count that time towards its isolation', async () => {
    const cluster = await busy('isolation')
    await keepAlive(cluster, 12)
    cluster.links('cut', 'b1', ['c0', 'b2', 'b3'])
    await keepAlive(cluster, 7)
    expect(cluster.broker(1).status()).toMatchObject({ controllerId: -1, isolation: 'none' })
  })
})
