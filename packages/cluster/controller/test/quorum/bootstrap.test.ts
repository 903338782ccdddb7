import type { PeerHandler, World } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { describe, expect, it } from 'vitest'
import type { Connections } from '../../src/quorum/connections.ts'
import { type JoinMode, Bootstrap } from '../../src/quorum/bootstrap.ts'
import type { QuorumConfig } from '../../src/quorum/types.ts'
import type { Formation } from '../../src/quorum/identity.ts'
import { Cluster, type ClusterOptions, helloOf } from './cluster.ts'

let group: Cluster

/** Creates a cluster from the `first` nodes and then adds voters. The settings still list only the `first` nodes. */
async function grown(first: readonly number[], options: Partial<ClusterOptions> = {}): Promise<string> {
  group = new Cluster({ nodes: 2 * first.length + 1, configured: () => first, ...options })
  group.start()
  await group.commit('before')
  for (const id of group.ids.slice(first.length)) expect(await group.add(id)).toBe('done')
  return (await group.leads()).quorum.clusterId ?? ''
}

const logged = (text: string): boolean => group.log.lines.some(({ event }) => event.includes(text))

describe('a cluster that has grown', () => {
  it.each([[[1]], [[1, 2]]])('takes its first nodes %j back when their disks were replaced', async (first) => {
    const clusterId = await grown(first)
    for (const id of first) {
      group.kill(id)
      group.wipe(id)
    }
    await group.commit('without them')
    group.start(...first)
    await group.commit('after')
    for (const id of group.ids) expect(group.member(id).quorum.clusterId).toBe(clusterId)
    expect(group.member(1).applied).toEqual(['before', 'without them', 'after'])
    const isVoter = (id: number): boolean =>
      group.leader?.quorum.status.voters.some(({ directoryId }) => directoryId === group.machine(id).directoryId) ===
      true
    await group.until(() => first.every(isVoter), 'the votes of the new disks')
  })

  it('takes its first node back when that has lost only the metadata log', async () => {
    const known = [1, 2, 3].map((id) => ({ id, address: { host: `node-${id}`, port: 9000 + id } }))
    const clusterId = await grown([1], { known: () => known })
    group.kill(1)
    group.wipe(1)
    group.machine(1).clusterId = clusterId
    group.start(1)
    await group.commit('after')
    expect(group.member(1).applied).toEqual(['before', 'after'])
  })

  it('admits a node through a leader that was empty too when the two connected', async () => {
    group = new Cluster({ nodes: 3, configured: (node) => (node === 1 ? [1] : [1, 2, 3]) })
    group.connect(1, [3], false)
    group.start(2, 3)
    await group.until(() => logged('connected to another controller'), 'the connection of the empty nodes')
    group.start(1)
    await group.commit('before', [group.member(1), group.member(2)])
    expect(await group.add(2)).toBe('done')
    const { machine, quorum } = group.member(1)
    machine.call(() => quorum.transferLeadership?.((id) => id === 2))
    await group.until(() => group.leader?.id === 2, 'the new leader')
    await group.commit('after')
    expect(group.member(3).applied).toEqual(['before', 'after'])
  })
})

/** The hello of a broker that belongs to a cluster. */
const hello = helloOf(7, '', { purpose: 'broker', clusterId: 'AAAAAAAAAAAAAAAAAAAAAQ' })

/** An unconnected node 1 that is waiting for a cluster. The test runs its timers manually. */
class WaitingNode {
  timers: (() => void)[] = []
  readonly entered: JoinMode[] = []

  constructor(voters: readonly number[]) {
    group = new Cluster({ nodes: 0 })
    const world = {
      log: group.log,
      random: new SeededRandom('founding'),
      timers: { after: (_us: number, run: () => void) => ({ cancel: () => {}, at: this.timers.push(run) }) },
      peers: {
        open: (_to: unknown, _lane: unknown, _hello: unknown, handler: PeerHandler) =>
          this.timers.push(() => handler.closed('broken', 'this node does not reach itself')),
      },
    } as unknown as World
    new Bootstrap({
      world,
      config: { nodeId: 1, voters: voters.map((id) => ({ id })) } as unknown as QuorumConfig,
      connections: { start: () => {}, all: [], of: () => null } as unknown as Connections,
      self: { id: 1, directoryId: 'AAAAAAAAAAAAAAAAAAAAAg' },
      hello: () => hello,
      enter: (_formation: Formation, mode: JoinMode) => void this.entered.push(mode),
      failed: () => {},
    }).start()
  }

  /** Runs the timers that are due now. */
  run(): void {
    for (const run of this.timers.splice(0)) run()
  }
}

describe('a node without a cluster', () => {
  it('learns who contacted it during a process pause', () => {
    const node = new WaitingNode([1])
    // Simulate resuming from a pause: all due timers run before any connection is read.
    node.run()
    expect(node.entered).toEqual([])
    for (let left = 100; node.entered.length === 0 && left > 0; left--) node.run()
    expect(node.entered).toEqual(['creates'])
  })

  it('names the controllers that must still be started', () => {
    new WaitingNode([1, 2, 3]).run()
    expect(logged('to create a new cluster: no connection to controller 2, 3')).toBe(true)
  })

  it('creates none if a broker of a cluster looks for its controller there', async () => {
    group = new Cluster({ nodes: 1 })
    group.start()
    const { quorum } = group.member(1)
    const isReceived = (): boolean => {
      quorum.contactedByBroker?.(hello)
      return logged('node 7 treats this node as a controller of its cluster')
    }
    await group.until(isReceived, 'the call')
    await group.pause(700)
    expect(quorum.clusterId).toBeNull()
  })

  it.each([
    ['', 0],
    [' and answers after a second', 1000],
  ])('creates none if its configuration was copied from a running node%s', async (_what, afterMs) => {
    group = new Cluster({ nodes: 1 })
    group.start()
    await group.commit('before')
    if (afterMs > 0) group.machine(1).stall(afterMs * 1000)
    const twin = group.startTwin(1, 9100)
    await group.until(() => logged('another node 1 is running at node-1:9001 and belongs to cluster'), 'the reason')
    await group.pause(700)
    expect(twin.quorum.clusterId).toBeNull()
  })
})
