import { describe, expect, it } from 'vitest'
import { Cluster, type FakeBroker } from './cluster.ts'

/** Stops broker 2 and then broker 1, which was alone in the ISR meanwhile. Then starts broker 2. */
function startFollowerFirst(leaderStop: 'approved' | 'unnoticed'): { cluster: Cluster; two: FakeBroker } {
  const { cluster, brokers } = Cluster.led([1, 2])
  const [one, two] = brokers as [FakeBroker, FakeBroker]
  one.createTopic('t', [[1, 2]], { 'min.insync.replicas': '2' })
  two.heartbeat({ wantShutdown: true })
  two.break()
  if (leaderStop === 'approved') one.heartbeat({ wantShutdown: true })
  one.break()
  const restarted = cluster.broker(2).join()
  restarted.heartbeat()
  return { cluster, two: restarted }
}

describe.each(['approved', 'unnoticed'] as const)('after the %s stop of a sole leader, an ELR member', (leaderStop) => {
  it('lets that leader start first', () => {
    const { cluster, two } = startFollowerFirst(leaderStop)
    cluster.time.pass(3_000)
    const one = cluster.broker(1).join()
    two.heartbeat()
    one.heartbeat()
    expect(cluster.partition('t').leader).toBe(1)
    expect(two.heartbeat()?.fenced).toBe(false)
  })

  it('is elected if that leader does not return', () => {
    const { cluster, two } = startFollowerFirst(leaderStop)
    for (let second = 0; second < 11; second++) {
      cluster.time.pass(1_000)
      two.heartbeat()
    }
    expect(cluster.partition('t').leader).toBe(2)
  })
})
