import { describe, expect, it } from 'vitest'
import { VirtualCluster } from '../virtual-cluster.ts'

/** Starts three brokers with the default timeouts. */
async function started(seed: string): Promise<VirtualCluster> {
  const cluster = new VirtualCluster(seed, 3, new Map(), {})
  await cluster.topic('t', [[1, 2, 3]])
  return cluster
}

const isolations = (cluster: VirtualCluster): string[] =>
  cluster.running.map((id) => cluster.broker(id).status().isolation)

describe('a broker without a controller', () => {
  it.each([
    ['certain', 'other brokers have one', ['c0']],
    ['possible', 'all other nodes are silent', ['c0', 'b2', 'b3']],
  ])('is isolated (%s) after a session timeout if %s, until it has one again', async (isolation, _, hosts) => {
    const cluster = await started(isolation)
    cluster.links('cut', 'b1', hosts)
    await cluster.pass(6_000)
    expect(isolations(cluster)).toEqual(['none', 'none', 'none'])
    await cluster.pass(4_000)
    expect(isolations(cluster)).toEqual([isolation, 'none', 'none'])
    cluster.links('heal', 'b1', hosts)
    expect(await cluster.until(() => isolations(cluster)[0] === 'none')).toBe(true)
  })

  it('stays isolated when the others lose their controller after they have replaced it', async () => {
    const cluster = await started('replaced')
    cluster.links('cut', 'b1', ['c0'])
    await cluster.pass(20_000)
    cluster.links('cut', 'c0', ['b2', 'b3'])
    await cluster.pass(20_000)
    expect(isolations(cluster)).toEqual(['certain', 'none', 'none'])
    cluster.links('heal', 'c0', ['b1', 'b2', 'b3'])
    expect(await cluster.until(() => isolations(cluster)[0] === 'none')).toBe(true)
  })

  it.each<[string, (cluster: VirtualCluster) => void]>([
    ['the other brokers have none either', (cluster) => cluster.links('cut', 'c0', ['b1', 'b2', 'b3'])],
    [
      'the ports of the other brokers refuse connections',
      (cluster) => {
        cluster.links('cut', 'c0', ['b1'])
        for (const id of [2, 3]) cluster.kill(id)
      },
    ],
    [
      'the ports of most voters refuse connections',
      (cluster) => {
        cluster.links('cut', 'b1', ['b2', 'b3'])
        cluster.killController()
      },
    ],
  ])('is not isolated if %s', async (seed, fail) => {
    const cluster = await started(seed)
    fail(cluster)
    await cluster.pass(30_000)
    expect(cluster.log.lines.filter(({ event }) => event.includes('redirecting'))).toEqual([])
    expect(cluster.broker(1).status()).toMatchObject({ controllerId: -1, isolation: 'none', serving: true })
  })
})
