import { describe, expect, it } from 'vitest'
import type { ChangeOutcome, VoterRequest } from '../../src/quorum/types.ts'
import { Cluster, type ClusterOptions, type TestMember } from './cluster.ts'

let group: Cluster

/** Creates a cluster whose settings all list nodes 1 to 3 as voters. */
function cluster(options: Partial<ClusterOptions> = {}): Cluster {
  group = new Cluster({ nodes: 5, configured: () => [1, 2, 3], ...options })
  return group
}

function voterIds(member: TestMember): readonly number[] {
  return member.quorum.status.voters.map(({ id }) => id).toSorted((a, b) => a - b)
}

/** Whether the log of every running node has this port for a voter. */
function isRecorded(id: number, port: number): boolean {
  return [...group.members.values()].every(({ quorum }) =>
    quorum.controllers.some((controller) => controller.id === id && controller.address.port === port),
  )
}

const identity = (id: number) => ({ id, directoryId: group.machine(id).directoryId })
const add = (id: number, timeoutMs?: number): Promise<ChangeOutcome> => group.add(id, timeoutMs)
const remove = (id: number): Promise<ChangeOutcome> =>
  group.change({ kind: 'remove', voter: identity(id), timeoutMs: 10_000 })

describe('a controller that is not configured as a voter', () => {
  it('has the log, and no vote until it is added', async () => {
    cluster()
    group.start()
    await group.commit('before')
    expect(voterIds(await group.leads())).toEqual([1, 2, 3])
    expect(group.member(4).quorum.raft?.role).toBe('learner')
    expect(await add(4)).toBe('done')
    expect(voterIds(await group.leads())).toEqual([1, 2, 3, 4])
    // Kill one original voter, so that a majority (three of four) needs the new voter.
    for (const id of [1, 2, 3].filter((voterId) => voterId !== group.leader?.id).slice(0, 1)) group.kill(id)
    await group.commit('after')
    expect(group.member(4).applied).toEqual(['before', 'after'])
  })

  it('finds the cluster by addresses without node ids', async () => {
    cluster({ configured: (id) => (id < 4 ? [1, 2, 3] : []), bootstrap: (id) => (id < 4 ? [] : [5, 2]) })
    group.start()
    await group.commit('x')
    expect(await add(4)).toBe('done')
  })

  it('is not added before it has the whole log', async () => {
    cluster()
    group.start(1, 2, 3)
    await group.commit('x')
    expect(await add(4, 300)).toBe('not-caught-up')
    const waiting = add(4)
    group.start(4)
    expect(await waiting).toBe('done')
  })

  it('cannot be added twice, and a non-voter cannot be removed', async () => {
    cluster()
    group.start()
    await group.commit('x')
    expect(await add(2)).toBe('duplicate-voter')
    expect(await remove(4)).toBe('voter-not-found')
    const [first, second] = await Promise.all([add(4), add(5)])
    expect([first, second]).toEqual(['done', 'change-in-flight'])
  })
})

