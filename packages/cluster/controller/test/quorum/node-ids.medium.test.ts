import type { PeerHandler, World } from '@millrace/base'
import { describe, expect, it } from 'vitest'
import { NodeIds } from '../../src/quorum/node-ids.ts'
import { Cluster, helloOf } from './cluster.ts'

let group: Cluster

/** Returns the log messages about a node ID conflict, from either the duplicate node or the cluster's nodes. */
function conflicts(isTwin: boolean): readonly string[] {
  return group.log.lines
    .filter(({ fields, event }) => (fields['twin'] === true) === isTwin && event.includes('uses it, too'))
    .map(({ event }) => event)
}

const directories = () => group.leader?.quorum.status.voters.map(({ directoryId }) => directoryId).toSorted()

describe('a second node with a node id that is in use', () => {
  it.each([1, 3])('is refused, and node %i keeps its vote', async (id) => {
    group = new Cluster({ nodes: 3 })
    group.start()
    await group.commit('before')
    const voters = directories()
    const twin = group.startTwin(id, 9100)
    await group.until(() => conflicts(true).length > 0, 'the refusal')
    await group.commit('after')
    expect(directories()).toEqual(voters)
    expect(twin.applied).toEqual([])
    for (const event of [...conflicts(true), ...conflicts(false)]) {
      expect(event).toContain(`node.id=${id} belongs to the node at node-${id}:900${id}, which is running`)
      expect(event).toContain(`the one at twin-${id}:9100 uses it, too`)
    }
  })

  it('is refused also if the first one announces a name that others do not know', async () => {
    group = new Cluster({ nodes: 3 })
    group.start()
    const { config } = group.member(3)
    Object.assign(config, { address: { ...config.address, host: 'own-name' } })
    await group.commit('before')
    const voters = directories()
    const twin = group.startTwin(3, 9100)
    await group.pause(12_000)
    expect(directories()).toEqual(voters)
    expect(twin.applied).toEqual([])
    expect(conflicts(true)[0]).toContain('uses it, too')
  })

  it('is refused also while there is no cluster yet', async () => {
    group = new Cluster({ nodes: 3 })
    group.start(1, 2)
    await group.until(() => group.log.lines.some(({ event }) => event.startsWith('connected to')), 'a connection')
    const twin = group.startTwin(2, 9100)
    await group.until(() => conflicts(true).length > 0, 'the refusal')
    group.start(3)
    await group.commit('after')
    expect(directories()).not.toContain(twin.config.directoryId)
  })

  it('is refused also if it has a copy of the disk', async () => {
    group = new Cluster({ nodes: 3 })
    group.start()
    await group.commit('before')
    const twin = group.startTwin(1, 9100, group.machine(1).directoryId)
    await group.until(() => conflicts(true).length > 0, 'the refusal')
    await group.commit('after')
    expect(twin.applied).toEqual([])
  })

  it('does not take the vote of a node that is paused for some seconds', async () => {
    group = new Cluster({ nodes: 3 })
    group.start()
    await group.commit('before')
    const voters = directories()
    group.machine(3).stall(20_000_000)
    group.startTwin(3, 9100)
    const isAsked = (): boolean =>
      group.log.lines.some(({ event }) =>
        event.includes('node-3:9003, which accepts connections, but does not respond'),
      )
    await group.until(isAsked, 'the question')
    await group.until(() => conflicts(true).length > 0, 'the refusal')
    await group.commit('after')
    expect(directories()).toEqual(voters)
  })

  it('replaces the first one when that is gone', async () => {
    group = new Cluster({ nodes: 3 })
    group.start()
    await group.commit('before')
    const twin = group.startTwin(2, 9100)
    await group.until(() => conflicts(true).length > 0, 'the refusal')
    group.kill(2)
    const isVoter = (): boolean => directories()?.includes(twin.config.directoryId) === true
    await group.until(isVoter, 'the vote of the new node')
    await group.commit('after')
    expect(directories()).toHaveLength(3)
  })
})

it("a controller that reaches itself at another controller's address does not mistake itself for a duplicate", async () => {
  group = new Cluster({ nodes: 2, port: () => 9001, host: () => 'node-1' })
  group.start(1)
  const isNotified = (): boolean => group.log.lines.some(({ event }) => event.includes('leads to this node itself'))
  await group.until(isNotified, 'the reason')
  expect(conflicts(false)).toEqual([])
})

it('a controller at a new address is accepted also if it tries other addresses between its attempts', () => {
  let nowUs = 0
  const ends: PeerHandler[] = []
  const world = {
    clock: { monotonicUs: () => nowUs },
    timers: { after: () => ({ cancel: () => {} }) },
    peers: { open: (_to: unknown, _lane: unknown, _hello: unknown, handler: PeerHandler) => void ends.push(handler) },
  } as unknown as World
  const ids = new NodeIds(world, () => hello)
  const directoryId = 'AAAAAAAAAAAAAAAAAAAAAQ'
  const holder = { directoryId, processId: null, address: { host: 'old', port: 1 }, isConnected: false }
  const address = { id: 1, host: 'new', port: 1 }
  const hello = helloOf(1, directoryId, { address, processId: 'AAAAAAAAAAAAAAAAAAAAAg' })
  expect(ids.rejectionReason(hello, holder)).toBe('the quorum is not open yet')
  ends[0]?.closed('broken', 'nobody is there')
  // Before it connects again, the node may try dead addresses, at five seconds each. Simulate that delay.
  nowUs += 11_000_000
  expect(ids.rejectionReason(hello, holder)).toBeNull()
})

it.each([1, 2, 3])('node %i comes back if it has another name for itself than the files', async (id) => {
  group = new Cluster({ nodes: 3, ownHost: (node) => `host-${node}` })
  group.start()
  await group.commit('before')
  group.kill(id)
  await group.commit('without it')
  group.start(id)
  await group.commit('after')
  expect([...conflicts(true), ...conflicts(false)]).toEqual([])
})

it('controllers that all have moved to other addresses find each other by their files', async () => {
  let firstPort = 9000
  group = new Cluster({ nodes: 4, configured: () => [1, 2, 3], port: (id) => firstPort + id })
  group.start()
  await group.commit('before')
  // Adding a voter records all controller addresses in the log.
  expect(await group.add(4)).toBe('done')
  for (const id of group.ids) group.kill(id)
  firstPort = 9100
  group.start()
  await group.commit('after')
  // Wait until the log has the new addresses.
  await group.until(
    () =>
      group.ids.every((id) =>
        group
          .member(3)
          .quorum.controllers.some((controller) => controller.id === id && controller.address.port === 9100 + id),
      ),
    'the addresses',
  )
})