describe('a group of three', () => {
  it('becomes another group of three, which works after a restart with the old configuration', async () => {
    cluster({ snapshotMaxBytes: 2000 })
    group.start()
    await group.commit('before')
    for (const id of [4, 5]) expect(await add(id)).toBe('done')
    for (const id of [1, 2]) {
      expect(await remove(id)).toBe('done')
      group.kill(id)
    }
    // Write enough that a snapshot replaces the entries that changed the voters.
    for (let at = 0; at < 30; at++) await group.commit(`${at} `.padEnd(200, 'x'))
    for (const id of [3, 4, 5]) group.kill(id)
    group.start(3, 4, 5)
    await group.commit('after')
    expect(voterIds(await group.leads())).toEqual([3, 4, 5])
    // The removed voter restarts with settings that do not list the current voters. It must still find them and learn
    // that it was removed.
    group.start(1)
    await group.until(() => group.member(1).applied.includes('after'), 'the former voter')
    expect(group.member(1).quorum.raft?.role).toBe('learner')
  })

  it('notifies a voter that was removed while it was down, although that one knows only former voters', async () => {
    cluster()
    group.start()
    await group.commit('before')
    group.kill(1)
    for (const id of [4, 5]) expect(await add(id)).toBe('done')
    for (const id of [1, 2, 3]) expect(await remove(id)).toBe('done')
    group.start(1)
    await group.commit('after')
    expect(voterIds(group.member(1))).toEqual([4, 5])
  })

  it('goes on without a leader that is removed, which answers first', async () => {
    cluster({ nodes: 3 })
    group.start()
    await group.commit('before')
    const leader = await group.leads()
    let isLeader = false
    const request: VoterRequest = { kind: 'remove', voter: identity(leader.id), timeoutMs: 10_000 }
    const outcome = await group.answer<ChangeOutcome>((answered) =>
      leader.quorum.changeVoters(request, (answer) => {
        isLeader = leader.leadership.kind === 'leader'
        answered(answer)
      }),
    )
    expect([outcome, isLeader]).toEqual(['done', true])
    await group.until(() => group.leader !== null && group.leader !== leader, 'another leader')
    await group.commit('after')
    expect(leader.applied).toEqual(['before', 'after'])
    expect(voterIds(leader)).not.toContain(leader.id)
    const events = group.log.lines.filter(({ fields }) => fields['node'] === leader.id).map(({ event }) => event)
    expect(events.filter((event) => /^this node is (a voter|an observer)/.test(event))).toHaveLength(2)
  })

  it('shrinks to one voter, which cannot be removed, and grows again', async () => {
    cluster({ nodes: 2, configured: () => [1, 2] })
    group.start()
    await group.commit('x')
    expect(await remove(2)).toBe('done')
    expect(await remove(1)).toBe('last-voter')
    group.kill(2)
    await group.commit('alone')
    group.kill(1)
    group.start(1)
    await group.commit('again')
    const waiting = add(2)
    group.start(2)
    expect(await waiting).toBe('done')
  })

  it('replaces a voter that lost its disk also after the voters were changed', async () => {
    cluster()
    group.start()
    await group.commit('before')
    expect(await add(4)).toBe('done')
    group.kill(4)
    group.wipe(4)
    group.start(4)
    const fresh = identity(4).directoryId
    const isVoter = (): boolean =>
      group.leader?.quorum.status.voters.some(({ directoryId }) => directoryId === fresh) === true
    await group.until(isVoter, 'the new identity')
    expect(voterIds(await group.leads())).toEqual([1, 2, 3, 4])
    // Node 5 was never added, and stays an observer.
    expect(group.member(5).quorum.raft?.role).toBe('learner')
  })

  it('records the new address of a voter that has moved', async () => {
    cluster()
    group.start()
    await group.commit('before')
    expect(await add(4)).toBe('done')
    group.kill(4)
    group.move(4, 9104)
    group.start(4)
    await group.until(() => isRecorded(4, 9104), 'the new address')
  })
})

it.each(['controller.quorum.voters', 'controller.quorum.bootstrap.servers'])(
  'a voter that is replaced at a new address finds a leader that %s does not list',
  async (setting) => {
    let file = { voters: [1, 2, 3], bootstrap: [] as number[] }
    cluster({ nodes: 4, configured: () => file.voters, bootstrap: () => file.bootstrap })
    group.start()
    await group.commit('before')
    expect(await add(4)).toBe('done')
    const leader = await group.leads()
    const listed = group.ids.filter((id) => id !== leader.id)
    const [contact, id] = listed as [number, number]
    group.kill(id)
    group.wipe(id)
    group.move(id, 9100)
    file = setting.endsWith('voters') ? { voters: listed, bootstrap: [] } : { voters: [], bootstrap: [contact] }
    group.start(id)
    await group.commit('after')
    await group.until(() => isRecorded(id, 9100), 'the new address')
  },
)

describe.each(['a new quorum', 'a changed quorum'])('a voter of %s that is replaced at a new address', (source) => {
  /** Restarts a voter with an empty disk and a new address. The other nodes' settings keep the old address. */
  async function replace(id: number): Promise<void> {
    cluster({ nodes: source === 'a changed quorum' ? 4 : 3 })
    group.start()
    await group.commit('before')
    if (source === 'a changed quorum') await add(4)
    expect((await group.leads()).quorum.controllers.length).toBe(source === 'a changed quorum' ? 4 : 3)
    group.kill(id)
    group.wipe(id)
    group.move(id, 9100)
    group.start(id)
    const isVoter = (): boolean =>
      group.leader?.quorum.status.voters.some(({ directoryId }) => directoryId === identity(id).directoryId) === true
    await group.until(isVoter, 'the new identity')
    await group.commit('replaced')
  }

  it('is described with that address', async () => {
    await replace(3)
    expect((await group.leads()).quorum.addressOf(3)?.port).toBe(9100)
    await group.until(() => isRecorded(3, 9100), 'the new address in the log')
  })

  it.each([1, 3])('completes a majority after all nodes have restarted, as node %i', async (id) => {
    await replace(id)
    for (const nodeId of group.ids) group.kill(nodeId)
    group.start(...group.ids.filter((nodeId) => nodeId !== 2))
    await group.commit('after')
    expect(group.member(id).applied).toEqual(['before', 'replaced', 'after'])
  })
})
